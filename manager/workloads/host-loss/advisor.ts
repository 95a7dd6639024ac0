// Checks the loss of each node in turn, when a user asks, within a limited share of the leader's
// time. @see docs/design/status.md#loss-of-a-host
import {
  type CrowdedGroup,
  type HostLoss,
  type HostLossRisk,
  type Node,
  NodeState,
  type Task,
} from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { TimeSlicer } from '../../../runtime/pace.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { occupyingTasks } from '../../../services/node/drain.ts'
import { groupsOf } from '../../../services/group/group.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import { desiredReplicas } from '../../../services/service/service.ts'
import { isDesired } from '../../../services/task/task.ts'
import type { Addresses } from '../../allocator/addresses.ts'
import { homeNodeIds } from '../../data/volumes/restore/state.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'
import { ClusterView } from '../../scheduler/cluster-view.ts'
import { DestinationPlanner } from '../../scheduler/data-groups/destination.ts'
import { crowdingOf, SPREAD_NODES_MIN } from './crowded-group.ts'
import { type StrandedTask, strandedBy } from './predict.ts'

/** No further node is checked after this time, once NODES_MIN have been checked. */
export const CHECK_LIMIT_MS = 1_000
export const NODES_MIN = 10
/** A result is reused for this multiple of the time that it took, unless that time was short. */
export const REUSE_FACTOR = 30
const SHORT_MS = 200

export interface HostLossDeps {
  readonly store: Pick<Store, 'view'>
  readonly clock: Clock
  readonly addresses: Addresses | undefined
  readonly oneSuffices?: boolean | undefined
  /** By node ID and service ID: a built image or bundle that only this node has. */
  readonly onlyCopies: () => ReadonlyMap<string, ReadonlyMap<string, string>>
}

export class HostLossAdvisor {
  readonly #deps: HostLossDeps
  #latest: Promise<HostLoss> | undefined
  #reuseUntilMs = -Infinity

  constructor(deps: HostLossDeps) {
    this.#deps = deps
  }

  /** Returns the risks of all stacks. Concurrent callers share one check. */
  assess(): Promise<HostLoss> {
    const { clock } = this.#deps
    const beganMs = clock.monotonic()
    if (this.#latest && beganMs < this.#reuseUntilMs) return this.#latest
    this.#reuseUntilMs = Infinity
    this.#latest = this.#check().finally(() => {
      const tookMs = clock.monotonic() - beganMs
      this.#reuseUntilMs = tookMs < SHORT_MS ? -Infinity : beganMs + REUSE_FACTOR * tookMs
    })
    return this.#latest
  }

  async #check(): Promise<HostLoss> {
    const { store, clock, addresses, oneSuffices = false } = this.#deps
    if (store.view(tx => tx.list('node').length) < 2)
      return { risks: [], nodes: 0, checkedNodes: 0, crowdedGroups: [] }
    const [beganMs, pace, copies] = [
      clock.monotonic(),
      new TimeSlicer(clock),
      this.#deps.onlyCopies(),
    ]
    const view = store.view(tx => ClusterView.of(tx))
    const nodes = store.view(tx => riskiestFirst(tx, view, copies.keys()))
    const risks: HostLossRisk[] = []
    let checkedNodes = 0
    for (const node of nodes) {
      if (checkedNodes >= NODES_MIN && clock.monotonic() - beganMs >= CHECK_LIMIT_MS) break
      if (pace.isDue()) await pace.pause()
      store.view(tx => {
        const nowMs = clock.now()
        const planner = new DestinationPlanner(tx, nowMs, addresses, view)
        const onlyCopies = copies.get(node.id) ?? new Map<string, string>()
        const input = { planner, nowMs, addresses, oneSuffices, onlyCopies }
        for (const risk of risksOf(tx, node, strandedBy(node, input))) risks.push(risk)
      })
      checkedNodes += 1
    }
    const crowdedGroups = nodes.length < SPREAD_NODES_MIN ? [] : await this.#crowded(view, pace)
    return { risks: risks.toSorted(worstFirst), nodes: nodes.length, checkedNodes, crowdedGroups }
  }

  async #crowded(view: ClusterView, pace: TimeSlicer): Promise<readonly CrowdedGroup[]> {
    const { store, clock, addresses } = this.#deps
    const groups = store.view(tx => groupsOf(tx.list('service'), tx.list('volume')))
    const memberIds = new Set(groups.flatMap(({ services }) => services.map(({ id }) => id)))
    const endMs = clock.monotonic() + CHECK_LIMIT_MS
    const crowded: CrowdedGroup[] = []
    for (const group of groups) {
      if (clock.monotonic() >= endMs) break
      if (pace.isDue()) await pace.pause()
      store.view(tx => {
        const nowMs = clock.now()
        const planner = new DestinationPlanner(tx, nowMs, addresses, view)
        const found = crowdingOf(group, memberIds, { planner, nowMs })
        if (found) crowded.push(found)
      })
    }
    return crowded
  }
}

/** Lists the nodes that are not lost yet: those with data first, then the most reserved. */
function riskiestFirst(tx: ReadTx, view: ClusterView, holders: Iterable<string>): readonly Node[] {
  const withData = new Set([...holders, ...tx.list('volume').flatMap(homeNodeIds)])
  return [...view.nodes.values()]
    .filter(({ node }) => node.status?.state !== NodeState.DOWN)
    .map(({ node, load }) => ({ node, rank: load + (withData.has(node.id) ? 2 : 0) }))
    .toSorted((a, b) => b.rank - a.rank)
    .map(({ node }) => node)
}

function risksOf(tx: ReadTx, node: Node, stranded: readonly StrandedTask[]): HostLossRisk[] {
  return [...Map.groupBy(stranded, ({ task }) => task.serviceId)].flatMap(([serviceId, own]) => {
    const [service, first] = [tx.get('service', serviceId), own[0]]
    if (!service || !first) return []
    const lostReplicas = slotCount(own.map(({ task }) => task))
    const placed = occupyingTasks(tx.tasksOfService(serviceId)).filter(
      task => isDesired(task) && !isLostNode(tx.get('node', task.nodeId)),
    )
    return {
      serviceId,
      service: nameOf(service),
      nodeId: node.id,
      node: nodeName(node),
      replicas: (service.spec && desiredReplicas(service.spec, service.scaling)) ?? 0,
      lostReplicas,
      leftReplicas: Math.max(0, slotCount(placed) - lostReplicas),
      code: first.code,
      reason: first.reason,
    }
  })
}

const slotCount = (tasks: readonly Task[]): number => new Set(tasks.map(({ slot }) => slot)).size

/** Services that would be down entirely come first. */
function worstFirst(a: HostLossRisk, b: HostLossRisk): number {
  const survives = (risk: HostLossRisk): number => Number(risk.leftReplicas > 0)
  return (
    survives(a) - survives(b) ||
    naturalCompare(a.service, b.service) ||
    naturalCompare(a.node, b.node)
  )
}
