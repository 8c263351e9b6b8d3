# The first process of a virtual machine, as: vmboot.sh NAME NAMESERVER. It runs in the shared, read-only root directory.
# Descriptor 3 is the machine's disk. A line on standard input says that the machine has its cgroup and its cable.
set -eu
read -r _
mount -t proc proc /proc
mount --no-canonicalize -t ext4 -o "$DISK_OPTIONS" /proc/self/fd/3 /mnt
exec 3<&-
mkdir -p /mnt/upper /mnt/work /mnt/opt
mount -t overlay overlay -o lowerdir=/,upperdir=/mnt/upper,workdir=/mnt/work /sysroot
cd /sysroot
mount --bind /mnt/opt opt
# systemd takes a read-only /proc/sys and /sys as the sign that the kernel is not its own.
mount -t proc proc proc
echo "$1" >proc/sys/kernel/hostname
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t tmpfs -o mode=755 tmpfs dev
for device in "null c 1 3" "zero c 1 5" "full c 1 7" "random c 1 8" "urandom c 1 9" "tty c 5 0"; do mknod -m 666 dev/$device; done
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666,mode=620 devpts dev/pts
ln -s pts/ptmx dev/ptmx
echo "127.0.0.1 localhost $1" >etc/hosts
echo "nameserver $2" >etc/resolv.conf
[ -s etc/ssh/ssh_host_ed25519_key ] || chroot . ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
sync -f .
exec unshare --cgroup chroot . sh -ec 'mount -t cgroup2 cgroup2 /sys/fs/cgroup
exec env container=tripod-lab setpriv --bounding-set -sys_boot,-sys_module,-sys_rawio,-sys_time /lib/systemd/systemd --unit multi-user.target'
