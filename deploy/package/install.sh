#!/bin/sh
# Installs or upgrades Skein from the directory that contains this script. Run as root:
#
#   ./install.sh               # --dry-run shows what it would do, --no-start leaves the daemon stopped
#   ./install.sh --uninstall   # --purge removes the node's state as well
#
# A first installation also installs WireGuard's tools with apt or dnf. This script never modifies the Docker Engine or
# its containers.
set -eu

PREFIX=/usr/local
UNIT=/etc/systemd/system/skein.service
SOCKET=/etc/systemd/system/skein.socket
PROXY=/etc/systemd/system/skein-proxy.service
UFW=/etc/ufw/applications.d
FIREWALLD=/etc/firewalld/services
NEEDRESTART=/etc/needrestart/conf.d
LIBRARIES='libatomic.so.1 libstdc++.so.6'
PROGRAMS='ip bridge nft iptables conntrack ping flock sysctl nsenter modprobe groupadd base64 basename cat chmod chown comm cp cut date dd df dirname du env head id ln ls mkdir mktemp mv nice readlink realpath rm rmdir seq sha256sum sleep sort stat sync tail timeout touch tr uname chattr find xargs grep gzip awk mount umount tar fallocate ionice setpriv unshare'

# These are the lines of programCheck() in runtime/shell-script.ts. A test keeps them up to date.
for needed in cat:coreutils cp:coreutils dirname:coreutils env:coreutils 'getent:libc-bin (Fedora, RHEL: glibc-common)' grep:grep id:coreutils ln:coreutils mkdir:coreutils mv:coreutils readlink:coreutils rm:coreutils sed:sed sync:coreutils timeout:coreutils uname:coreutils; do
  command -v "${needed%%:*}" >/dev/null && continue
  echo "${needed%%:*} is not installed on this host; install the package ${needed#*:}" >&2
  exit 97
done

main() {
  dry= start=yes action=install purge=
  for option; do
    case $option in
      --dry-run) dry=yes ;;
      --no-start) start= ;;
      --uninstall) action=uninstall ;;
      --purge) purge=yes ;;
      *) fail "unknown option $option (valid options: --dry-run, --no-start, --uninstall, --purge)" ;;
    esac
  done
  from=$(cd "$(dirname "$0")" && pwd)
  [ -n "$dry" ] || [ "$(id -u)" = 0 ] || fail 'this script must be run as root: sudo ./install.sh'
  $action
}

install() {
  [ "$(uname -s)" = Linux ] || fail 'Skein requires Linux'
  missing=
  why=$("$from/lib/skein/bin/node" --version 2>&1) || case $why in
    *'error while loading shared libraries'*)
      for library in $LIBRARIES; do [ -z "$(env LD_PRELOAD="$library" true 2>&1)" ] || missing="$missing $library"; done ;;
  esac
  case $why in
    v[0-9]*) ;;
    *) [ -n "$missing" ] || fail "the bundled Node binary cannot run on this machine ($(uname -m)): $why" ;;
  esac
  for program in $PROGRAMS; do has "$program" || missing="$missing $program"; done
  [ -z "$missing" ] || fail "required libraries or commands not found:$missing
