// Asks nodes whether anonymous volumes are empty, and remembers their responses.
import { abortAfter } from '../../../runtime/deadline.ts'
import { toStatusError } from '../../../runtime/errors.ts'
import { markOn } from '../../data/volumes/marks.ts'
import { type NodeLoopDeps, orderNode } from '../../data/volumes/node-orders.ts'
import type { LeaderOperation } from '../../controller/operations.ts'

const TIMEOUT_MS = 15_000

export interface EmptinessQuery {
  /** A response is used only for the same key. */
  readonly key: string
  readonly nodeId: string
  readonly names: readonly string[]
  /** The age at which the query is repeated. */
  readonly refreshMs: number
}

export class EmptinessProbes {
  readonly #deps: NodeLoopDeps
  readonly #results = new Map<string, boolean>()
  readonly #queries = new Map<string, EmptinessQuery>()

  constructor(deps: NodeLoopDeps) {
    this.#deps = deps
  }

  /** Returns undefined until the node has been asked. A volume that cannot be read is not empty. */
  areEmpty(query: EmptinessQuery): boolean | undefined {
    this.#queries.set(query.key, query)
    return this.#results.get(query.key)
  }

  /** Returns the probes that the queries since the last call need, and discards other results. */
  takeOperations(): readonly LeaderOperation<boolean>[] {
    for (const key of this.#results.keys()) if (!this.#queries.has(key)) this.#results.delete(key)
    const queries = [...this.#queries.values()]
    this.#queries.clear()
    return queries.map(({ key, nodeId, names, refreshMs }) => ({
      key,
      everyMs: refreshMs,
      subject: { kind: 'volume', id: names[0] ?? '' },
      run: async ({ signal }) =>
        (await Promise.all(names.map(name => this.#isEmpty(nodeId, name, signal)))).every(Boolean),
      store: () => true,
      stored: outcome => void this.#results.set(key, 'result' in outcome && outcome.result),
    }))
  }

  clear(): void {
    this.#results.clear()
    this.#queries.clear()
  }

  async #isEmpty(nodeId: string, volume: string, signal: AbortSignal): Promise<boolean> {
    const { clock, store } = this.#deps
    const order = {
      moveId: '',
      volume: '',
      kind: 'probe',
      probe: { volume, directory: '' },
    } as const
    let isEmpty = false
    try {
      await abortAfter(clock, TIMEOUT_MS, limit =>
        orderNode(this.#deps, nodeId, order, AbortSignal.any([signal, limit]), report => {
          isEmpty ||= report.empty
        }),
      )
      return isEmpty
    } catch (error) {
      // A pruned volume is missed only if it is known to have had data.
      const mark = store.view(tx => markOn(tx.byName('volume', volume)[0], nodeId))
      return toStatusError(error).code === 'NotFound' && mark === ''
    }
  }
}
