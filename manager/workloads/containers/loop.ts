import type { StandaloneContainer, Task } from '../../../proto/index.ts'
import { newId } from '../../../runtime/random.ts'
import { wasFenced } from '../../../services/data/fencing.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { ObjectController } from '../../controller/controller.ts'
import type { LoopDeps, LeaderLoop } from '../../controller/loop.ts'
import { awaitedTargets } from '../../data/slot-data.ts'
import { withKeptFiles } from '../../state/left-volumes.ts'
import { hasPathOn } from '../../data/paths/record.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { hasBackupsOfDataOn } from '../../data/volumes/restore/lost-home.ts'
import { hasDataOn } from '../../data/volumes/users.ts'
import { capacityOutlook } from '../../scheduler/room.ts'
import {
  type ContainerDecision,
  type ContainerReconcileInput,
  decideContainer,
} from './reconcile.ts'
import {
  prepare,
  recreateContainer,
  removeTasks,
  setAsideVolumes,
  stay,
  successorOf,
} from './recreate.ts'
import { isOutOfService } from '../../data/volumes/restore/state.ts'
import { isUnfencedWriter } from '../../data/unfenced.ts'

const DEBOUNCE_MS = 5

/** Reconciles the standalone containers (see `decideContainer`). */
export function containerReconciler(deps: LoopDeps): LeaderLoop {
  return new ObjectController(deps, {
    name: 'containers',
    debounceMs: DEBOUNCE_MS,
    kind: 'container',
    decide(tx, container, nowMs) {
      const input = inputFor(tx, container, nowMs)
      const verdict = decideContainer(input)
      if (verdict.do === 'keep') return { dueMs: verdict.dueAtMs }
      const message = apply(tx, input, verdict, () => newId(deps.random))
      return message === undefined ? {} : { committed: () => deps.log.info(message) }
    },
  })
}

function inputFor(
  tx: ReadTx,
  container: StandaloneContainer,
  nowMs: number,
): ContainerReconcileInput {
  const task = tx.get('task', container.taskId)
  // Nodes are read on demand, so that most containers depend only on their own node.
  const nodes = { get: (id: string) => tx.get('node', id), values: () => tx.list('node') }
  const isAway = !!task && isOutOfService(nodes.get(task.nodeId))
  const hasVolumeData = isAway && hasDataOn(tx, task, task.nodeId)
  const hasAnonymous = isAway && hasAnonymousData(tx, task)
  const hasData =
    isAway &&
    (hasVolumeData ||
      hasAnonymous ||
      hasPathOn(tx, task, task.nodeId) ||
      isUnfencedWriter(tx, task))
  const isRestorable =
    hasData &&
    (hasVolumeData || !hasAnonymous) &&
    !hasPathOn(tx, task, task.nodeId) &&
    hasBackupsOfDataOn(tx, task, task.nodeId)
  const successor = task && successorOf(tx, task)
  const fitsElsewhere = (): boolean =>
    !!task && capacityOutlook({ ...task, nodeId: '' }, [], tx) === 'soon'
  return { container, task, successor, nodes, hasData, isRestorable, fitsElsewhere, nowMs }
}

/** Returns a log message, if there is anything to log. */
function apply(
  tx: Tx,
  { container, task, nowMs }: ContainerReconcileInput,
  verdict: ContainerDecision,
  newTaskId: () => string,
): string | undefined {
  const name = specName(container.spec) || container.id
  if (verdict.do === 'forget') {
    if (task && wasFenced(task)) setAsideVolumes(tx, task, nowMs)
    removeTasks(tx, container)
    tx.delete('container', container.id)
    return `container ${name} no longer exists on its node`
  }
  if (verdict.do === 'move') {
    recreateContainer(tx, container, task && withKeptFiles(task), newTaskId(), nowMs)
    return `recreating container ${name} on another node`
  }
  if (verdict.do === 'adopt') tx.update('container', { ...container, staysOnHost: false })
  else if (task && verdict.do === 'release') tx.update('task', { ...task, routeHold: null })
  else if (task && verdict.do === 'prepare') prepare(tx, container, task, newTaskId())
  else if (task && verdict.do === 'stay') stay(tx, task, verdict.reason)
  return undefined
}

function hasAnonymousData(tx: ReadTx, task: Task): boolean {
  const { names: volumes = {}, areEmpty = false } = task.status?.anonymousVolumes ?? {}
  const own = { nodeId: task.nodeId, volumes, areEmpty }
  return awaitedTargets(task, own, name => tx.byName('volume', name)[0]).length > 0
}
