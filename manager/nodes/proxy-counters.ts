// Collects request counters from the proxies of many nodes.
import pLimit from 'p-limit'
import type { ProxyQuestion, RouteCounters } from '../../proto/index.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { messageOf } from '../../runtime/errors.ts'
import { type NodeQueryDeps, queryNode } from './query-node.ts'

const CONCURRENCY = 64
/** The time within which all nodes must respond, so that unresponsive nodes cannot add up. */
const TIMEOUT_MS = 3_000

export interface CounterSample {
  readonly counters: readonly RouteCounters[]
  /** The monotonic time at which the response arrived. */
  readonly atMs: number
}

/** Both maps are keyed by node ID, and every queried node is in one of them. */
export interface CounterSamples {
  readonly samples: ReadonlyMap<string, CounterSample>
  readonly errors: ReadonlyMap<string, string>
}

interface CounterOptions extends Pick<ProxyQuestion, 'failingOnly' | 'acrossReloads'> {
  readonly timeoutMs?: number
}

/** Queries the nodes for the counters of the given workloads' routes. Never rejects. */
export async function sampleCounters(
  deps: NodeQueryDeps,
  nodeIds: readonly string[],
  ownerIds: readonly string[],
  { timeoutMs = TIMEOUT_MS, ...options }: CounterOptions = {},
): Promise<CounterSamples> {
  const { clock } = deps
  const samples = new Map<string, CounterSample>()
  const errors = new Map<string, string>()
  const deadlineMs = clock.monotonic() + timeoutMs
  const query = async (id: string): Promise<readonly RouteCounters[]> => {
    const leftMs = Math.round(deadlineMs - clock.monotonic())
    if (leftMs <= 0)
      throw new Error('the node was skipped because other nodes responded too slowly')
    const proxy = { counters: true, ownerIds, failingOnly: false, ...options }
    const response = queryNode(deps, id, { kind: 'proxy', proxy })
    return (await withTimeout(clock, leftMs, "the node's request counters", response)).counters
  }
  await pLimit(CONCURRENCY).map(nodeIds, id =>
    query(id).then(
      counters => samples.set(id, { counters, atMs: clock.monotonic() }),
      (error: unknown) => errors.set(id, messageOf(error)),
    ),
  )
  return { samples, errors }
}
