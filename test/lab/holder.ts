// Powers a lab host on and off. A holder process owns the host's mount, UTS and network namespaces.
// While the holder is running, the host is on and its /run survives engine restarts. When all of
// the host's processes are killed, the kernel removes its mounts and devices, as in a power
// failure.
import { spawn } from 'node:child_process'
import { closeSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { hostCgroupFile } from './cgroups.ts'
import { HostDisk } from './disk.ts'
import { LabError } from './errors.ts'
import { type HostLayout, labRoot } from './layout.ts'
import { memoryCgroupFiles, restoreMemoryLimit } from './memory.ts'
import { type ProcessId, identify, isRunning, netnsOf } from './processes.ts'
import { waitFor } from './wait.ts'

export interface Holder extends ProcessId {
  readonly netns: string
}

export interface SpawnOptions {
  /** Standard output and error are appended to this file. */
  readonly logFile: string
  /** Environment variables to set in addition to those of the current process. */
  readonly env?: Readonly<Record<string, string>>
  /**
   * Directories to prepend to PATH.
   * @default the Docker CLI's directories
   */
  readonly path?: readonly string[]
  /**
   * Working directory on the host.
   * @default the current working directory
   */
  readonly cwd?: string
}

const START_TIMEOUT_MS = 20_000

/** Shell script that joins a cgroup ($0) and then executes the command with the same PID. */
const JOIN = 'echo $$ > "$0" && exec "$@"'
/**
 * Runs inside the host, joins a list of cgroups ($0) and changes to a directory ($1). One shell
 * does both, because starting a second shell would take longer than many of the commands.
 */
const ENTER = 'for f in $0; do echo $$ > "$f" || exit; done; cd "$1" && shift && exec "$@"'

/** The directory in which the Docker CLI looks for plugins. */
const PLUGIN_DIR = '/usr/libexec/docker/cli-plugins'

/**
 * Boot script that runs in the new namespaces. It mounts a new sysfs so that /sys/class/net shows
 * the host's devices. That hides the cgroup hierarchies, so they are remounted for the engine. Each
 * host has a separate /etc/docker, because engines with the same key.json report the same ID. The
 * remaining arguments are pairs of a directory and its mount point.
 */
const BOOT = `set -e
dir=$1 name=$2 plugins=$3
shift 3
mount --make-rprivate /
while [ $# -gt 0 ]; do mount --rbind "$1" "$2"; shift 2; done
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/lock /run/cgroup
mount --rbind /sys/fs/cgroup /run/cgroup
if mount -t sysfs sysfs /sys 2>/dev/null; then mount --move /run/cgroup /sys/fs/cgroup; else umount -R /run/cgroup; fi
rmdir /run/cgroup
mkdir -p "$dir/etc/docker" /etc/docker
mount --bind "$dir/etc/docker" /etc/docker
for file in hosts hostname; do
  if [ -f "$dir/etc/$file" ] && [ -f "/etc/$file" ]; then mount --bind "$dir/etc/$file" "/etc/$file"; fi
done
if [ -n "$plugins" ]; then
  mkdir -p ${PLUGIN_DIR}
  mount --bind "$plugins" ${PLUGIN_DIR}
fi
hostname "$name"
ip link set lo up
echo 1 > /proc/sys/net/ipv4/ip_forward
echo ready
exec sleep infinity >/dev/null 2>&1`

/**
 * Starts the process that holds a host's namespaces, and waits until they are set up.
 * @throws {LabError} with the kernel's error
 */
export async function powerOn(host: HostLayout): Promise<Holder> {
  restoreMemoryLimit(host)
  const plugins = host.client?.plugins ?? ''
  const mounts = new HostDisk(host.dir).prepare().flat()
  const inside = ['sh', '-c', BOOT, 'boot', host.dir, host.name, plugins, ...mounts]
  const argv = [JOIN, hostCgroupFile(host.cgroup), 'unshare', '-m', '-u', '-n', '--', ...inside]
  const child = spawn('sh', ['-c', ...argv], { ...detached(), env: hostEnv() })
  // Both streams close when the script fails or execs `sleep`.
  const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr)])
  const id = child.pid === undefined ? undefined : identify(child.pid)
  const netns = id && netnsOf(id.pid)
  if (!stdout.includes('ready') || id === undefined || netns === undefined) {
    throw new LabError(
      `failed to set up host ${host.name}: ${stderr.trim()}; the lab must run as root`,
    )
  }
  child.unref()
  const holder = { ...id, netns }
  writeFileSync(holderFile(host), JSON.stringify(holder))
  return holder
}

