// Sets aside the anonymous volumes that a replaced task or container leaves on its node.
// @see docs/design/volumes.md#anonymous-volumes
import type { Task } from '../../proto/index.ts'
import { fromBody, objectOf } from '../../services/docker/containers/run-body.ts'
import { runVolumes } from '../../services/docker/containers/run-volumes.ts'
import { isPreferredTarget, mountsByName } from '../../services/model/kept-volumes.ts'
import { setAsideFrom } from '../../services/model/set-aside.ts'
import {
  isSameSlot,
  isStandalone,
  isTerminal,
  observedState,
  taskName,
} from '../../services/model/task.ts'
import { ownerOf } from './owner.ts'
import { setAside } from './set-aside.ts'
import type { ReadTx, Tx } from './store/types.ts'

export interface LeftVolumes {
  readonly nodeId: string
  /** Engine volume names by mount target. */
  readonly volumes: Readonly<Record<string, string>>
}

/** @param task any task of the slot or container that had the volumes */
export function setAsideLeftVolumes(tx: Tx, task: Task, left: LeftVolumes, atMs: number): void {
  const service = tx.get('service', task.serviceId)
  const owner = ownerOf(tx, 'task', task)
  const named = fromBody(task.engine?.config, [], body => runVolumes(objectOf(body, 'HostConfig')))
  const reason = `left by a replaced ${isStandalone(task) ? 'container' : 'task'}`
  for (const [target, name] of Object.entries(left.volumes)) {
    if (mountsByName(service?.spec?.task, name) || named.some(each => each.name === name)) continue
    const from = originOf(task, target)
    setAside(tx, { id: name, name, nodeId: left.nodeId, from, owner, reason, atMs })
  }
}

/**
 * The last status of a replaced task shows whether its volumes have data. Until then, a node that
 * is cut off may write to volumes that it has reported as empty.
 */
export function settleLeftVolumes(tx: Tx, before: Task, task: Task, nowMs: number): void {
  const { names, areEmpty } = task.status?.anonymousVolumes ?? {}
  if (!names || !isTerminal(observedState(task))) return
  if (isTerminal(observedState(before)) && before.status?.anonymousVolumes) return
  for (const [target, name] of Object.entries(names)) {
    const [known] = tx.byName('volume', name)
    if (areEmpty && !isPreferredTarget(task.spec, target)) {
      if (known && !known.backup && setAsideFrom(known) === originOf(task, target))
        tx.delete('volume', known.id)
    } else if (isAbandoned(tx, task, name))
      setAsideLeftVolumes(tx, task, { nodeId: task.nodeId, volumes: { [target]: name } }, nowMs)
  }
}

/** Whether the task's slot or container now has other volumes. */
function isAbandoned(tx: ReadTx, task: Task, name: string): boolean {
  if (isStandalone(task)) {
    const { taskId = task.id } = tx.get('container', task.containerWorkloadId) ?? {}
    return taskId !== task.id
  }
  const slots = tx.get('service', task.serviceId)?.keptVolumes?.slots ?? []
  return (
    slots.some(slot => isSameSlot(slot, task)) &&
    !slots.some(({ volumes }) => Object.values(volumes).includes(name))
  )
}

function originOf(task: Task, target: string): string {
  return `${taskName(task)}:${target}`
}
