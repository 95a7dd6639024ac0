// A standalone container may write a file while it shuts down. A move therefore stops it as
// `docker stop` does, and checks it once more before it is recreated. Its task is untouched until
// then, so a move that fails can start the same container again.
import { type StandaloneContainer, type Task, v1 } from '../../../proto/index.ts'
import { abortable } from '../../../runtime/abort.ts'
import { sleep } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { isLocalVolume } from '../../../services/data/claims.ts'
import { claimsOf } from '../../../services/data/task-claims.ts'
import { withRouteHold } from '../../../services/routes/route-hold.ts'
import { DRAIN_WAIT_MS } from '../../../services/task/shutdown.ts'
import { hasProcess, isDesired, isStandalone, taskName } from '../../../services/task/task.ts'
import type { LeaderOperation, OperationContext } from '../../controller/operations.ts'
import { type EngineResponse, requestEngine } from '../../nodes/engines/engine-query.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { requireRecreatableTask } from '../volumes/container-data.ts'
import { isAutoRemoved } from '../volumes/container-volumes.ts'
import type { NodeLoopDeps } from '../volumes/node-orders.ts'
import type { NodeWork } from './operation.ts'
import type { VolumeMember } from './volume-members.ts'

/** The engine responds once the container has exited, which depends on its stop timeout. */
const RESPONSE_MS = 600_000
const RETRY_MS = 5_000

export interface ContainerDeps extends NodeLoopDeps {
  /** Stops a container's task and creates its replacement. See workloads/containers/recreate.ts. */
  readonly remake: (
    tx: Tx,
    container: StandaloneContainer,
    before: Task,
    newId: string,
    nowMs: number,
  ) => void
}

/** Returns the users of a volume that have yet to be stopped and checked. */
export function containersToCheck({ move, users }: VolumeMember): readonly Task[] {
  return move.restore || move.force ? [] : users.filter(it => isDesired(it) && keepsFiles(it))
}

function keepsFiles(task: Task): boolean {
  return isStandalone(task) && Boolean(task.status?.container?.containerId) && !isAutoRemoved(task)
}

/** Stops the containers, and recreates them unless one would lose files, which fails the move. */
export function stopAndRecreate(deps: ContainerDeps, member: VolumeMember): NodeWork {
  const tasks = containersToCheck(member)
  return async context => {
    const results = await Promise.allSettled(tasks.map(task => stopAndCheck(deps, task, context)))
    for (const result of results) if (result.status === 'rejected') throw result.reason
    await context.write(tx => {
      if (tx.get('volume', member.volume.id)?.move?.id !== member.move.id) return
      for (const task of tasks.flatMap(({ id }) => tx.get('task', id) ?? [])) {
        const container = containerOf(tx, task)
        if (container) deps.remake(tx, container, task, newId(deps.random), deps.clock.now())
      }
    })
    return {}
  }
}

/** Starts the containers that were stopped for a move that has failed or was cancelled. */
export function restartOperations(
  deps: NodeLoopDeps,
  tx: ReadTx,
): readonly LeaderOperation<void>[] {
  const isSettling = ({ name }: { readonly name: string }): boolean =>
    tx.byName('volume', name)[0]?.move?.phase === v1.VolumeMove.Phase.SETTLING
  return tx
    .list('container')
    .flatMap(({ stoppedForMove, taskId }) => (stoppedForMove && tx.get('task', taskId)) || [])
    .filter(task => !claimsOf(task).filter(isLocalVolume).some(isSettling))
    .map(task => restartOperation(deps, task))
}

async function stopAndCheck(
  deps: NodeLoopDeps,
  task: Task,
  context: OperationContext,
): Promise<void> {
  const { clock, store } = deps
  const stored = (): StandaloneContainer | undefined => store.view(tx => containerOf(tx, task))
  const failure = new StatusError('Unavailable', `failed to stop container ${taskName(task)}`)
  try {
    if (hasProcess(task)) {
      const isRouted = task.routePorts.length > 0
      await context.write(tx => {
        const [container, current] = [containerOf(tx, task), tx.get('task', task.id)]
        if (!container || !current || container.stoppedForMove) return
        tx.update('container', { ...container, stoppedForMove: true })
        if (isRouted) tx.update('task', withRouteHold(current, clock.now()))
      })
      if (isRouted) await sleep(clock, DRAIN_WAIT_MS, context.signal)
      if (context.signal.aborted || !stored()?.stoppedForMove) throw failure
      const { status } = await abortable(
        sendAction(deps, task, 'stop'),
        context.signal,
        () => failure,
      )
      if (status >= 400 && status !== 404) throw failure
    }
    await requireRecreatableTask(deps, task, 'move')
  } catch (error) {
    // The move of another of its volumes may have checked and replaced the container meanwhile.
    if (stored()) throw error
  }
}

function restartOperation(deps: NodeLoopDeps, task: Task): LeaderOperation<void> {
  return {
    key: task.id,
    subject: { kind: 'container', id: task.containerWorkloadId },
    isUrgent: true,
    async run() {
      // A start would have no effect on a container that is still shutting down.
      const { status } = await sendAction(deps, task, 'restart')
      if (status >= 400 && status !== 404)
        throw new StatusError('Unavailable', `Docker Engine responded with status ${status}`)
    },
    retryInMs({ message: error }) {
      const fields = { container: taskName(task), error }
      deps.log.warn('failed to start container after an aborted move; will retry', fields)
      return RETRY_MS
    },
    store(tx) {
      const container = containerOf(tx, task)
      if (container) tx.update('container', { ...container, stoppedForMove: false })
      return true
    },
  }
}

function sendAction(
  deps: NodeLoopDeps,
  { nodeId, status }: Task,
  action: 'restart' | 'stop',
): Promise<EngineResponse> {
  const path = `/containers/${status?.container?.containerId}/${action}`
  const request = { method: 'POST', path, headers: { 'content-length': '0' } }
  return requestEngine(deps, nodeId, request, RESPONSE_MS)
}

/** Returns undefined once the task has been replaced. */
function containerOf(tx: ReadTx, task: Task): StandaloneContainer | undefined {
  const container = tx.get('container', task.containerWorkloadId)
  return container?.taskId === task.id ? container : undefined
}
