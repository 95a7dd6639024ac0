// Sets aside the anonymous volumes that a replaced task or container, a job's task or a removed
// service leaves on its node.
// @see docs/design/volumes.md#anonymous-volumes
import { make } from '../../proto/codec.ts'
import { type Service, type Task, v1 } from '../../proto/index.ts'
import { containerVolumeNames } from '../../services/data/selections.ts'
import { namesText } from '../../services/format/counted.ts'
import { isPreferredTarget, mountsByName } from '../../services/data/kept-volumes.ts'
import { nameOf, nodeNameOf } from '../../services/kinds/object-names.ts'
import { setAsideFrom } from '../../services/data/set-aside.ts'
import {
  isSameSlot,
  isStandalone,
  isTerminal,
  observedState,
  taskName,
} from '../../services/task/task.ts'
import { ownerOf } from './owner.ts'
import { setAside } from './set-aside.ts'
import type { ReadTx, Tx } from './store/types.ts'

export interface LeftVolumes {
  readonly nodeId: string
  /** Engine volume names by mount target. */
  readonly volumes: Readonly<Record<string, string>>
}

/** @param task any task of the slot or container that had the volumes */
export function setAsideLeftVolumes(
  tx: Tx,
  task: Task,
  left: LeftVolumes,
  atMs: number,
  reason: string = `left by a replaced ${isStandalone(task) ? 'container' : 'task'}`,
): void {
  const service = tx.get('service', task.serviceId)
  const owner = ownerOf(tx, 'task', task)
  const named = task.engine ? containerVolumeNames(task.engine.config) : []
  for (const [target, name] of Object.entries(left.volumes)) {
    if (mountsByName(service?.spec?.task, name) || named.includes(name)) continue
    const from = originOf(task, target)
    setAside(tx, { id: name, name, nodeId: left.nodeId, from, owner, reason, atMs })
  }
}

/** Tells the node to keep the container's writable layer too, which no user has given up. */
export function withKeptFiles(task: Task): Task {
  return { ...task, storage: make(v1.TaskStorage, { ...task.storage, keepsVolumes: true }) }
}

/** Call this before deleting the service. */
export function setAsideServiceVolumes(tx: Tx, service: Service, nowMs: number): void {
  for (const { task, areEmpty, ...left } of volumesLeftBy(tx, service)) {
    const isLive = (each: Task): boolean =>
      isSameSlot(each, task) && !isTerminal(observedState(each))
    // A task may still save its data as it stops. If it does not, its last status unlists them.
    if (!areEmpty || tx.tasksOfService(service.id).some(isLive))
      setAsideLeftVolumes(tx, task, left, nowMs, 'left by a removed service')
  }
}

/** Returns a note about the data that removing the services sets aside, if there is any. */
export function setAsideNotes(tx: ReadTx, services: readonly Service[]): readonly string[] {
  const names = services
    .flatMap(service => volumesLeftBy(tx, service))
    .filter(({ areEmpty }) => !areEmpty)
    .flatMap(({ task, nodeId, volumes }) =>
      Object.keys(volumes).map(target => `${originOf(task, target)} on ${nodeNameOf(tx, nodeId)}`),
    )
  if (names.length === 0) return []
  return [
    `anonymous volumes that have data are set aside until you remove them (${namesText(names)}); to list them, run: skein volume ls --set-aside`,
  ]
}

/** Returns each slot's volumes, except those that a service mounts by name. */
function volumesLeftBy(
  tx: ReadTx,
  service: Service,
): readonly (LeftVolumes & { readonly task: Task; readonly areEmpty: boolean })[] {
  const slots = service.keptVolumes?.slots ?? []
  if (slots.length === 0) return []
  const services = tx.list('service')
  const names = { serviceId: service.id, serviceName: nameOf(service) }
  return slots.map(({ slot, nodeId, volumes, areEmpty }) => {
    const unused = Object.entries(volumes).filter(
      ([, name]) => !services.some(({ spec }) => mountsByName(spec?.task, name)),
    )
    const task = make(v1.Task, { ...names, slot, nodeId })
    return { task, nodeId, volumes: Object.fromEntries(unused), areEmpty: Boolean(areEmpty) }
  })
}

/**
 * The last status of a replaced task shows whether its volumes have data. Until then, a node that
 * is cut off may write to volumes that it has reported as empty.
 */
export function settleLeftVolumes(tx: Tx, before: Task, task: Task, nowMs: number): void {
  const { names, areEmpty, output } = task.status?.anonymousVolumes ?? {}
  if (output && task.keepsOutput && !before.status?.anonymousVolumes?.output) {
    const left = { nodeId: task.nodeId, volumes: output.names }
    setAsideLeftVolumes(tx, task, left, nowMs, 'left by a job')
  }
  if (isStandalone(task) && !before.status?.anonymousVolumes) unlistInheritedVolumes(tx, task)
  if (!names || !isTerminal(observedState(task))) return
  if (isTerminal(observedState(before)) && before.status?.anonymousVolumes) return
  for (const [target, name] of Object.entries(names)) {
    const [known] = tx.byName('volume', name)
    const left = { nodeId: task.nodeId, volumes: { [target]: name } }
    if (areEmpty && !isPreferredTarget(task.spec, target)) {
      if (known && !known.backup && setAsideFrom(known) === originOf(task, target))
        tx.delete('volume', known.id)
    } else if (isAbandoned(tx, task, name)) setAsideLeftVolumes(tx, task, left, nowMs)
  }
}

/** The volumes of a replaced container are set aside only until its replacement mounts them. */
function unlistInheritedVolumes(tx: Tx, { status, storage }: Task): void {
  for (const [target, name] of Object.entries(status?.anonymousVolumes?.names ?? {})) {
    const [known] = storage?.inheritedVolumes[target] === name ? tx.byName('volume', name) : []
    if (known && setAsideFrom(known) && !known.backup) tx.delete('volume', known.id)
  }
}

/** Whether the task's slot or container now has other volumes. */
function isAbandoned(tx: ReadTx, task: Task, name: string): boolean {
  if (isStandalone(task)) {
    const { taskId = task.id } = tx.get('container', task.containerWorkloadId) ?? {}
    const mounted = tx.get('task', taskId)?.status?.anonymousVolumes?.names ?? {}
    return taskId !== task.id && !Object.values(mounted).includes(name)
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
