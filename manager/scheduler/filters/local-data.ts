import type { Task } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { awaitedContainerVolumes, reunionAdvice } from '../../../services/data/awaited-volumes.ts'
import { claimedPaths } from '../../../services/data/selections.ts'
import { isSystemPath } from '../../../services/data/host-path.ts'
import { replaceAdvice } from '../../../services/data/missing-data.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { isImageKnown, isStandby } from '../../../services/task/standby.ts'
import {
  byAge,
  holdsResources,
  isDesired,
  isServing,
  taskName,
} from '../../../services/task/task.ts'
import { isPortable, ownCopy } from '../../data/paths/home.ts'
import { userOf } from '../../data/paths/users.ts'
import { awaitedTargets, isDataGivenUp, isDrainedNode } from '../../data/slot-data.ts'
import { isSlotDataHeld } from '../../data/volumes/home.ts'
import type { ClusterView } from '../cluster-view.ts'
import { awaitedVolumes, isExcludedBySpec, type SlotData, slotDataOf } from './data-home.ts'
import { type Filter, passesAll, rejecting } from './filter.ts'
import { hostPathFilter } from './host-paths.ts'
import { joinedServiceFilter } from './joined-service.ts'
import { volumeFilter } from './volumes.ts'

export const LOCAL_DATA = 'local-data'

/**
 * Keeps a task on the node that has its slot data. If it cannot run there, it stays pending until
 * manager/relocation/slot-data has moved the data.
 * @param replicaLimit the task's filter for the number of replicas per node
 */
export function localDataFilter(
  task: Task,
  view: ClusterView,
  replicaLimit: Filter | undefined,
): Filter | undefined {
  if (task.awaitsMove !== '') return undefined
  if (task.slot === 0) return containerVolumeFilter(task, view)
  const lost = lostVolumeFilter(task, view)
  if (lost) return lost
  const all = slotDataOf(task, view, replicaLimit)
  const needed = task.storage?.leavesData
    ? []
    : all.filter(({ home }) => !isDataGivenUp(home.node, task))
  const [first] = needed
  if (!first) return predecessorFilter(task, view, all, replicaLimit)
  const blocks = ({ name, home }: SlotData, nodeId: string): boolean =>
    home.node.id !== nodeId || isSlotDataHeld(view.volumes.volume(name), nodeId)
  const named = needed.find(({ home }) => home.node.id === task.storage?.awaitsDataFrom) ?? first
  return {
    name: LOCAL_DATA,
    check({ node }) {
      const data = needed.find(each => blocks(each, node.id))
      return data && locationOf(data, view)
    },
    explain: () => locationOf(named, view) + outlookOf(task, named, view),
    everywhere: true,
  }
}

/** Returns the filters that tie a task to its required data, and to the task that it joins. */
export function anchorFilters(task: Task, view: ClusterView): readonly Filter[] {
  return [volumeFilter, hostPathFilter, joinedServiceFilter].flatMap(each => each(task, view) ?? [])
}

/** As with a named volume, only a user gives up the data that a lost node has in anonymous ones. */
function lostVolumeFilter(task: Task, view: ClusterView): Filter | undefined {
  const awaited = awaitedVolumes(task, view)
  if (!awaited) return undefined
  const home = view.nodes.get(awaited.nodeId)
  if (!isLostNode(home?.node) || !isDataGivenUp(home?.node, task)) return undefined
  const where = home ? `node ${home.hostname}, which is down` : 'a node that was removed'
  const location = `the anonymous volume at ${awaited.targets.join(', ')} is on ${where}`
  return {
    name: LOCAL_DATA,
    check: ({ node }) => (node.id === awaited.nodeId ? undefined : location),
    explain: () => `${location}; ${replaceAdvice(taskName(task))}`,
    everywhere: true,
  }
}

/** A container's anonymous volumes never move, so it runs only on the node that has them. */
function containerVolumeFilter(task: Task, view: ClusterView): Filter | undefined {
  const volumeOf = (name: string) => view.volumes.volume(name)
  const awaited = awaitedContainerVolumes(task, volumeOf)
  const targets = awaited ? awaitedTargets(task, awaited, volumeOf) : []
  if (!awaited || targets.length === 0) return undefined
  const node = view.referenceTo(awaited.nodeId)
  const reason = `the anonymous volume at ${targets.join(', ')} is on node ${node}; ${reunionAdvice(task, node)}`
  return rejecting(LOCAL_DATA, reason, [awaited.nodeId])
}

function locationOf({ name, label, home }: SlotData, view: ClusterView): string {
  const move = view.volumes.volume(name)?.move
  return move?.fromNodeId === home.node.id && !move.restore
    ? `${label} is being moved to ${view.referenceTo(move.toNodeId)}`
    : `${label} is on node ${home.hostname}`
}

function outlookOf(task: Task, { kind, home }: SlotData, view: ClusterView): string {
  const node = shellQuote(view.referenceTo(home.node.id))
  const [{ storage }, slot] = [task, taskName(task)]
  if (storage?.awaitsNode)
    return `, and every other node already has a copy; add a node, or run: skein node update --availability active ${node}`
  const effect = isDrainedNode(home.node)
    ? ''
    : ', and stop every task whose volumes keep it on that node'
  const discard = `; to start ${slot} without its data${effect}, run: skein node drain --discard-data ${shellQuote(slot)} ${node}`
  if (storage?.moveObstacle) return ` and cannot be moved: ${storage.moveObstacle}${discard}`
  if (storage?.awaitsDataFrom || isDrainedNode(home.node)) return ''
  return kind === 'path' ? discard : `; to move it, run: skein node drain --move-data ${node}`
}

/**
 * Keeps a successor with a predecessor that is still using data which the slot could do without.
 * Assigning it elsewhere makes that node the data's home, and stops the predecessor immediately.
 */
function predecessorFilter(
  task: Task,
  view: ClusterView,
  givenUp: readonly SlotData[],
  replicaLimit: Filter | undefined,
): Filter | undefined {
  for (const { task: other } of view.slots.others(task)) {
    if (!isDesired(other) || !holdsResources(other) || byAge(other, task) > 0) continue
    const home = view.nodes.get(other.nodeId)
    const volume = givenUp.find(each => each.kind === 'volume' && each.home === home)
    const data = volume?.label ?? writtenPathOn(other.nodeId, task, view)
    if (!home || !data || isLostNode(home.node)) continue
    // Unless the task is a standby, its own predecessor counts toward the limit.
    const mayLeave =
      isDrainedNode(home.node) ||
      isExcludedBySpec(task, home, isStandby(task) ? replicaLimit : undefined) ||
      !passesAll(anchorFilters(task, view), home)
    // A healthy predecessor would stop before this task has pulled its image.
    if (mayLeave && (!isServing(other) || isImageKnown(task, [other]))) continue
    const reason = `${data} is on node ${home.hostname}, where the previous task ${mayLeave ? 'stays because the new image was not found' : 'is still using it'}`
    return rejecting(LOCAL_DATA, reason, [other.nodeId])
  }
  return undefined
}

function writtenPathOn(nodeId: string, task: Task, view: ClusterView): string | undefined {
  const written = claimedPaths(task).find(({ path }) => {
    const copy = ownCopy(view.paths.copies(path), userOf(task))
    return copy?.nodeId === nodeId && !isPortable(copy) && !isSystemPath(path)
  })
  return written && `path ${written.path}`
}
