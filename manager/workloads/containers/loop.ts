import type { StandaloneContainer, Task } from '../../../proto/index.ts'
import { newId } from '../../../runtime/random.ts'
import { wasFenced } from '../../../services/model/fencing.ts'
import { specName } from '../../../services/model/object-names.ts'
import { isStandalone, diedWithoutEngine } from '../../../services/model/task.ts'
import type { LoopDeps, LeaderLoop } from '../../loops/loop.ts'
import type { LoopWriter, WriteWork } from '../../loops/writer.ts'
import { nodesById } from '../../state/nodes-by-id.ts'
import { hasNewState } from '../../state/task-status.ts'
import { awaitedTargets } from '../../data/slot-data.ts'
import { withKeptFiles } from '../../state/left-volumes.ts'
import { hasPathOn } from '../../data/paths/record.ts'
import { Reconciler } from '../../loops/reconciler.ts'
import type { StoreChange, ReadTx, Tx } from '../../state/store/types.ts'
import { hasBackupsOfDataOn } from '../../data/volumes/restore/lost-home.ts'
import { hasDataOn } from '../../data/volumes/users.ts'
import { capacityOutlook } from '../scheduler/room.ts'
import { decideContainer, type ContainerReconcileInput } from './reconcile.ts'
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

/**
 * Reconciles a standalone container (see `decideContainer`) whenever the container, its task or its
 * node changes.
 */
export function containerReconciler(deps: LoopDeps): LeaderLoop {
  const { store, clock, random, log } = deps

  const inputFor = (
    tx: ReadTx,
    container: StandaloneContainer,
    nodes: ContainerReconcileInput['nodes'],
  ): ContainerReconcileInput => {
    const task = tx.get('task', container.taskId)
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
    const facts = { hasData, isRestorable, fitsElsewhere }
    return { container, task, successor, nodes, ...facts, nowMs: clock.now() }
  }

  const notice = (change: StoreChange): boolean => {
    if (change.kind === 'container') return true
    if (change.kind === 'node') {
      const { before, after } = change
      const isSame =
        before?.status?.state === after?.status?.state &&
        before?.spec?.availability === after?.spec?.availability
      return !isSame || !after
    }
    if (change.kind === 'volume')
      return Boolean(change.before?.move?.restore) && !change.after?.move
    if (change.kind !== 'task') return false
    const { before, after } = change
    const task = after ?? before
    if (!task || !isStandalone(task)) return false
    if (before?.routeHold || after?.routeHold) return true
    if (after && diedWithoutEngine(after)) return true
    return hasNewState(before, after) || before?.move?.volumeMove !== after?.move?.volumeMove
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    const due: number[] = []
    const acts = store.view(tx => {
      const nodes = nodesById(tx)
      return tx
        .list('container')
        .filter(container => {
          const verdict = decideContainer(inputFor(tx, container, nodes))
          if (verdict.do === 'keep' && verdict.dueAtMs !== undefined) due.push(verdict.dueAtMs)
          return verdict.do !== 'keep'
        })
        .map(({ id }) => id)
    })
    const work: WriteWork<string, string> = {
      subject: id => ({ kind: 'container', id }),
      change: applyDecision,
    }
    for await (const done of writer.write(acts, work))
      for (const { value } of done) if (value !== '') log.info(value)
    return due.length > 0 ? Math.min(...due) : undefined
  }

  /**
   * Recomputes the decision inside the write transaction and applies it. Returns a log message, or
   * '' if there is nothing to log.
   */
  const applyDecision = (tx: Tx, id: string): string => {
    const container = tx.get('container', id)
    if (!container) return ''
    const task = tx.get('task', container.taskId)
    const nodes = nodesById(tx)
    const verdict = decideContainer(inputFor(tx, container, nodes))
    if (verdict.do === 'keep') return ''
    if (verdict.do === 'release') {
      if (task) tx.update('task', { ...task, routeHold: null })
      return ''
    }
    if (verdict.do === 'adopt') {
      tx.update('container', { ...container, staysOnHost: false })
      return ''
    }
    const name = specName(container.spec) || id
    if (verdict.do === 'forget') {
      if (task && wasFenced(task)) setAsideVolumes(tx, task, clock.now())
      removeTasks(tx, container)
      tx.delete('container', id)
      return `container ${name} no longer exists on its node`
    }
    if (verdict.do === 'prepare' || verdict.do === 'stay') {
      if (task && verdict.do === 'prepare') prepare(tx, container, task, newId(random))
      else if (task && verdict.do === 'stay') stay(tx, task, verdict.reason)
      return ''
    }
    recreateContainer(tx, container, task && withKeptFiles(task), newId(random), clock.now())
    return `recreating container ${name} on another node`
  }

  return new Reconciler(deps, {
    name: 'containers',
    debounceMs: DEBOUNCE_MS,
    notice,
    pass,
  })
}

function hasAnonymousData(tx: ReadTx, task: Task): boolean {
  const { names: volumes = {}, areEmpty = false } = task.status?.anonymousVolumes ?? {}
  const own = { nodeId: task.nodeId, volumes, areEmpty }
  return awaitedTargets(task, own, name => tx.byName('volume', name)[0]).length > 0
}
