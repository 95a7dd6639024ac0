// Measures everything on a lab host other than its containers.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readlinkSync } from 'node:fs'
import { basename } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../lab/lab.ts'
import { identify, netnsOf } from '../../lab/processes.ts'
import { NO_CERTIFICATES } from '../references.ts'
import { TICKS_PER_SECOND, memoryOf, ticksOf } from '../rest/processes.ts'

export interface ProcessUsage {
  readonly name: string
  /** Includes the children that exited during the measurement. */
  readonly cpuPercent: number
  readonly proportionalBytes: number
}

/** Measures the host's processes for the given time. */
export async function usageOf(host: Host, seconds: number): Promise<readonly ProcessUsage[]> {
  const ticks = (pid: number): number => {
    const { own, ended } = ticksOf(pid)
    return own + ended
  }
  const before = new Map(mapProcesses(host, pid => [pid, ticks(pid)] as const))
  await sleep(seconds * 1_000)
  return mapProcesses(host, pid => ({
    name: basename(readlinkSync(`/proc/${pid}/exe`)),
    cpuPercent: (100 * (ticks(pid) - (before.get(pid) ?? 0))) / (TICKS_PER_SECOND * seconds),
    proportionalBytes: memoryOf(pid).proportionalBytes,
  }))
}

/**
 * Lists the programs that the host's processes start during the given time. Tracing slows the
 * processes down, so nothing else can be measured meanwhile.
 */
export async function programsStarted(host: Host, seconds: number): Promise<readonly string[]> {
  const flags = ['-f', '-qq', '--successful-only', '-e', 'trace=execve', '-e', 'signal=none']
  const pids = mapProcesses(host, pid => `--attach=${pid}`)
  const strace = spawn('strace', [...flags, ...pids], { stdio: ['ignore', 'ignore', 'pipe'] })
  await once(strace, 'spawn')
  const output = text(strace.stderr)
  await sleep(seconds * 1_000)
  // strace can hang while it detaches from many threads. The kernel detaches them when it dies.
  if (!strace.kill('SIGKILL')) throw new Error(`strace exited early: ${await output}`)
  return [...(await output).matchAll(/execve\("([^"]+)"/g)].map(([, path = '']) => basename(path))
}

/** Returns the CPU time of one run of a command, in milliseconds. */
export async function commandCpuMs(host: Host, argv: readonly string[]): Promise<number> {
  const script = 'TIMEFORMAT="%3U %3S"; time "$@" >/dev/null'
  const env = { ...NO_CERTIFICATES, LC_ALL: 'C' }
  const { code, stderr } = await host.exec(['bash', '-c', script, 'bash', ...argv], { env })
  const [, user, system] = /([\d.]+) ([\d.]+)\n$/.exec(stderr) ?? []
  if (code !== 0) throw new Error(`${argv.join(' ')} failed: ${stderr}`)
  return 1_000 * (Number(user) + Number(system))
}

/** Returns the bytes that one scrape of a manager's two metrics paths transfers. */
export async function scrapeBytes(host: Host, encoding: 'gzip' | 'identity'): Promise<number> {
  let bytes = 0
  for (const path of ['/metrics', '/metrics/cluster']) {
    const flags = ['-H', `Accept-Encoding: ${encoding}`, '-o/dev/null', '-w', '%{size_download}']
    const url = `http://127.0.0.1:9477${path}`
    const { code, stdout, stderr } = await host.exec(['curl', '-fsS', ...flags, url])
    if (code !== 0) throw new Error(`${url}: ${stderr}`)
    bytes += Number(stdout)
  }
  return bytes
}

/** Reads each process in the host's network namespace, which the containers do not share. */
function mapProcesses<T>(host: Host, read: (pid: number) => T): readonly T[] {
  const namespace = readlinkSync(`/proc/${host.enginePid()}/ns/net`)
  return readdirSync('/proc')
    .map(Number)
    .filter(pid => pid > 0 && netnsOf(pid) === namespace)
    .flatMap(pid => {
      try {
        return [read(pid)]
      } catch (error) {
        if (identify(pid) !== undefined) throw error
        return []
      }
    })
}
