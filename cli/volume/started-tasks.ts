// Waits for the tasks and containers that a restore or move has stopped. Unlike the wait after an
// update, this ignores earlier failures and paused updates, which are often the reason for it.
import { type Node, type Service, type Task, TaskState, type Volume } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { hasCrashed } from '../../services/task/crash.ts'
import { CONFIRM_LIMIT_MS, hasHealthcheck, isMonitored } from '../../services/release/monitor.ts'
import { isLostNode } from '../../services/node/node.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isJob } from '../../services/service/service.ts'
import {
  appliedAtMs,
  createdAtMs,
  isRunningAsDesired,
  isDesired,
  isStandalone,
  observedState,
  taskName,
} from '../../services/task/task.ts'
import { hasDefaultMonitor, MONITOR_MS } from '../../services/spec/default-monitor.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import { NodeNameLookup } from '../model/lookup.ts'
import { hasExitedEarly } from '../../services/task/early-exit.ts'
import { failureReason } from '../../services/release/failure-text.ts'
import { RELEASE_POLICIES } from '../../services/release/policies.ts'
import { currentTasks } from '../wait/current.ts'
import type { WatchedOperation } from '../wait/operation.ts'
import { type SlotView, slotsOf } from '../wait/view.ts'

/** A restored or moved volume, as of the current poll. */
interface Changed {
  readonly volume: Volume
  readonly nodes: readonly Node[]
}

/**
 * The result has a note for each service or container that needs another volume to be restored.
 * @param ids the volumes that have been restored or moved
 * @param name the label in the progress display
 */
export function startedTasks(
  { clock }: CommandContext,
  api: Api,
  name: string,
  ids: readonly string[],
): WatchedOperation<readonly string[]> {
  const failures = new Map<string, Set<string>>()
  const runningSince = new Map<string, number>()

  /** A process that cannot use its data appears to be running until it exits. */
  function hasLasted(task: Task, periodMs: number): boolean {
    const key = `${task.id} ${task.status?.container?.pid}`
    const sinceMs = runningSince.getOrInsertComputed(key, () => clock.monotonic())
    return clock.monotonic() - sinceMs >= periodMs && !isMonitored(task)
  }

  function isServiceUp(service: Service, tasks: readonly Task[], changed: Changed): boolean {
    if (!service.spec || isJob(service.spec)) return true
    const { endedAtMs = 0, settlingMs = 0 } = changed.volume.lastMove ?? {}
    const isRecent = (task: Task): boolean =>
      Math.max(appliedAtMs(task), createdAtMs(task)) >= endedAtMs - settlingMs
    const isUp = (slot: SlotView): boolean => {
      // During a paused update, a slot can run a task that has the previous spec.
      const running = [...slot.current, slot.newest ?? []].flat().find(isRunningAsDesired)
      if (running) return hasLasted(running, monitorMsOf(service))
      if (slot.isDone) return true
      if (slot.abandoned) throw failure(changed, slot.name, slot.abandoned)
      const failed = slot.current.filter(
        task => (hasCrashed(task) || hasExitedEarly(task)) && isRecent(task),
      )
      const seen = new Set([...(failures.get(slot.name) ?? []), ...failed.map(task => task.id)])
      failures.set(slot.name, seen)
      if (failed[0] && seen.size >= RELEASE_POLICIES.attended.crashes)
        throw failure(changed, slot.name, failed[0])
      return false
    }
    // A move concerns neither the replicas that have their own data elsewhere, nor those that are
    // still waiting for another volume.
    const { fromNodeId, toNodeId } = changed.volume.lastMove ?? {}
    const isAffected = (task: Task): boolean =>
      task.nodeId === toNodeId
        ? isDesired(task) || isRecent(task)
        : task.nodeId === fromNodeId && !isDesired(task) && isRecent(task)
    const affected = new Set(tasks.filter(isAffected).map(({ slot }) => String(slot)))
    return slotsOf({ service, tasks, nodes: changed.nodes })
      .filter(({ key, isSurplus }) => !isSurplus && (!isMove(changed.volume) || affected.has(key)))
      .map(isUp)
      .every(Boolean)
  }

  /** A container that has failed is no longer listed as a user of the volume. */
  const containers = new Map<string, Changed>()
  async function areContainersUp(): Promise<boolean> {
    if (containers.size === 0) return true
    const isUp = (task: Task): boolean => {
      const changed = isStandalone(task) && isDesired(task) && containers.get(taskName(task))
      if (!changed) return true
      if (hasCrashed(task)) throw failure(changed, taskName(task), task)
      if (task.engine?.start === false || observedState(task) > TaskState.RUNNING) return true
      const { state, exitCode = 0 } = task.status?.container ?? {}
      if (state === 'exited' || state === 'restarting') {
        if (exitCode === 0) return true
        throw failure(changed, taskName(task), task)
      }
      return observedState(task) === TaskState.RUNNING && hasLasted(task, MONITOR_MS)
    }
    return (await api.control.listTasks({})).tasks.map(isUp).every(Boolean)
  }

  /** By volume ID. Between a task and its replacement, an anonymous volume may have no user. */
  const knownUsers = new Map<string, Set<string>>()

  return {
    name,
    continues: `${name}: the data is in place, but its tasks are not running yet`,
    next: ['skein ps'],
    async poll() {
      const { volumes, users } = await api.control.listVolumes({})
      const { nodes } = await api.control.listNodes({})
      const { services } = await api.control.listServices({})
      const usersOf = (kind: 'services' | 'containers', { id }: Volume): readonly string[] =>
        users.find(({ volumeId }) => volumeId === id)?.[kind] ?? []
      const servicesOf = (volume: Volume): ReadonlySet<string> => {
        // An anonymous or per-slot volume lists its tasks, such as web.1.
        const names = usersOf('services', volume).flatMap(user => [
          user,
          user.replace(/\.\w+$/, ''),
        ])
        const all = new Set([...(knownUsers.get(volume.id) ?? []), ...names])
        knownUsers.set(volume.id, all)
        return all
      }
      const lost = volumes.filter(each => !ids.includes(each.id) && isLost(each, nodes))
      const notes = new Set<string>()
      const awaitsOther = (kind: 'services' | 'containers', user: string): boolean => {
        const needed = lost.find(each => usersOf(kind, each).includes(user))
        if (needed) notes.add(`${user} is still waiting for volume ${nameOf(needed)}`)
        return needed !== undefined
      }
      const byName = new Map(services.map(service => [nameOf(service), service]))
      const awaited: (readonly [Service, Changed])[] = []
      for (const volume of volumes.filter(({ id }) => ids.includes(id))) {
        const changed = { volume, nodes }
        for (const user of usersOf('containers', volume))
          if (!awaitsOther('containers', user)) containers.set(user, changed)
        for (const service of [...servicesOf(volume)].flatMap(each => byName.get(each) ?? []))
          if (!awaitsOther('services', nameOf(service))) awaited.push([service, changed])
      }
      const tasks = await currentTasks(api, new Set(awaited.map(([{ id }]) => id)))
      const isDone = awaited
        .map(([service, changed]) => isServiceUp(service, tasks.get(service.id) ?? [], changed))
        .every(Boolean)
      const areUp = (await areContainersUp()) && isDone
      return areUp ? { result: [...notes] } : { note: 'starting tasks' }
    },
  }
}

