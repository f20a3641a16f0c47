#!/usr/bin/env bash
# Usage: boot.sh DISK NAME IMAGE DEB SHARE
#
# Boots one test machine. index.ts runs this script as the first process in the machine's new
# namespaces. It mounts the file systems that a container manager would, prints "ready", and then
# replaces itself with systemd.
#
# DISK is the directory that keeps the machine's changes to the disk image IMAGE, and NAME is its
# host name. The package DEB appears at /mnt/quorate.deb, and the directory SHARE at /mnt/share.
set -euo pipefail
disk=$1 name=$2 image=$3 deb=$4 share=$5 root=$1/root
mount --make-rprivate /
mkdir -p "$disk"/{changed,work,root}
# The root has three layers: the image, the installed package (see disks.sh), and our own changes.
mount -t overlay -o "lowerdir=$disk/../installed:$image,upperdir=$disk/changed,workdir=$disk/work" none "$root"
# Name the machine on its first boot only, so that a test's edits to these files survive a reboot.
if [ ! -e "$disk/changed/etc/hostname" ]; then
  echo "$name" >"$root/etc/hostname"
  printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name" >"$root/etc/hosts"
fi

mount -t tmpfs -o mode=755 none "$root/run"
mount -t tmpfs -o mode=755 none "$root/dev"
for device in null zero full random urandom tty; do cp --archive "/dev/$device" "$root/dev/"; done
cp --archive /dev/null "$root/dev/console"
mkdir "$root/dev/pts" "$root/dev/shm"
mount -t devpts -o newinstance,ptmxmode=0666,mode=0620,gid=5 none "$root/dev/pts"
ln -s pts/ptmx "$root/dev/ptmx"
ln -s /proc/self/fd "$root/dev/fd"
ln -s /proc/self/fd/0 "$root/dev/stdin"
ln -s /proc/self/fd/1 "$root/dev/stdout"
ln -s /proc/self/fd/2 "$root/dev/stderr"

# Keep the machine from changing the real kernel's settings, except for its own network.
mount -t proc none "$root/proc"
mount --bind "$root/proc/sys" "$root/proc/sys"
mount --bind "$root/proc/sys/net" "$root/proc/sys/net"
mount -o remount,bind,ro "$root/proc/sys"
[ ! -e "$root/proc/sysrq-trigger" ] || mount --bind /dev/null "$root/proc/sysrq-trigger"
mount -t sysfs -o ro none "$root/sys"
mount -t cgroup2 none "$root/sys/fs/cgroup"

mkdir -p "$root/mnt/share"
mount --bind "$share" "$root/mnt/share"
mount --bind "$deb" "$root/mnt/quorate.deb"
hostname "$name"
cd "$root"
mkdir -p .old
pivot_root . .old
umount --lazy /.old
echo ready
exec env --ignore-environment container=lxc PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd >/dev/null 2>&1 </dev/null
