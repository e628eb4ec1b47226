# The first process of a private host. It builds a root file system in memory, moves into it, and runs its arguments.
# Usage: KERNEL_SETTINGS=ENTRIES_OF_PROC private_host.sh EMPTY_FOLDER FOLDERS_TO_SHARE COMMAND...
set -eu
[ $$ = 1 ] || { echo "This script changes mounts, so it runs only in a private host." >&2; exit 1; }
umask 022
mount -t tmpfs tmpfs "$1"
cd "$1"
mkdir root upper work
mount -t tmpfs -o mode=755,size=512m tmpfs root
cd root
mkdir dev
mount -t tmpfs -o mode=755,size=64m tmpfs dev  # Otherwise, systemd would mount this machine's devices here.
mkdir -p mnt usr proc sys dev/{shm,pts} etc/{ssh,sudoers.d} run/sshd root home opt srv tmp var/{lib,log,tmp}
chmod 1777 tmp var/tmp dev/shm
ln -s /run var/run

# It has this machine's programs, and of its configuration only what they need to start.
mount -t overlay -o lowerdir=/usr,upperdir=../upper,workdir=../work overlay usr
mount -t tmpfs -o mode=755 tmpfs usr/local
mkdir usr/local/{bin,sbin,lib,libexec}
cp -a /bin /sbin /lib* .
for name in alternatives ld.so.cache login.defs os-release pam.d protocols security services; do
  if [ -e "/etc/$name" ]; then cp -a "/etc/$name" etc/; fi
done
for folder in $2; do
  mkdir -p ".$folder"
  mount --bind -o ro "$folder" ".$folder"
done
printf '%s\n' root:x:0:0::/root:/bin/sh sshd:x:100:65534::/run/sshd:/bin/false app:x:500:500::/:/bin/false \
  nobody:x:65534:65534::/:/bin/false >etc/passwd
printf '%s\n' root:x:0: app:x:500: nogroup:x:65534: >etc/group
(umask 077; echo 'root:*:20000::::::' >etc/shadow)
(umask 337; printf '%s\n' 'root ALL=(ALL:ALL) ALL' '@includedir /etc/sudoers.d' >etc/sudoers)
echo "127.0.0.1 localhost web-1" >etc/hosts

mknod -m 666 dev/null c 1 3
mknod -m 666 dev/zero c 1 5
mknod -m 666 dev/full c 1 7
mknod -m 666 dev/tty c 5 0
mknod -m 666 dev/random c 1 8
mknod -m 666 dev/urandom c 1 9
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
ln -s fd/0 dev/stdin
ln -s fd/1 dev/stdout
ln -s fd/2 dev/stderr
mount -t proc proc proc
echo web-1 >proc/sys/kernel/hostname
for name in $KERNEL_SETTINGS; do
  if [ -e "proc/$name" ]; then mount --bind -o ro "proc/$name" "proc/$name"; fi
done
unset KERNEL_SETTINGS
mount -t sysfs -o ro sysfs sys
ip link set lo up

pivot_root . mnt
cd /
umount --lazy /mnt
shift 2
echo ready
exec "$@"
