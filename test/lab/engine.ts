// Starts, queries and stops a host's Docker Engine.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { LabError } from './errors.ts'
import { enter, hostEnv, holderOf, spawnInHost, tail } from './holder.ts'
import { ensurePackages } from './install.ts'
import type { FileSystem, HostLayout, LabRecord } from './layout.ts'
import { type ProcessId, identify, isRunning, signal } from './processes.ts'
import { run, runOk } from './run.ts'
import { waitFor } from './wait.ts'

const READY_TIMEOUT_MS = 90_000
const STOP_TIMEOUT_MS = 60_000
const PING_TIMEOUT_MS = 2_000
/** containerd's names for the storage drivers. */
const SNAPSHOTTERS = { overlay2: 'overlayfs', vfs: 'native' } as const

export function dockerSocket(host: HostLayout): string {
  return join(host.dir, 'docker.sock')
}

/**
 * Returns the dockerd command line. Inside the host, the engine also listens on the default socket,
 * /run/docker.sock.
 */
export function dockerdArgv(host: HostLayout, record: LabRecord): readonly string[] {
  const { storageDriver } = record
  return [
    'dockerd',
    `--data-root=${join(host.dir, 'data')}`,
    '--exec-root=/run/docker',
    '--pidfile=/run/docker.pid',
    `--host=unix://${dockerSocket(host)}`,
    '--host=unix:///run/docker.sock',
    // The cgroupfs driver keeps all containers under this parent cgroup, where the lab can find
    // them.
    '--exec-opt=native.cgroupdriver=cgroupfs',
    `--cgroup-parent=/${host.cgroup}`,
    `--storage-driver=${host.engine?.containerdImages ? SNAPSHOTTERS[storageDriver] : storageDriver}`,
    `--insecure-registry=${record.subnet}.0/24`,
    ...(record.liveRestore ? ['--live-restore'] : []),
    ...(host.engine?.args ?? []),
  ]
}

/** Returns the dockerd command line, preceded by the environment that it needs. */
export function engineCommand(host: HostLayout, record: LabRecord): readonly string[] {
  const { PATH = '' } = hostEnv({}, host.engine?.path)
  const env = Object.entries({ ...engineEnv(host), PATH }).map(([key, value]) => `${key}=${value}`)
  return ['env', ...env, ...dockerdArgv(host, record)]
}

function engineEnv(host: HostLayout): Record<string, string> {
  return { DOCKER_SERVICE_PREFER_OFFLINE_IMAGE: '1', ...host.engine?.env }
}

/** XFS and Btrfs have reflinks. XFS needs at least 300 MiB. */
const FILE_SYSTEMS = {
  ext4: {
    tools: 'e2fsprogs',
    format: 'mke2fs -q -t ext4 -m 0 -O ^has_journal',
    options: 'loop,nobarrier,noinit_itable',
  },
  xfs: { tools: 'xfsprogs', format: 'mkfs.xfs -q -m reflink=1', options: 'loop' },
  btrfs: { tools: 'btrfs-progs', format: 'mkfs.btrfs -q', options: 'loop,nobarrier' },
} as const

/**
 * Mounts a disk image on the engine's data directory, and formats it on first use. Only the host
 * sees the mount, and the kernel releases the loop device when the host is powered off.
 */
export async function mountDisk(
  host: HostLayout,
  sizeMiB: number,
  fileSystem: FileSystem = 'ext4',
): Promise<void> {
  const { tools, format, options } = FILE_SYSTEMS[fileSystem]
  await ensurePackages([tools])
  const script = `[ -e disk.img ] || { truncate -s ${sizeMiB}M disk.img; ${format} disk.img; }
mkdir -p data
mount -o ${options} disk.img data`
  await runOk(enter(host, ['sh', '-ec', script], host.dir))
}

/**
 * Starts the engine if it is not running, and waits until it responds.
 * @throws {LabError} with the tail of the engine's log if it does not respond within 90 s
 */
export async function startEngine(host: HostLayout, record: LabRecord): Promise<void> {
  if (engineProcess(host) === undefined) {
    dropStalePidFiles(host)
    mkdirSync(join(host.dir, 'data'), { recursive: true })
    const started = await spawnInHost(host, dockerdArgv(host, record), {
      logFile: logFile(host),
      env: engineEnv(host),
      path: host.engine?.path ?? [],
      cwd: '/',
    })
    writeFileSync(engineFile(host), JSON.stringify(started))
  }
  const up = await waitFor(
    async () => engineProcess(host) === undefined || (await answers(host)),
    READY_TIMEOUT_MS,
    50,
  )
  if (!up || engineProcess(host) === undefined) {
    throw new LabError(`Docker Engine on ${host.name} failed to start: ${tail(logFile(host))}`)
  }
}