/** As in an update, a task counts as started once it is healthy, or has run for a few seconds. */
function monitorMsOf({ spec }: Service): number {
  if (spec?.update && !hasDefaultMonitor(spec.update))
    return Math.min(spec.update.monitorMs, CONFIRM_LIMIT_MS)
  return spec && hasHealthcheck(spec) ? 0 : MONITOR_MS
}

/** A restore into a new volume has no source node. */
function isMove({ lastMove }: Volume): boolean {
  return lastMove !== null && !lastMove.restored && lastMove.fromNodeId !== ''
}

function failure({ volume, nodes }: Changed, user: string, task: Task): Failure {
  const [name, names] = [nameOf(volume), new NodeNameLookup(nodes)]
  const [why, next] = [[failureReason(task)], [`skein why ${user}`]]
  if (!volume.lastMove || !isMove(volume))
    return new Failure(`volume ${name} was restored, but ${user} is not running`, { why, next })
  const [from, to] = [names.of(volume.lastMove.fromNodeId), names.of(volume.lastMove.toNodeId)]
  return new Failure(`volume ${name} has moved to ${to}, but ${user} is not running`, {
    why: [...why, `the data from before the move is kept on ${from}`],
    next: [...next, `skein volume move ${shellQuote(name)} --to ${shellQuote(from)}`],
  })
}

function isLost({ copies, marks }: Volume, nodes: readonly Node[]): boolean {
  return copies.some(
    ({ nodeId, unclaimed }) =>
      !unclaimed &&
      (isLostNode(nodes.find(({ id }) => id === nodeId)) ||
        marks.some(mark => mark.nodeId === nodeId && mark.missing !== '')),
  )
}
