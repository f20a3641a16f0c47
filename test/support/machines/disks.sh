#!/usr/bin/env bash
# Usage: disks.sh FOLDER CGROUP IMAGE DEB
#
# Holds the disks of a set of test machines in memory, and cleans up after those machines. index.ts
# runs this script in a private mount namespace, so FOLDER/disks looks empty from outside that
# namespace. FOLDER/share, which the machines share with the test, is an ordinary directory.
#
# The script installs the package DEB on top of the disk image IMAGE, prints "ready", and waits for
# its input to close. That happens when the test closes the machines, and also if the test is
# killed. It then kills the machines, which run in CGROUP, and removes CGROUP and FOLDER.
set -euo pipefail
folder=$1 cgroup=$2 image=$3 deb=$4
mkdir "$folder"/{disks,share}
chmod 777 "$folder/share"
mount -t tmpfs -o mode=755 none "$folder/disks"
cd "$folder/disks"
# Install the package once, into the overlay layer `installed`, which all machines share (boot.sh).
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
# Node comes as a separate package, which a copy of this host doesn't need.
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

# Wait until our input closes.
cat >/dev/null
echo 1 >"$cgroup/cgroup.kill"
until find "$cgroup" -depth -type d -delete 2>/dev/null; do sleep 0.05; done
cd /
umount --lazy "$folder/disks"
rm -rf "$folder"
