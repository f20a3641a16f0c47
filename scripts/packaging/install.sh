#!/bin/sh
# Installs or upgrades quorate from its signed repository: curl -fsSL URL/install.sh | sudo sh
#
# `npm run release` fills in the URL and the public key. Everything happens inside functions, so a
# truncated download does nothing.
set -eu
# Other users must be able to read the key, whatever root's umask is.
umask 022
url='@URL@'

main() {
  [ "$(id -u)" = 0 ] || fail "only root can install packages: curl -fsSL $url/install.sh | sudo sh"
  case $(uname -m) in
    x86_64 | aarch64) ;;
    *) fail "there is no package for $(uname -m), only for x86_64 and aarch64" ;;
  esac
  if command -v apt-get >/dev/null; then
    install_with_apt
  elif command -v dnf >/dev/null; then
    install_with_dnf
  else
    fail "this system has neither apt nor dnf. With Node.js 20.19 or newer: npm install --global $url/@NPM_PACKAGE@"
  fi </dev/null
}

install_with_apt() {
  mkdir -p /etc/apt/keyrings
  print_key >/etc/apt/keyrings/quorate.asc
  echo "deb [signed-by=/etc/apt/keyrings/quorate.asc] $url ./" >/etc/apt/sources.list.d/quorate.list
  if ! apt-get update; then
    # Left in place, a broken repository would make every later update fail too.
    rm /etc/apt/sources.list.d/quorate.list
    fail 'apt cannot update its package lists, for the reason above'
  fi
  DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends quorate
}

install_with_dnf() {
  mkdir -p /etc/pki/rpm-gpg /etc/yum.repos.d
  print_key >/etc/pki/rpm-gpg/RPM-GPG-KEY-quorate
  cat >/etc/yum.repos.d/quorate.repo <<END
[quorate]
name=quorate
baseurl=$url
gpgkey=file:///etc/pki/rpm-gpg/RPM-GPG-KEY-quorate
gpgcheck=1
repo_gpgcheck=1
END
  if ! dnf --assumeyes --refresh install quorate; then
    rm /etc/yum.repos.d/quorate.repo
    fail 'dnf cannot install it, for the reason above'
  fi
  # Without this, dnf would refuse to install anything at all while our web server is down.
  echo skip_if_unavailable=1 >>/etc/yum.repos.d/quorate.repo
}

fail() {
  echo "quorate: $1" >&2
  exit 1
}

print_key() {
  cat <<'END'
@KEY@
END
}

main
