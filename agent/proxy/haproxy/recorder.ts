// Keeps a reader on the ring of each HAProxy worker, and lets replaced workers exit.
import { ignoreCodes } from '../../../runtime/errors.ts'
import { Loop, type LoopContext } from '../../../runtime/loop.ts'
import type { RequestLog } from '../request-log.ts'
import { RingReader, type RingReaderDeps } from './ring-reader.ts'
import type { HaproxyConnectionDeps } from './socket/connection.ts'
import { askWorker, listOldWorkers } from './socket/master.ts'
import type { HaproxyPlan } from './types.ts'

const OLD_WORKER_INTERVAL_MS = 1_000
/** A request can end after its server has left the plan, so this many servers are remembered. */
const MAX_SERVERS = 100_000

export interface RequestRecorderDeps extends LoopContext, HaproxyConnectionDeps {
  readonly requests: RequestLog
}

interface RecordedWorker {
  readonly reader: RingReader
  /** The number of connections when a replaced worker was last read. */
  connections?: string
}

export class RequestRecorder {
  readonly #deps: RingReaderDeps
  readonly #loop: Loop
  /** By pid. */
  readonly #workers = new Map<string, RecordedWorker>()
  /** Task IDs by server name. */
  readonly #tasks = new Map<string, string>()
  #backends: HaproxyPlan['backends'] | undefined
  #currentPid = ''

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
    const worker = this.#workers.get(pid) ?? { reader: new RingReader(this.#deps, pid) }
    this.#workers.set(pid, worker)
    return worker
  }

  async #checkOldWorkers(): Promise<void> {
    // The master does not respond while it reloads, and the proxy reports its lasting failures.
    const ignore = ignoreCodes('NotFound', 'Unavailable', 'DeadlineExceeded')
    const pids = await listOldWorkers(this.#deps, this.#deps.dir).catch(ignore)
    for (const pid of pids ?? []) await this.#checkOldWorker(pid).catch(ignore)
    for (const [pid, { reader }] of this.#workers)
      if (pid !== this.#currentPid && !reader.isFollowing && pids?.includes(pid) === false)
        this.#workers.delete(pid)
    if (!pids || this.#workers.size > 1) this.#loop.triggerIn(OLD_WORKER_INTERVAL_MS)
  }

  async #checkOldWorker(pid: string): Promise<void> {
    const worker = this.#workerOf(pid)
    const info = await askWorker(this.#deps, this.#deps.dir, pid, 'show info')
    const [, connections] = /^CurrConns: (\d+)$/m.exec(info) ?? []
    if (connections === undefined || !/^Stopping: 1$/m.test(info)) return
    if (worker.reader.isFollowing) {
      if (connections === '0') worker.reader.finish()
    } else if (connections !== worker.connections) {
      await worker.reader.readOnce()
      worker.connections = connections
    }
  }
}
