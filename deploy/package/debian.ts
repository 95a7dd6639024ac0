import { mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { withProgramCheck } from '../../runtime/shell-script.ts'
import { run } from './run.ts'
import { copy, link, write } from './shared-files.ts'
import type { Program } from './tree.ts'

/**
 * Debian packages that provide Node's shared libraries and the tools run by the daemon, and
 * groupadd.
 */
export const DEPENDS = [
  'libc6',
  'libstdc++6',
  'libatomic1',
  'iproute2',
  'nftables',
  'iptables',
  'conntrack',
  'iputils-ping',
  'util-linux',
  'procps',
  'kmod',
  'passwd',
  'e2fsprogs',
  'mount',
]
/**
 * Recommended packages: Docker Engine, rsync for volume moves, restic for volume backups, HAProxy
 * for routes, arping for the floating address, openssl for SHA-crypt password hashes, git,
 * git-lfs, ssh and bubblewrap for Git links, and WireGuard for traffic between nodes. wireguard-go
 * runs only if the kernel has no WireGuard.
 */
export const RECOMMENDS = [
  'docker-ce | docker.io | moby-engine',
  'rsync',
  'restic',
  'haproxy',
  'iputils-arping',
  'openssl',
  'git',
  'git-lfs',
  'openssh-client',
  'bubblewrap',
  'wireguard-tools',
  'wireguard-go',
]

const CONFFILES = [
  '/etc/needrestart/conf.d/skein.conf',
  '/etc/skein/skein.yml',
  '/etc/ufw/applications.d/skein',
]
const SCRIPTS = ['preinst', 'postinst', 'prerm', 'postrm']

/** Writes `skein_VERSION_ARCHITECTURE.deb` to `out`. */
export function debianPackage(program: Program, stage: string, out: string): void {
  const { root, version, architecture, isFast, tree, share } = program
  const here = join(root, 'deploy/package')
  link(tree, join(stage, 'usr/lib/skein'))
  link(share, join(stage, 'usr/share'))
  mkdirSync(join(stage, 'usr/bin'), { recursive: true })
  symlinkSync('../lib/skein/deploy/skein', join(stage, 'usr/bin/skein'))
  copy(join(root, 'deploy/systemd'), join(stage, 'lib/systemd/system'))
  copy(join(root, 'deploy/firewall/ufw'), join(stage, 'etc/ufw/applications.d'))
  copy(join(root, 'deploy/needrestart'), join(stage, 'etc/needrestart/conf.d'))
  copy(join(here, 'skein.yml'), join(stage, 'etc/skein/skein.yml'))
  copy(join(root, 'LICENSE'), join(stage, 'usr/share/doc/skein/copyright'))
  const kib = Number(run(['du', '-sk', stage]).split('\t')[0])
  const control = {
    Package: 'skein',
    Version: version,
    Architecture: architecture,
    Maintainer: 'The Skein maintainers',
    'Installed-Size': kib,
    Depends: DEPENDS.join(', '),
    Recommends: RECOMMENDS.join(', '),
    // `skein upgrade` checks that the package is the same build as the command.
    'Skein-Build': program.build,
    Section: 'admin',
    Priority: 'optional',
    Description:
      'run containers across many Docker hosts as a single cluster\n Skein supports the familiar Docker commands, Compose files and API. Each host\n runs this daemon alongside its Docker Engine, and some hosts act as managers.',
  }
  const lines = Object.entries(control).map(([key, value]) => `${key}: ${value}\n`)
  write(join(stage, 'DEBIAN/control'), lines.join(''))
  write(join(stage, 'DEBIAN/conffiles'), CONFFILES.map(path => `${path}\n`).join(''))
  for (const name of SCRIPTS)
    write(
      join(stage, 'DEBIAN', name),
      withProgramCheck(readFileSync(join(here, 'debian', name), 'utf8')),
      0o755,
    )
  const packing = isFast ? ['-Znone'] : ['-Zxz', '-z6']
  run(['dpkg-deb', '--root-owner-group', ...packing, '--build', stage, out])
}