Debian, Ubuntu: apt install libatomic1 libstdc++6 iproute2 nftables iptables conntrack iputils-ping util-linux procps kmod passwd coreutils e2fsprogs findutils grep gzip mawk mount tar
Fedora, RHEL:   dnf install libatomic libstdc++ iproute nftables iptables-nft conntrack-tools iputils util-linux procps-ng kmod shadow-utils coreutils e2fsprogs findutils grep gzip gawk tar"
  has dockerd || say 'Docker Engine is not installed. Install it before this host joins a cluster.'
  has haproxy || say 'HAProxy is not installed. Install version 2.6 or newer if this host will serve routes.'
  { has git && has git-lfs && has ssh && has bwrap; } ||
    say 'Install git, git-lfs, the OpenSSH client and bubblewrap if this host will be a manager that deploys from Git.'

  # Keep the running version intact until the daemon has restarted: install into whichever of the two
  # directories is not in use, then switch the symlink atomically.
  new=skein old=skein.2 upgrade=
  [ ! -e "$PREFIX/bin/skein" ] || upgrade=yes
  [ -n "$upgrade" ] || install_wireguard
  case $(readlink "$PREFIX/bin/skein" || true) in ../lib/skein/*) new=skein.2 old=skein ;; esac
  run rm -rf "$PREFIX/lib/$new"
  run mkdir -p "$PREFIX/lib" "$PREFIX/bin" /etc/skein
  run cp -a --no-preserve=ownership,context,xattr "$from/lib/skein" "$PREFIX/lib/$new"
  run sync -f "$PREFIX/lib/$new"
  run ln -sfn "../lib/$new/deploy/skein" "$PREFIX/bin/skein.new"
  run mv -T "$PREFIX/bin/skein.new" "$PREFIX/bin/skein"
  [ ! -d "$from/share" ] || run cp -a --no-preserve=ownership,context,xattr "$from/share" "$PREFIX/"
  [ -e /etc/skein/skein.yml ] || run cp "$from/skein.yml" /etc/skein/skein.yml
  install_firewall_profiles
  run mkdir -p "$NEEDRESTART"
  [ -e "$NEEDRESTART/skein.conf" ] || run cp "$from/lib/skein/deploy/needrestart/skein.conf" "$NEEDRESTART/"
  # Members of this group can use the daemon's sockets.
  getent group skein >/dev/null || run groupadd --system skein
  # The proxy's workers run as this user.
  getent passwd skein-proxy >/dev/null ||
    run useradd --system --user-group --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin skein-proxy
  if [ -d /run/systemd/system ]; then
    install_unit
    run systemctl daemon-reload
    if [ -n "$start" ]; then
      run systemctl enable --quiet skein
      run systemctl restart skein
      run rm -rf "$PREFIX/lib/$old"
    fi
  else
    say 'systemd is not running on this host. Configure your init system to run "skein daemon".'
  fi
  if [ -n "$upgrade" ]; then say 'Installed. The existing configuration and data are unchanged.'
  else say 'Installed. Run "skein swarm init" to create a cluster, or "skein swarm join" to join one.'; fi
}

# Clusters encrypt traffic between nodes by default. A single node works without the tools, so a failure only warns.
install_wireguard() {
  packages=
  has wg || packages=wireguard-tools
  has wireguard-go || [ -d /sys/module/wireguard ] || modprobe -qn wireguard || packages="${packages:+$packages }wireguard-go"
  [ -n "$packages" ] || return 0
  if has apt-get; then
    apt='timeout 600 env DEBIAN_FRONTEND=noninteractive apt-get -qq -y -o DPkg::Lock::Timeout=300'
    # Debian 12's wireguard-tools recommends a kernel.
    run $apt install --no-install-recommends $packages && return
    # The package lists may be outdated. One unreachable repository fails the update.
    run $apt update || true
    run $apt install --no-install-recommends $packages && return
  elif has dnf; then
    run timeout 600 dnf -q -y install $packages && return
  fi </dev/null
  say "Install $packages before this cluster has a second host, to encrypt the traffic between them."
}

# The profiles only name Skein's ports; they open nothing. An operator may have changed the ports in them.
install_firewall_profiles() {
  profiles=$from/lib/skein/deploy/firewall
  run mkdir -p "$UFW" "$FIREWALLD"
  [ -e "$UFW/skein" ] || run cp "$profiles/ufw/skein" "$UFW/"
  for service in skein.xml skein-api.xml skein-proxy.xml; do
    [ -e "$FIREWALLD/$service" ] || run cp "$profiles/firewalld/$service" "$FIREWALLD/"
  done
}

# Preserves any daemon options that an operator has added to the unit file.
install_unit() {
  options=$(sed -n 's/^ExecStart=.*skein daemon\( .*\)/\1/p' "$UNIT" 2>/dev/null | sed 's/[\\&|]/\\&/g')
  run cp "$from/skein.service" "$UNIT.new"
  [ -z "$options" ] || run sed -i "s|^ExecStart=.*|&$options|" "$UNIT.new"
  run cp "$from/skein.socket" "$SOCKET"
  run cp "$from/skein-proxy.service" "$PROXY"
  run mv "$UNIT.new" "$UNIT"
}

uninstall() {
  if [ -d /run/systemd/system ] && [ -e "$UNIT" ]; then
    run systemctl disable --now --quiet skein
    [ ! -e "$PROXY" ] || run systemctl stop skein-proxy 'skein-passwords-*'
    run rm -f "$UNIT" "$SOCKET" "$PROXY"
    run systemctl daemon-reload
  fi
  # The standby and the relay exit when their pid files are gone.
  [ ! -e /run/skein/dns-standby ] || run rm -f /run/skein/dns-standby /run/skein/port-relay
  # Without a proxy, the host must not attract the traffic for the floating address.
  [ ! -s /run/skein/floating-address ] || run ip -4 address flush to "$(cat /run/skein/floating-address)/32"
  run rm -rf "$PREFIX/lib/skein" "$PREFIX/lib/skein.2" "$PREFIX/lib/skein.incoming" "$PREFIX/bin/skein" "$PREFIX/bin/skein.new" \
    "$PREFIX/share/man/man8/skein.8.gz" \
    "$PREFIX/share/bash-completion/completions/skein" "$PREFIX/share/zsh/vendor-completions/_skein" \
    "$PREFIX/share/fish/vendor_completions.d/skein.fish"
  # firewalld rejects a configuration that refers to a missing service, so keep the services while they are in use.
  if [ -n "$purge" ] && ! grep -rqs --include='*.xml' 'service name="skein' /etc/firewalld; then
    run rm -f "$FIREWALLD/skein.xml" "$FIREWALLD/skein-api.xml" "$FIREWALLD/skein-proxy.xml"
  fi
  if [ -n "$purge" ]; then run rm -rf /etc/skein /var/lib/skein /run/skein "$UFW/skein" "$NEEDRESTART/skein.conf"
  else say 'Kept /etc/skein and /var/lib/skein. Use --purge to remove them.'; fi
}

run() { if [ -n "$dry" ]; then echo "+ $*"; else "$@"; fi; }
has() { command -v "$1" >/dev/null 2>&1; }
say() { printf '%s\n' "$*"; }
fail() { say "$*" >&2; exit 1; }

# main is called on the last line so that a truncated script does nothing.
main "$@"
