#!/bin/sh
# Runs systemd as process 1 on an overlay of this system. All changes are discarded when it exits,
# unless DIR/disk exists: that then keeps them for the next boot.
# Usage: boot.sh DIR BIPLANE [SYSTEM], in new mount, PID, cgroup, UTS and IPC namespaces.
# The files in DIR/seed are laid over the system. BIPLANE, unless empty, is mounted at
# /usr/bin/biplane. SYSTEM is the root directory of another system to use instead of this one.
# A directory `backups` beside DIR is mounted at /mnt/backups, as a file server's would be.
set -eu
dir=$1
biplane=$2
system=${3:-/}
mount --make-rprivate /
if [ -d "$dir/disk" ]; then mount --bind "$dir/disk" "$dir/over"; else mount -t tmpfs none "$dir/over"; fi
first_boot=
if [ ! -d "$dir/over/upper" ]; then
    first_boot=1
    mkdir "$dir/over/upper" "$dir/over/work" "$dir/over/root"
    cp -a "$dir/seed/." "$dir/over/upper/"
fi
mount -t overlay -o "lowerdir=$system,upperdir=$dir/over/upper,workdir=$dir/over/work" overlay "$dir/over/root"
cd "$dir/over/root"
# Disable every unit that starts at boot, except the journal. Neither this machine's services nor
# units that configure the kernel may run.
keep=systemd-journald
for wants in etc/systemd/system/*.wants usr/lib/systemd/system/*.wants; do
    [ -n "$first_boot" ] || break
    for unit in "$wants"/*; do
        case "$unit" in *"$keep"*) ;; *) rm -rf "$unit" ;; esac
    done
done
: >etc/fstab
if [ -n "$biplane" ]; then
    : >usr/bin/biplane
    mount --bind "$biplane" usr/bin/biplane
fi
if [ -d "$dir/../backups" ]; then
    mkdir -p mnt/backups
    mount --bind "$dir/../backups" mnt/backups
fi
mount -t proc none proc
mount --bind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro none sys
mount -t cgroup2 none sys/fs/cgroup
mount -t tmpfs none run
mount -t tmpfs none tmp
mount -t tmpfs none dev
mkdir dev/shm dev/pts
for node in null:3 zero:5 full:7 random:8 urandom:9; do
    mknod -m 666 "dev/${node%:*}" c 1 "${node#*:}"
done
mknod -m 666 dev/tty c 5 0
# For WireGuard, if the kernel lacks it.
mkdir dev/net
mknod -m 600 dev/net/tun c 10 200
# For the images of the engine `files`. All hosts share the machine's loop devices.
mknod -m 600 dev/loop-control c 10 237
for number in $(seq 0 47); do mknod -m 600 "dev/loop$number" b 7 "$number"; done
mount -t devpts -o newinstance,ptmxmode=666 none dev/pts
ln -s pts/ptmx dev/ptmx
mkdir -p old
pivot_root . old
umount -l old
container=lxc exec chroot . /lib/systemd/systemd --system --unit=basic.target --log-target=journal-or-kmsg --show-status=no
