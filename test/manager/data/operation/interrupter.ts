// Counts the steps of a data operation, and interrupts one of them. A step is a request that
// reaches a node, a request that a node has carried out, or a write to the operation's record.
import assert from 'node:assert'
import { isDeepStrictEqual } from 'node:util'
import type { StoreChange } from '../../../../manager/state/store/types.ts'
import { type Stack, v1, type VolumeOrder } from '../../../../proto/index.ts'
import type { SimulatedCluster } from '../../../histories/cluster.ts'
import type { SimulatedNode } from '../../../histories/node.ts'

const { Step } = v1.CheckpointOrder
const REQUEST_MS = 100
const LIMIT_MS = 180_000
const OUTAGE_MS = 1_500
/** A node reports once its session has begun. */
const REPORT_MS = 100

export interface OperationStep {
  readonly name: string
  /** The node that has the request, or all nodes for a write. */
  readonly nodes: readonly SimulatedNode[]
}

export class Interrupter {
  /** The step that was chosen. If it is a request, the leader gets no response. */
  reached: OperationStep | undefined
  readonly #cluster: SimulatedCluster
  /** A node loses its requests when its session ends. */
  readonly #sessions = new Map<SimulatedNode, object>()
  #isChosen: (step: OperationStep) => boolean = () => false

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
    for (const node of cluster.nodes) this.#intercept(node)
    cluster.store.watch(({ changes }) => {
      if (changes.some(changesRecord)) this.#passes({ name: 'a write', nodes: cluster.nodes })
    })
  }

  /** Chooses the first further step that matches. */
  choose(isChosen: (step: OperationStep) => boolean): void {
    this.reached = undefined
    this.#isChosen = isChosen
  }

  /** Runs until the chosen step, or returns undefined if `hasEnded` becomes true first. */
  async reach(hasEnded: () => boolean): Promise<OperationStep | undefined> {
    const { clock } = this.#cluster
    const limitMs = clock.monotonic() + LIMIT_MS
    while (!this.reached && !hasEnded()) {
      assert(clock.monotonic() < limitMs, 'the operation has not ended')
      await this.#cluster.run((clock.nextDueMs() ?? limitMs) - clock.monotonic())
    }
    return this.reached
  }

  /** @param whileLeaderless runs after the old leader has stopped */
  async changeLeader(whileLeaderless = async (): Promise<void> => undefined): Promise<void> {
    const cluster = this.#cluster
    this.#sessions.clear()
    await cluster.during(cluster.stop())
    await whileLeaderless()
    await cluster.run(OUTAGE_MS)
    for (const loop of cluster.parts.loops) loop.start()
    await cluster.run(REPORT_MS)
    await this.#reconnect(cluster.nodes)
  }

  /** The containers keep running. */
  async restartDaemons(nodes: readonly SimulatedNode[]): Promise<void> {
    for (const node of nodes) {
      this.#sessions.delete(node)
      node.cut()
    }
    await this.#cluster.run(OUTAGE_MS)
    await this.#reconnect(nodes)
  }

  async #reconnect(nodes: readonly SimulatedNode[]): Promise<void> {
    for (const node of nodes) node.connect()
    await this.#cluster.run(REPORT_MS)
    for (const node of nodes) node.repeatReports()
  }

  #passes(step: OperationStep): boolean {
    if (this.reached || !this.#isChosen(step)) return true
    this.reached = step
    return false
  }

  #intercept(node: SimulatedNode): void {
    const serve = node.onStream
    node.onStream = request => {
      const name = request.volume && requestName(request.volume)
      if (!name) return serve(request)
      const session = this.#sessions.getOrInsert(node, {})
      this.#cluster.clock.after(REQUEST_MS, () => {
        if (this.#sessions.get(node) !== session) return
        if (!this.#passes({ name: `before ${name}`, nodes: [node] })) return
        const isAnswered = this.#passes({ name: `after ${name}`, nodes: [node] })
        serve(isAnswered ? request : { ...request, id: 'unanswered' })
      })
    }
  }
}

function requestName({ kind, fetch, restore, checkpoint }: VolumeOrder): string | undefined {
  if (fetch) return fetch.last ? 'swap' : 'stage'
  if (restore) return restore.step === v1.RestoreOrder.Step.STAGE ? 'stage' : 'swap'
  if (checkpoint?.step === Step.EXCHANGE) return 'swap'
  if (checkpoint?.step === Step.REVERT) return 'undo'
  if (checkpoint?.yields) return 'stage'
  if (checkpoint?.step === Step.PLACE) return 'swap'
  if (checkpoint?.step === Step.DELETE) return 'delete'
  return kind === 'offer' || kind === 'remove' ? kind : undefined
}

function changesRecord({ kind, before, after }: StoreChange): boolean {
  const restores = (stack: Stack | undefined) => stack?.checkpoints.flatMap(it => it.restore ?? [])
  const records = (stack: Stack | undefined) => [restores(stack), stack?.clone]
  if (kind === 'stack') return !isDeepStrictEqual(records(before), records(after))
  return kind === 'volume' && !isDeepStrictEqual(before?.move ?? null, after?.move ?? null)
}
