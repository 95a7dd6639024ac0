/** Debian 13. */
export const GUEST_SUITE = 'trixie'

/** What a virtual machine has installed. It cannot reach the Debian archive to get more. */
export const GUEST_PACKAGES = [
  // The kernel depends on some initramfs generator, and this one takes no time to run.
  'linux-image-cloud-amd64',
  'tiny-initramfs',
  'systemd-sysv',
  'udev',
  'dbus',
  'kmod',
  'e2fsprogs',
  'openssh-server',
  'docker.io',
  'docker-cli',
  'docker-buildx',
  'ufw',
  'firewalld',
  // What Skein's Debian package depends on or recommends, unless every Debian system has it.
  'iproute2',
  'nftables',
  'iptables',
  'conntrack',
  'iputils-ping',
  'procps',
  'libatomic1',
  'libstdc++6',
  'adduser',
  'haproxy',
  'rsync',
  'restic',
  'wireguard-tools',
  'xz-utils',
  'curl',
]
