# Built by scripts/packaging/package.mjs, which defines `version`, `homepage` and `tree`. The last is a folder
# with the files laid out as on a host.
Name: quorate
Version: %{version}
Release: 1
Summary: Gossip membership agent that knows when it is in the minority
License: MIT
%{?homepage:URL: %{homepage}}
BuildArch: noarch
AutoReqProv: no
# Fedora ships several versions of Node.js, and only one of them is /usr/bin/node.
Requires: ((/usr/bin/node with nodejs(engine) >= 20.19) or quorate-node)
Requires: iproute, iputils, shadow-utils, systemd, util-linux
Requires: /usr/bin/perl, perl(Fcntl), perl(IO::File), perl(POSIX), perl(Socket)

%description
One agent per host knows which hosts are in the cluster, which are alive, and
whether this one may run services. Anything under `quorate run` is stopped before any
other host starts it.

%install
cp -a %{tree}/. %{buildroot}
mv %{buildroot}/usr/share/zsh/vendor-completions %{buildroot}/usr/share/zsh/site-functions

%files
/usr/bin/quorate
/usr/lib/quorate
/usr/lib/systemd/system/quorate*
/usr/share/bash-completion/completions/quorate
/usr/share/doc/quorate
/usr/share/fish/vendor_completions.d/quorate.fish
/usr/share/man/man1/quorate.1.gz
/usr/share/quorate
/usr/share/zsh/site-functions/_quorate

%post
# $1 is the number of installed versions. A running agent may also have come from `quorate install`.
# It needs a restart just the same.
if [ "$1" -gt 1 ] || systemctl --quiet is-active quorate.service 2>/dev/null; then
  /usr/lib/quorate/setup install upgrade
else
  /usr/lib/quorate/setup install
fi

%preun
# During an upgrade, leave the agent running: %%post has already restarted it.
[ "$1" -gt 0 ] || /usr/lib/quorate/setup remove

%postun
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
