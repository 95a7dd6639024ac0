// Predicts which tasks would not run again if one node were lost. It is the dry run of a drain
// preview, with the node down instead of drained, and with failovers instead of volume moves.
// @see docs/design/status.md#loss-of-a-host
import type { Node, Task, Volume } from '../../../proto/index.ts'
import { mountedVolumes } from '../../../services/data/selections.ts'
import { occupyingTasks } from '../../../services/node/drain.ts'
import { failoverState } from '../../../services/backup/failover-state.ts'
import { isGlobal, isJob } from '../../../services/service/service.ts'
import { isDesired } from '../../../services/task/task.ts'
import { volumesTogether } from '../../data/volumes/together.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ReplacementRun } from '../drain/dry-run.ts'
import { type Displacement, displace, placeReplacements } from '../drain/replacements.ts'
import { volumesLeft } from '../drain/steps.ts'
import { assumingLost, quorumProblem } from '../../relocation/failover/readiness.ts'
import { PlanDraft } from '../orchestrator/draft.ts'
import type { ReconcileInput, ReconcilePlan } from '../orchestrator/plan.ts'
import { decideSlots } from '../orchestrator/slot/decide.ts'
import { slotsOf } from '../orchestrator/slots.ts'
import type { DestinationPlanner } from '../../scheduler/data-groups/destination.ts'
import { type LossObstacle, obstacleOf, OBSTACLES } from './obstacles.ts'
import { placeAll } from '../../scheduler/place-all.ts'
import { isUnfencedWriter } from '../../data/unfenced.ts'

export interface HostLossInput extends Pick<ReplacementRun, 'nowMs' | 'addresses'> {
  /** Its view is changed during the prediction, and restored afterwards. */
  readonly planner: DestinationPlanner
  /** See tolerance(). */
  readonly oneSuffices: boolean
  /** By service ID: a built image or bundle of the service that no other node has. */
  readonly onlyCopies: ReadonlyMap<string, string>
}

export interface StrandedTask extends LossObstacle {
  readonly task: Task
}

/** Returns the replicas that would stay down or lose their data, except jobs and global ones. */
export function strandedBy(node: Node, input: HostLossInput): readonly StrandedTask[] {
  const { planner, nowMs, addresses, onlyCopies } = input
  const tasks = occupyingTasks(planner.tx.tasksOnNode(node.id)).filter(
    task => isDesired(task) && isReplica(planner.tx, task),
  )
  if (tasks.length === 0) return []
  const quorum = quorumProblem(planner.tx, node.id, input.oneSuffices)
  if (quorum !== '') return tasks.map(task => ({ task, code: 'quorum', reason: quorum }))
  // The delays that wait for a node to return have all passed.
  return assumingLost(planner, node.id, 0, tx => {
    const run = { tx, node, nowMs, addresses, view: planner.view, followers: new Map() }
    const displaced = displace(run, tasks, replacingSlotsOn(node))
    const restore = remember(run, displaced)
    const evicted = new Map<string, readonly Task[]>()
    const replaceable = displaced.filter(({ task }) => !isUnfencedWriter(tx, task))
    const placed = placeReplacements(run, replaceable, evicted)
    const victims = [...evicted.values()].flat()
    const failovers = new Failovers(planner, node.id)
    const stranded = displaced.flatMap(({ task, replacement }): StrandedTask[] => {
      if (!replacement) return [{ task, ...OBSTACLES.restartPolicy }]
      if (isUnfencedWriter(tx, task)) return [{ task, ...OBSTACLES.unfenced }]
      const obstacle = placed.has(replacement.id)
        ? undefined
        : failovers.obstacleTo(replacement, obstacleOf(replacement, run))
      const copy = onlyCopies.get(task.serviceId)
      if (obstacle) return [{ task, ...obstacle }]
      if (copy) return [{ task, code: 'image', reason: `no other node has ${copy}` }]
      const toNodeId = placed.get(replacement.id)
      const left = toNodeId === undefined ? '' : volumesLeft(run, task, toNodeId)
      return left ? [{ task, code: 'data', reason: `would start without the data in ${left}` }] : []
    })
    const replicas = victims.filter(task => isReplica(tx, task))
    const waiting = replicas.map(task => ({ ...task, nodeId: '' }))
    for (const task of placeAll(waiting, run.view, { nowMs }).unplaced)
      stranded.push({ task, ...OBSTACLES.evicted })
    failovers.release()
    restore()
    for (const task of victims) run.view.putTask(task)
    return stranded
  })
}

