// The libraries and tools that a host needs, and the packages that provide them.
import { BASE_PROGRAMS } from '../../runtime/shell-script.ts'

/** The packages that provide each requirement: on Debian and Ubuntu, and on Fedora and RHEL. */
export const REQUIREMENTS: Readonly<Record<string, readonly [apt: string, dnf: string]>> = {
  'libatomic.so.1': ['libatomic1', 'libatomic'],
  'libstdc++.so.6': ['libstdc++6', 'libstdc++'],
  ip: ['iproute2', 'iproute'],
  bridge: ['iproute2', 'iproute'],
  nft: ['nftables', 'nftables'],
  iptables: ['iptables', 'iptables-nft'],
  conntrack: ['conntrack', 'conntrack-tools'],
  ping: ['iputils-ping', 'iputils'],
  flock: ['util-linux', 'util-linux'],
  sysctl: ['procps', 'procps-ng'],
  nsenter: ['util-linux', 'util-linux'],
  modprobe: ['kmod', 'kmod'],
  groupadd: ['passwd', 'shadow-utils'],
  ...Object.fromEntries(
    BASE_PROGRAMS.map(({ name, debian, rpm }) => [name, [debian, rpm] as const]),
  ),
}

/** The Debian packages of the tools for encryption, routes, volume moves, backups and Git links. */
export const RECOMMENDED: Readonly<Record<string, string>> = {
  haproxy: 'haproxy',
  arping: 'iputils-arping',
  rsync: 'rsync',
  restic: 'restic',
  git: 'git',
  'git-lfs': 'git-lfs',
  ssh: 'openssh-client',
  bwrap: 'bubblewrap',
  wg: 'wireguard-tools',
  'wireguard-go': 'wireguard-go',
}

/** The oldest C library on which the bundled Node.js runs. */
export const GLIBC_MIN = '2.28'

export type PackageManager = 'apt' | 'dnf'

/**
 * Returns the packages that provide the missing requirements. Other names are Debian packages, and
 * are returned unchanged.
 */
export function packagesFor(missing: readonly string[], manager: PackageManager): string[] {
  const column = manager === 'apt' ? 0 : 1
  return [...new Set(missing.map(name => REQUIREMENTS[name]?.[column] ?? name))]
}
