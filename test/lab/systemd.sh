#!/bin/bash
# Boots the systemd of a Debian root directory on a lab host. Usage: systemd.sh ROOT PID_FILE
# It must run as PID 1 of new PID, mount, cgroup, UTS and IPC namespaces (see systemd.ts).
#
# Nothing that the system does may affect this machine:
# - It sees only its own subtree of each cgroup hierarchy.
# - /sys and /proc/sys are read-only, except for the settings of the lab host's network namespace.
# - /dev contains only pseudo devices.
# - It lacks the capabilities to load modules, set the clock, or use the kernel's log, audit and security modules.
# - It starts no unit at boot other than the journal and the D-Bus socket, and Debian's packages start no services.
set -eu
root=$1
if [ $$ != 1 ] || [ ! -x "$root/lib/systemd/systemd" ]; then
  echo "this script must be PID 1, and $root must contain systemd" >&2
  exit 1
fi
# /proc still belongs to the machine, so this is the PID outside the namespace.
read -r pid _ </proc/self/stat

# A cgroup file system that is mounted inside a cgroup namespace shows only that namespace's subtree.
hierarchies=$(awk '$3 ~ /^cgroup2?$/ && $2 ~ "^/sys/fs/cgroup" && !seen[$2]++ { print $2, $3, $4 }' /proc/self/mounts)
mount -t proc proc /proc
mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
while read -r dir type options; do
  mkdir -p "$dir"
  # Only the controllers are specified, because other options would apply to the whole hierarchy.
  [ "$type" = cgroup ] || options=rw
  mount -t "$type" -o "$(sed 's/,release_agent=[^,]*//' <<<"$options")" cgroup "$dir"
done <<<"$hierarchies"

# This process keeps the lab host's file system, in which the engine's programs and data are, for docker.service.
unshare --mount sh -c 'echo $$ >/run/lab-files.pid; exec sleep infinity' &
timeout 20 sh -c 'until [ -s /run/lab-files.pid ]; do sleep 0.02; done'

mount --rbind "$root" "$root"
cd "$root"
mount --bind /run run
mount -t proc proc proc
mount --bind proc/sys proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,ro proc/sys
[ ! -e proc/sysrq-trigger ] || mount --bind /dev/null proc/sysrq-trigger
mount --bind -o ro /sys sys
mount --rbind /sys/fs/cgroup sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/{null,zero,full,random,urandom,tty} dev
mkdir dev/net dev/pts
# For wireguard-go. The interfaces that it creates belong to the lab host's network namespace.
cp -a /dev/net/tun dev/net
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
# systemd writes its own errors to the console.
: >dev/console

units=lib/systemd/system
rm -rf $units/*.target.wants etc/systemd/system/*.target.wants lib/systemd/system-generators
mkdir $units/sockets.target.wants
ln -s ../systemd-journald.socket ../dbus.socket $units/sockets.target.wants
# Debian 13 mounts a tmpfs on /tmp, which would hide the lab's mounts below it.
ln -sf /dev/null etc/systemd/system/tmp.mount
printf '#!/bin/sh\nexit 101\n' >usr/sbin/policy-rc.d
chmod +x usr/sbin/policy-rc.d
# Without a machine ID, systemd would treat this as the first boot and enable all units.
tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
cp /etc/hosts etc/hosts
hostname >etc/hostname

# On a machine with cgroup v1, Debian 13's systemd needs these options.
legacy=()
[ -e sys/fs/cgroup/cgroup.controllers ] ||
  legacy=(systemd.unified_cgroup_hierarchy=0 SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1)

exec 3>"$2"
pivot_root . mnt
hash -r
umount --lazy /mnt
echo "$pid" >&3
exec env -i container=skein-lab 3>&- \
  /usr/bin/setpriv --bounding-set -sys_module,-sys_time,-sys_rawio,-syslog,-audit_control,-audit_read,-mac_admin,-wake_alarm \
  /lib/systemd/systemd --unit=multi-user.target "${legacy[@]}"
