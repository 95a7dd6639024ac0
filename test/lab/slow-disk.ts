// Delays the durable writes of the daemon on a lab host. strace attaches to the daemon's background
// threads, which do its file I/O, so the event loop and all other processes run at full speed.
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cgroupMembers } from './cgroups.ts'
import { LabError } from './errors.ts'
import { spawnInHost, tail } from './holder.ts'
import { ensurePackages } from './install.ts'
import type { HostLayout } from './layout.ts'
import { isRunning, type ProcessId, signal } from './processes.ts'
import { waitFor } from './wait.ts'

/** The Raft log is opened with O_DSYNC, so its vectored writes are durable too. */
const CALLS = 'fsync,fdatasync,pwritev'
const TIMEOUT_MS = 20_000

/** @throws {LabError} if no daemon is running on the host, or strace cannot attach to it */
export async function slowDisk(host: HostLayout, delayMs: number): Promise<void> {
  const record = join(host.dir, 'slow-disk.json')
  await stopTracer(record)
  if (delayMs === 0) return
  await ensurePackages(['strace'])
  const threads = backgroundThreads(host)
  const logFile = join(host.dir, 'slow-disk.log')
  const argv = ['strace', '-tty', '-s0', '-e', `trace=${CALLS}`, '-p', threads.join(',')]
  argv.push('-e', `inject=${CALLS}:delay_enter=${delayMs * 1_000}`)
  const tracer = await spawnInHost(host, argv, { logFile })
  writeFileSync(record, JSON.stringify(tracer))
  const isUntraced = (id: string): boolean => /^TracerPid:\s0$/m.test(readProc(id, 'status'))
  if (!(await waitFor(() => !threads.some(isUntraced), TIMEOUT_MS)))
    throw new LabError(`strace did not attach to the daemon on ${host.name}: ${tail(logFile)}`)
}

async function stopTracer(record: string): Promise<void> {
  if (!existsSync(record)) return
  const tracer = JSON.parse(readFileSync(record, 'utf8')) as ProcessId
  signal(tracer, 'SIGTERM')
  if (!(await waitFor(() => !isRunning(tracer), TIMEOUT_MS)))
    throw new LabError(`strace (process ${tracer.pid}) did not exit`)
  rmSync(record)
}

function backgroundThreads(host: HostLayout): readonly string[] {
  const pid = cgroupMembers(host.cgroup)
    .map(String)
    .find(each => readProc(each, 'cmdline').includes('/daemon/main.js\0'))
  if (pid === undefined) throw new LabError(`no daemon is running on ${host.name}`)
  return readdirSync(`/proc/${pid}/task`).filter(id => id !== pid)
}

/** Returns an empty string if the process has exited. */
function readProc(id: string, file: string): string {
  try {
    return readFileSync(`/proc/${id}/${file}`, 'utf8')
  } catch {
    return ''
  }
}
