// Keeps a reader on the ring of each HAProxy worker, and lets replaced workers exit.
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { ignoreCodes } from '../../../runtime/errors.ts'
import type { Fs } from '../../../runtime/fs.ts'
import { Loop, type LoopContext } from '../../../runtime/loop.ts'
import type { RequestLog } from '../request-log.ts'
import { RING_NAME } from './plan/access-log.ts'
import { RingReader, type RingReaderDeps } from './ring-reader.ts'
import type { HaproxyConnectionDeps } from './socket/connection.ts'
import { askWorker, listOldWorkers } from './socket/master.ts'
import type { HaproxyPlan } from './types.ts'

const OLD_WORKER_INTERVAL_MS = 1_000
/** A request can end after its server has left the plan, so this many servers are remembered. */
const MAX_SERVERS = 100_000
/** Lists the workers whose requests are not all archived yet, for the next agent. */
export const workersFile = (dir: string): string => `${dir}.workers`
const HAS_DROPPED = new RegExp(String.raw`${RING_NAME} .* [1-9]\d* dropped`)

export interface RequestRecorderDeps extends LoopContext, HaproxyConnectionDeps {
  readonly fs: Fs
  readonly requests: RequestLog
}

interface RecordedWorker {
  readonly reader: RingReader
  /** The number of connections when a replaced worker was last read. */
  connections?: string
  /** Whether a replaced worker dropped its last lines. Only a later line would report that. */
  hasDropped?: boolean
}

export class RequestRecorder {
  readonly #deps: RingReaderDeps & RequestRecorderDeps
  readonly #loop: Loop
  /** By pid. */
  readonly #workers = new Map<string, RecordedWorker>()
  /** Task IDs by server name. */
  readonly #tasks = new Map<string, string>()
  #backends: HaproxyPlan['backends'] | undefined
  #currentPid = ''
  #savedPids: string | undefined

  constructor(deps: RequestRecorderDeps, dir: string) {
    this.#deps = { ...deps, dir, taskOf: server => this.#tasks.get(server) ?? '' }
    this.#loop = new Loop({ ...deps, name: 'access log', pass: () => this.#checkOldWorkers() })
  }

  /** Follows the current worker, or connects to it again. */
  update(workerId: string, { backends }: HaproxyPlan): void {
    if (backends !== this.#backends) this.#rememberTasks(backends)
    const [pid = ''] = workerId.split('@')
    if (pid !== this.#currentPid) this.#loop.trigger()
    this.#currentPid = pid
    this.#workerOf(pid).reader.follow()
  }

  async stop(): Promise<void> {
    await this.#loop.stop()
    await Promise.all([...this.#workers.values()].map(({ reader }) => reader.stop()))
  }

  #rememberTasks(backends: HaproxyPlan['backends']): void {
    this.#backends = backends
    if (this.#tasks.size > MAX_SERVERS) this.#tasks.clear()
    for (const { servers } of backends.values())
      for (const [name, { taskId }] of servers) this.#tasks.set(name, taskId)
  }

  #workerOf(pid: string): RecordedWorker {
    return this.#workers.getOrInsertComputed(pid, () => ({
      reader: new RingReader(this.#deps, pid),
    }))
  }

  async #checkOldWorkers(): Promise<void> {
    await this.#saveWorkers()
    // The master does not respond while it reloads, and the proxy reports its lasting failures.
    const ignore = ignoreCodes('NotFound', 'Unavailable', 'DeadlineExceeded')
    const pids = await listOldWorkers(this.#deps, this.#deps.dir).catch(ignore)
    for (const pid of pids ?? []) await this.#checkOldWorker(pid).catch(ignore)
    for (const [pid, { reader, hasDropped }] of this.#workers) {
      if (pid === this.#currentPid || reader.isFollowing || pids?.includes(pid) !== false) continue
      if (hasDropped || !reader.isComplete) this.#deps.requests.lost()
      this.#workers.delete(pid)
    }
    if (!pids || this.#workers.size > 1) this.#loop.triggerIn(OLD_WORKER_INTERVAL_MS)
    await this.#saveWorkers()
  }

  async #saveWorkers(): Promise<void> {
    const { fs, dir, requests } = this.#deps
    const path = workersFile(dir)
    const pids = [...this.#workers.keys()]
    if (this.#savedPids === undefined) {
      this.#savedPids = decodeUtf8(await fs.read(path))
      // Reading resumes without a gap only if the previous agent left just the same worker.
      if (this.#savedPids !== '' && this.#savedPids !== pids[0]) requests.lost()
    }
    if (pids.join() === this.#savedPids) return
    await requests.flush()
    await fs.write(path, pids.join())
    this.#savedPids = pids.join()
  }

  async #checkOldWorker(pid: string): Promise<void> {
    const worker = this.#workerOf(pid)
    const ask = (text: string): Promise<string> => askWorker(this.#deps, this.#deps.dir, pid, text)
    const info = await ask('show info')
    const [, connections] = /^CurrConns: (\d+)$/m.exec(info) ?? []
    if (connections === undefined || !/^Stopping: 1$/m.test(info)) return
    if (worker.reader.isFollowing) {
      if (connections !== '0') return
      worker.hasDropped ||= HAS_DROPPED.test(await ask('show events'))
      worker.reader.finish()
    } else if (connections !== worker.connections) {
      await worker.reader.readOnce()
      worker.connections = connections
    }
  }
}