/** Plans only the node's slots, because a large service has tasks on every node that is checked. */
function replacingSlotsOn({ id }: Node): (input: ReconcileInput) => ReconcilePlan {
  return input => {
    const lost = new Set(input.tasks.filter(task => task.nodeId === id).map(task => task.slot))
    const draft = new PlanDraft({
      ...input,
      tasks: input.tasks.filter(({ slot }) => lost.has(slot)),
    })
    decideSlots(draft, slotsOf(draft, false))
    return draft.plan()
  }
}

function isReplica(tx: ReadTx, { serviceId }: Task): boolean {
  const spec = tx.get('service', serviceId)?.spec
  return !!spec && !isGlobal(spec) && !isJob(spec)
}

/** Returns a function that undoes the changes that placeReplacements() makes to the view. */
function remember({ view }: ReplacementRun, displaced: readonly Displacement[]): () => void {
  const ids = displaced.flatMap(({ task, replacement }) => [task.id, replacement?.id ?? task.id])
  const before = ids.flatMap(id => view.task(id) ?? [])
  return () => {
    for (const id of ids) view.removeTask(id)
    for (const task of before) view.putTask(task)
    view.claims.clear()
  }
}

/** Volumes fail over after a delay, so they get the capacity that other replacements have left. */
class Failovers {
  readonly #planner: DestinationPlanner
  readonly #nodeId: string
  /** By volume ID: whether the volume has a destination. */
  readonly #fits = new Map<string, boolean>()
  readonly #releases: (() => void)[] = []

  constructor(planner: DestinationPlanner, nodeId: string) {
    this.#planner = planner
    this.#nodeId = nodeId
  }

  /** Returns what would still keep a pending task from running after the failovers. */
  obstacleTo(task: Task, blamed: LossObstacle): LossObstacle | undefined {
    if (blamed.code !== 'data') return blamed
    const { tx, view } = this.#planner
    const volumes = mountedVolumes(task)
      .filter(
        each => each.isRequired && view.volumes.home(task, each).nodeIds.includes(this.#nodeId),
      )
      .map(({ name }) => ({ name, volume: tx.byName('volume', name)[0] }))
    for (const { name, volume } of volumes) {
      const state = volume ? failoverState(volume) : 'off'
      if (!volume || state !== 'ready') {
        const why = state === 'off' ? 'has no failover policy' : 'is not ready to fail over'
        return { code: 'data', reason: `volume ${name} is on the node, and ${why}` }
      }
      if (!this.#hasDestination(volume)) return OBSTACLES.capacity
    }
    return volumes.length === 0 ? blamed : undefined
  }

  release(): void {
    for (const release of this.#releases) release()
  }

  #hasDestination(volume: Volume): boolean {
    if (!this.#fits.has(volume.id)) {
      const [planner, fromNodeId] = [this.#planner, this.#nodeId]
      const volumes = volumesTogether(planner.tx, volume, fromNodeId)
      const { nodeId } = planner.choose({ volumes, fromNodeId, obstacleOn: () => '' })
      if (nodeId !== '') this.#releases.push(planner.reserve(volumes, fromNodeId, nodeId))
      for (const { id } of volumes) this.#fits.set(id, nodeId !== '')
    }
    return this.#fits.get(volume.id) ?? false
  }
}
