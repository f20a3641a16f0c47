#!/usr/bin/env bash
# Usage: disks.sh FOLDER CGROUP IMAGE DEB
#
# Holds the machines' disks in memory, in a private mount namespace. They live in FOLDER/disks,
# which looks empty to every other process. FOLDER/share is on the real disk.
#
# When its input closes, even if that's because the test was killed, this script kills the machines
# in CGROUP and removes everything.
set -euo pipefail
folder=$1 cgroup=$2 image=$3 deb=$4
mkdir "$folder"/{disks,share}
chmod 777 "$folder/share"
mount -t tmpfs -o mode=755 none "$folder/disks"
cd "$folder/disks"
mkdir installed work root
mount -t overlay -o "lowerdir=$image,upperdir=installed,workdir=work" none root
if [ "$image" = / ]; then
  # A copy of this host must not start its services or mount its disks.
  rm -rf root/etc/{fstab,machine-id,quorate,rc?.d,systemd/system} root/var/lib/{quorate,dbus/machine-id}
  mkdir root/etc/systemd/system
  ln -s /dev/null root/etc/systemd/system/console-getty.service
  ln -s /dev/null root/etc/systemd/system/systemd-modules-load.service
  touch root/etc/machine-id
fi
touch root/mnt/quorate.deb
node=("${deb%/*}"/quorate-node_*.deb)
[ "$image" != / ] || node=()
for package in "${node[@]}" "$deb"; do
  mount --bind "$package" root/mnt/quorate.deb
  chroot root dpkg --force-depends --install /mnt/quorate.deb >/dev/null
  umount root/mnt/quorate.deb
done
umount root
mkdir "$cgroup"
echo ready

cat >/dev/null
echo 1 >"$cgroup/cgroup.kill"
until find "$cgroup" -depth -type d -delete 2>/dev/null; do sleep 0.05; done
cd /
umount --lazy "$folder/disks"
rm -rf "$folder"
