// Installs the Debian packages that a lab needs. Packages that are already installed are not
// changed.
import { accessSync, constants, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { installBackports } from './backports.ts'
import { APT_OPTIONS, ensurePackageLists } from './debian-suite.ts'
import { LabError, messageOf, warn } from './errors.ts'
import { hostEnv } from './holder.ts'
import { withInstallLock } from './install-lock.ts'
import { run, runOk } from './run.ts'

/** Maps each package to a binary or path whose presence shows that the package is installed. */
const PROGRAMS = {
  'docker.io': 'dockerd',
  'docker-registry': 'docker-registry',
  iproute2: 'ip',
  nftables: 'nft',
  iptables: 'iptables',
  conntrack: 'conntrack',
  'redis-server': 'redis-server',
  'redis-tools': 'redis-cli',
  'busybox-static': 'busybox',
  prometheus: 'prometheus',
  'prometheus-alertmanager': 'prometheus-alertmanager',
  procps: 'sysctl',
  'python3-docker': '/usr/lib/python3/dist-packages/docker',
  'util-linux': 'nsenter',
  curl: 'curl',
  haproxy: 'haproxy',
  'iputils-arping': 'arping',
  'iputils-ping': 'ping',
  'wireguard-go': 'wireguard-go',
  'wireguard-tools': 'wg',
  tcpdump: 'tcpdump',
  faketime: 'faketime',
  'etcd-server': 'etcd',
  iperf3: 'iperf3',
  'nghttp2-client': 'h2load',
  rsync: 'rsync',
  gcc: 'gcc',
  'libc6-dev': '/usr/include/poll.h',
  restic: 'restic',
  python3: 'python3',
  'python3-dbus': '/usr/lib/python3/dist-packages/dbus',
  'python3-gi': '/usr/lib/python3/dist-packages/gi',
  dbus: '/usr/lib/dbus-1.0/dbus-daemon-launch-helper',
  postgresql: 'pg_createcluster',
  'openssh-server': 'sshd',
  'openssh-client': 'ssh',
  chromium: 'chromium',
  'chromium-headless-shell': 'chromium-headless-shell',
  'fonts-inter': '/usr/share/fonts/opentype/inter',
  'libnss3-tools': 'certutil',
  mmdebstrap: 'mmdebstrap',
  'qemu-system-x86': 'qemu-system-x86_64',
  'qemu-utils': 'qemu-img',
  e2fsprogs: 'mke2fs',
  xfsprogs: 'mkfs.xfs',
  'btrfs-progs': 'mkfs.btrfs',
  acl: 'setfacl',
  attr: 'getfattr',
  git: 'git',
  'git-lfs': 'git-lfs',
  age: 'age-keygen',
  bubblewrap: 'bwrap',
  strace: 'strace',
  patchelf: 'patchelf',
  openssl: 'openssl',
  'xz-utils': 'xz',
} as const

export type Package = keyof typeof PROGRAMS

/** Packages that only some tests and benchmarks need. Those tests install them on demand. */
const SPECIAL: readonly Package[] = [
  'docker-registry',
  'faketime',
  'etcd-server',
  'iperf3',
  'nghttp2-client',
  'restic',
  'python3',
  'python3-dbus',
  'python3-gi',
  'dbus',
  'postgresql',
  'prometheus',
  'prometheus-alertmanager',
  'openssh-server',
  'chromium',
  'chromium-headless-shell',
  'fonts-inter',
  'libnss3-tools',
  'mmdebstrap',
  'qemu-system-x86',
  'qemu-utils',
  'xfsprogs',
  'btrfs-progs',
  'acl',
  'attr',
  'age',
  'strace',
  'patchelf',
  'openssl',
  'xz-utils',
]

/** Packages to install from backports, because their newer versions are several times faster. */
const NEWER: readonly Package[] = ['wireguard-go']

export const LAB_PACKAGES = (Object.keys(PROGRAMS) as Package[]).filter(
  name => !SPECIAL.includes(name),
)

const INSTALL_TIMEOUT_MS = 15 * 60_000
const POLICY_FILE = '/usr/sbin/policy-rc.d'
const POLICY = '#!/bin/sh\n# Written by the Skein lab while it installs packages.\nexit 101\n'

/**
 * Installs missing packages without starting their services. Safe to call from several processes.
 * @throws {LabError} with apt's output, or with the list of missing packages if the user is not
 * root or apt-get is unavailable
 */
export async function ensurePackages(
  names: readonly Package[],
  log: (line: string) => void = () => undefined,
): Promise<void> {
  const wanted = await missingPackages(names)
  if (wanted.length === 0) return
  const command = `apt-get install -y --no-install-recommends ${wanted.join(' ')}`
  if (process.getuid?.() !== 0 || !isOnPath('apt-get')) {
    throw new LabError(
      `required packages are missing; as root on Debian or Ubuntu, run: ${command}`,
    )
  }
  await withInstallLock(async () => {
    // Another process may have installed the packages while this process was waiting for the lock.
    const missing = await missingPackages(wanted)
    if (missing.length === 0) return
    log(`installing ${missing.join(' ')}`)
    await install(missing)
    const still = await missingPackages(missing)
    if (still.length > 0) throw new LabError(`${still.join(' ')} still missing after: ${command}`)
  })
}

/**
 * Returns the missing packages. This includes half-installed packages, whose binaries appear before
 * they are usable.
 */
export async function missingPackages(names: readonly Package[]): Promise<readonly Package[]> {
  const absent = names.filter(name => !isPresent(PROGRAMS[name]))
  if (names.length === 0 || !isOnPath('dpkg-query')) return absent
  // dpkg-query exits with 1 for unknown packages, such as tools installed by other means.
  const { stdout } = await run(['dpkg-query', '-Wf', '${Package} ${db:Status-Status}\n', ...names])
  const unfinished = [...stdout.matchAll(/^(\S+) (?:unpacked|half-\w+)$/gm)].map(([, name]) => name)
  return names.filter(name => absent.includes(name) || unfinished.includes(name))
}

function isPresent(program: string): boolean {
  return program.startsWith('/') ? existsSync(program) : isOnPath(program)
}

/** Whether the program is on the PATH that commands use inside a lab host. */
export function isOnPath(program: string): boolean {
  return programPath(program) !== undefined
}

/** Returns the path of a binary, or undefined if it is not installed. */
export function programPath(program: string): string | undefined {
  const dirs = (hostEnv()['PATH'] ?? '').split(delimiter).filter(Boolean)
  return dirs.map(dir => join(dir, program)).find(isExecutable)
}

async function install(names: readonly Package[]): Promise<void> {
  const env = { DEBIAN_FRONTEND: 'noninteractive' }
  const options = { env, timeoutMs: INSTALL_TIMEOUT_MS }
  await withoutServices(async () => {
    const newer = names.filter(name => NEWER.includes(name))
    const hasNewer = newer.length > 0 && (await installBackports(newer, options))
    const rest = hasNewer ? names.filter(name => !newer.includes(name)) : names
    if (rest.length === 0) return
    const aptGet = ['apt-get', ...APT_OPTIONS]
    const command = [...aptGet, 'install', '-y', '--no-install-recommends', ...rest]
    await ensurePackageLists()
    try {
      await runOk(command, options)
    } catch (error) {
      // The Debian archive deletes old package versions, so the failure may be caused by outdated
      // package lists.
      warn(`updating the package lists and retrying after: ${messageOf(error)}`)
      await runOk([...aptGet, 'update'], options)
      await runOk(command, options)
    }
  })
}

/**
 * Runs `work` with a policy-rc.d that stops packages from starting their daemons. An existing
 * policy file is left unchanged.
 */
async function withoutServices(work: () => Promise<void>): Promise<void> {
  // An interrupted installation may have left the lab's own policy-rc.d file behind.
  const mine = !existsSync(POLICY_FILE) || readFileSync(POLICY_FILE, 'utf8') === POLICY
  if (mine) writeFileSync(POLICY_FILE, POLICY, { mode: 0o755 })
  try {
    await work()
  } finally {
    if (mine) rmSync(POLICY_FILE, { force: true })
  }
}

function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK)
    return true
  } catch {
    return false
  }
}