function detached(): { detached: true; stdio: ['ignore', 'pipe', 'pipe'] } {
  return { detached: true, stdio: ['ignore', 'pipe', 'pipe'] }
}

/**
 * Returns the process most recently recorded as holding the host's namespaces, whether or not it is
 * still running.
 */
function lastHolder(host: HostLayout): Holder | undefined {
  try {
    return JSON.parse(readFileSync(holderFile(host), 'utf8')) as Holder
  } catch {
    return undefined
  }
}

/** Returns the process that holds a host's namespaces, or undefined if the host is off. */
export function holderOf(host: HostLayout): Holder | undefined {
  const holder = lastHolder(host)
  return holder !== undefined && isRunning(holder) ? holder : undefined
}

export function forgetHolder(host: HostLayout): void {
  rmSync(holderFile(host), { force: true })
}

/** @throws {LabError} when the host is off */
export function needPower(host: HostLayout): Holder {
  const holder = holderOf(host)
  if (holder !== undefined) return holder
  throw new LabError(`host ${host.name} is off; start it with: npm run lab -- start ${host.name}`)
}

/**
 * Returns the command line that runs `argv` in a host's cgroup and in its mount, UTS and network
 * namespaces.
 * @throws {LabError} if the host is off
 */
export function enter(host: HostLayout, argv: readonly string[], cwd = process.cwd()): string[] {
  const holder = needPower(host)
  const cgroups = [hostCgroupFile(host.cgroup), ...memoryCgroupFiles(host)]
  const inside = ['sh', '-c', ENTER, cgroups.join(' '), cwd, ...argv]
  return ['nsenter', '-t', String(holder.pid), '-m', '-u', '-n', '--', ...inside]
}

/**
 * Starts a long-running process on a host, in a new session. The returned PID is that of the
 * command, not of a wrapper.
 * @throws {LabError} if the command cannot be started or exits immediately
 */
export async function spawnInHost(
  host: HostLayout,
  argv: readonly string[],
  options: SpawnOptions,
): Promise<ProcessId> {
  const [file, ...args] = enter(host, argv, options.cwd)
  const log = openSync(options.logFile, 'a')
  const child = spawn(file as string, args, {
    detached: true,
    stdio: ['ignore', log, log],
    env: hostEnv(options.env, options.path ?? host.client?.path),
  })
  closeSync(log)
  let ended: string | undefined
  child.on('error', error => (ended = error.message))
  child.on('exit', (code, signal) => (ended ??= `ended with ${code ?? signal}`))
  await waitFor(() => ended !== undefined || isInside(child.pid, host), START_TIMEOUT_MS, 5)
  const id = child.pid === undefined ? undefined : identify(child.pid)
  if (ended !== undefined || id === undefined) {
    throw new LabError(
      `${argv[0]} on ${host.name} ${ended ?? 'ended at once'}: ${tail(options.logFile)}`,
    )
  }
  child.unref()
  return id
}

/**
 * Returns the environment for commands on a host. PATH includes the sbin directories, which the
 * engine and the agent need.
 * @param first directories to prepend to PATH
 */
export function hostEnv(
  env: Readonly<Record<string, string>> = {},
  first: readonly string[] = [],
): Record<string, string> {
  const own = Object.entries(process.env).filter(
    (entry): entry is [string, string] =>
      entry[1] !== undefined && !/^(DOCKER_|(https|all)_proxy$)/i.test(entry[0]),
  )
  const last = ['/usr/local/sbin', '/usr/sbin', '/sbin', '/usr/bin', '/bin']
  const sops = join(labRoot(), 'conda/go-sops/bin')
  const path = [...first, process.env['PATH'] ?? '', ...last, sops].join(':')
  return { ...Object.fromEntries(own), PATH: path, ...env }
}

/** Returns the last lines of a log file, for use in an error message. */
export function tail(file: string): string {
  try {
    return readFileSync(file, 'utf8').trimEnd().split('\n').slice(-8).join('\n')
  } catch {
    return `(cannot read ${file})`
  }
}

/** Returns whether the wrapper processes have exec'd the actual command. */
function isInside(pid: number | undefined, host: HostLayout): boolean {
  if (pid === undefined || netnsOf(pid) !== holderOf(host)?.netns) return false
  try {
    const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8')
    // An exiting process has an empty command line, but briefly remains in its namespace.
    const isWrapper = command.startsWith('nsenter\0') || command.startsWith(`sh\0-c\0${ENTER}\0`)
    return command !== '' && !isWrapper
  } catch {
    return false
  }
}

function holderFile(host: HostLayout): string {
  return join(host.dir, 'holder.json')
}