/**
 * Stops only the engine. With live-restore, its containers keep running.
 * @throws {LabError} if the engine is still running after 60 s
 */
export async function stopEngine(host: HostLayout, how: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  const engine = engineProcess(host)
  if (engine === undefined) return
  // The kernel kills containerd shortly after dockerd exits. Wait for both, so that a new engine
  // does not connect to the old containerd.
  const family = [engine, containerdProcess(host)].filter(id => id !== undefined)
  signal(engine, how)
  if (await waitFor(() => !family.some(isRunning), STOP_TIMEOUT_MS)) return
  const pids = family.filter(isRunning).map(id => id.pid)
  throw new LabError(
    `Docker Engine on ${host.name} (pid ${pids.join(', ')}) did not exit after ${how}`,
  )
}

/**
 * Removes the PID files left by a killed engine. Otherwise dockerd fails to start if its old PID
 * has been reused, and it waits for the old containerd process if that is still a zombie.
 */
function dropStalePidFiles(host: HostLayout): void {
  rmSync(join(runDir(host), 'docker.pid'), { force: true })
  if (containerdProcess(host) === undefined) rmSync(containerdPidFile(host), { force: true })
}

function containerdProcess(host: HostLayout): ProcessId | undefined {
  try {
    return identify(Number(readFileSync(containerdPidFile(host), 'utf8')))
  } catch {
    return undefined
  }
}

function containerdPidFile(host: HostLayout): string {
  return join(runDir(host), 'docker/containerd/containerd.pid')
}

/** Returns the path of the host's /run as seen from outside the host. */
function runDir(host: HostLayout): string {
  return `/proc/${holderOf(host)?.pid}/root/run`
}

/** Returns the engine's process, or undefined if the engine is not running. */
export function engineProcess(host: HostLayout): ProcessId | undefined {
  try {
    const id = JSON.parse(readFileSync(engineFile(host), 'utf8')) as ProcessId
    return isRunning(id) ? id : undefined
  } catch {
    return undefined
  }
}

/** Returns whether the engine responds to a ping. */
export function answers(host: HostLayout): Promise<boolean> {
  return new Promise(resolve => {
    const ping = request(
      { socketPath: dockerSocket(host), path: '/_ping', timeout: PING_TIMEOUT_MS },
      response => {
        response.resume()
        resolve(response.statusCode === 200)
      },
    )
    ping.on('timeout', () => ping.destroy())
    ping.on('error', () => resolve(false))
    ping.on('close', () => resolve(false))
    ping.end()
  })
}

export interface ImageStore {
  /** The image store's name. Stores with the same name use compatible file formats. */
  readonly name: string
  /** Subdirectories of the engine's data directory that contain images but no container data. */
  readonly parts: readonly string[]
}

/**
 * Describes where an engine stores its images. Graph drivers and containerd use different layouts.
 */
export function imageStore({ engine }: HostLayout, { storageDriver }: LabRecord): ImageStore {
  const version = engine?.version ?? ''
  return engine?.containerdImages
    ? { name: `${version}-containerd-${storageDriver}`, parts: ['containerd'] }
    : { name: `${version}-${storageDriver}`, parts: ['image', storageDriver] }
}

/**
 * Runs the Docker CLI against a host's engine.
 * @throws {LabError} if the command fails
 */
export async function docker(host: HostLayout, args: readonly string[]): Promise<string> {
  const argv = ['docker', '-H', `unix://${dockerSocket(host)}`, ...args]
  return (await runOk(argv, { timeoutMs: 300_000, env: hostEnv({}, host.client?.path) })).trimEnd()
}

/**
 * Returns overlay2 if this machine's file system supports it, and vfs otherwise. The kernel does
 * not allow an overlay on top of another overlay.
 */
export async function pickStorageDriver(dir: string): Promise<'overlay2' | 'vfs'> {
  const script = `set -e; cd "$0"; mkdir lower upper work merged
mount -t overlay overlay -o lowerdir=lower,upperdir=upper,workdir=work merged; touch merged/file`
  const probe = join(dir, 'probe')
  mkdirSync(probe, { recursive: true })
  const { code } = await run(['unshare', '-m', 'sh', '-c', script, probe])
  rmSync(probe, { recursive: true, force: true })
  return code === 0 ? 'overlay2' : 'vfs'
}

function logFile(host: HostLayout): string {
  return join(host.dir, 'dockerd.log')
}

function engineFile(host: HostLayout): string {
  return join(host.dir, 'engine.json')
}
