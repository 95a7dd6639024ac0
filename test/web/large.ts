// A simulated cluster of 100 nodes and 2,000 constantly changing tasks for console tests. It runs
// the control API on an in-memory store.
import type { Page } from 'playwright-core'
import { Registry } from 'prom-client'
import { consoleSite } from '../../daemon/api/console/site.ts'
import type { UserCalls } from '../../daemon/api/https/site.ts'
import { accessHandlers } from '../../manager/access/handlers.ts'
import { controlHandlers } from '../../manager/api/control.ts'
import { make } from '../../proto/codec.ts'
import { type Task, TaskState, v1 } from '../../proto/index.ts'
import type { ResponseStream } from '../../proto/service.ts'
import { systemClock } from '../../runtime/clock.ts'
import { silentLog } from '../../runtime/log.ts'
import { seededRandom } from '../../runtime/random.ts'
import { createMemoryStore } from '../../manager/state/store/memory-proposer.ts'
import { aNode, aService, aTask } from '../manager/world.ts'
import { usageResponse } from './usage-response.ts'

const [NODES, TASKS] = [100, 2_000]
const TICK_MS = 100
const STATES = [TaskState.PREPARING, TaskState.STARTING, TaskState.RUNNING, TaskState.RUNNING]

export class LargeCluster {
  readonly site: ReturnType<typeof consoleSite>
  /** Called when a page asks for logs. */
  onLogs: (outlet: ResponseStream<unknown>) => void = outlet => outlet.end()
  readonly #random = seededRandom(1)
  readonly #store = createMemoryStore({
    clock: systemClock,
    random: this.#random,
    log: silentLog,
  })
  #timer: NodeJS.Timeout | undefined
  #changes = 0
  readonly #services: number

  private constructor(services: number, directory?: string) {
    this.#services = services
    const control = controlHandlers({
      registry: new Registry(),
      store: this.#store,
      clock: systemClock,
      random: this.#random,
      log: silentLog,
      nodeId: () => 'h1',
      openStream: async (nodeId, request) => usageResponse(nodeId, request),
    }) as unknown as Record<string, (...args: readonly unknown[]) => never>
    const access = accessHandlers({
      registry: new Registry(),
      store: this.#store,
      clock: systemClock,
      random: this.#random,
    }) as unknown as typeof control
    const calls: UserCalls = {
      precheck: () => undefined,
      unary: async (service, method, request, caller) =>
        method === 'listAudit'
          ? make(v1.ListAuditResponse, {})
          : (service === 'Access' ? access : control)[method]?.(request, caller),
      stream: (service, method, request, outlet, caller) =>
        service === 'Logs' ? this.onLogs(outlet) : control[method]?.(request, outlet, caller),
      docker: async () => ({ status: 200, json: [] }),
    }
    this.site = consoleSite({
      registry: new Registry(),
      calls,
      clock: systemClock,
      log: silentLog,
      ...(directory !== undefined && { directory }),
    })
  }

  /** @param directory the directory of the built console (default: the console of this build) */
  static async start(directory?: string, services = 100): Promise<LargeCluster> {
    const cluster = new LargeCluster(services, directory)
    await cluster.#store.update(tx => {
      tx.create('cluster', make(v1.Cluster, { id: 'c', spec: { annotations: { name: 'large' } } }))
      for (let at = 1; at <= NODES; at++) tx.create('node', aNode(`h${at}`))
      const replicas = TASKS / services
      for (let at = 0; at < services; at++) {
        const stack = `stack${at % 10}`
        const annotations = {
          name: `${stack}_part${at}`,
          labels: { 'com.docker.stack.namespace': stack },
        }
        const service = aService(annotations.name, { annotations, replicated: { replicas } })
        tx.create('service', service)
        for (let slot = 1; slot <= replicas; slot++) {
          const nodeId = `h${1 + ((at * replicas + slot) % NODES)}`
          const status = { state: TaskState.RUNNING }
          tx.create('task', aTask(service, { id: `t${at}-${slot}`, slot, nodeId, status }))
        }
      }
    })
    return cluster
  }

  /** Updates `perSecond` tasks per second until stop() is called. */
  change(perSecond: number): void {
    const services = this.#services
    const size = (perSecond * TICK_MS) / 1_000
    this.#timer = setInterval(() => {
      void this.#store.update(tx => {
        for (let i = 0; i < size; i++) {
          const at = this.#changes++
          const task = tx.get('task', `t${at % services}-${1 + (at % (TASKS / services))}`) as Task
          const state = STATES[Math.floor(at / services) % STATES.length] ?? TaskState.RUNNING
          const status = make(v1.TaskStatus, { state, appliedAtMs: Date.now() })
          tx.update('task', { ...task, status })
        }
      })
    }, TICK_MS)
  }

  stop(): void {
    this.site.close()
    clearInterval(this.#timer)
  }
}

interface TraceEvent {
  readonly name: string
  readonly pid: number
  readonly tid: number
  /** CPU time in microseconds. */
  readonly tdur?: number
  readonly args?: { readonly name?: string }
}

/**
 * Returns the CPU time of the longest task on the page's main thread while `work` runs. Unlike
 * wall-clock time, CPU time does not depend on the machine's load.
 */
export async function longestTaskMs(page: Page, work: () => Promise<unknown>): Promise<number> {
  const browser = page.context().browser()
  await browser?.startTracing(page, { categories: ['toplevel', 'devtools.timeline'] })
  await work()
  const trace = (await browser?.stopTracing()) ?? Buffer.from('{"traceEvents":[]}')
  const { traceEvents: events } = JSON.parse(trace.toString()) as {
    readonly traceEvents: readonly TraceEvent[]
  }
  const threads = events
    .filter(({ name, args }) => name === 'thread_name' && args?.name === 'CrRendererMain')
    .map(({ pid, tid }) => `${pid} ${tid}`)
  return events
    .filter(({ name, pid, tid }) => name.endsWith('RunTask') && threads.includes(`${pid} ${tid}`))
    .reduce((longest, { tdur = 0 }) => Math.max(longest, tdur / 1_000), 0)
}
