import { type Mount, MountType, type Service, type Task } from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { PATH_LABEL } from '../../../../services/data/bound-volume.ts'
import { deployedFiles } from '../../../../services/project/carried-files.ts'
import { reportedVolumeChanges } from '../../../../services/data/image-volumes.ts'
import {
  coversAnonymousVolume,
  hasExplicitMount,
  mountsByName,
  unusedVolumesOf,
} from '../../../../services/data/kept-volumes.ts'
import { nameOf, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import type { EventContext } from './causes.ts'
import { taskName } from '../../../../services/task/task.ts'
import { type EventSink, subjectOf } from './sink.ts'
import { isSystemPath, normalPath } from '../../../../services/data/host-path.ts'
import { isScratchMount } from '../../../../services/data/scratch-mount.ts'

/** Describes each anonymous volume that a slot has had to replace with a new one. */
export function lostVolumes(
  before: Service,
  after: Service,
  facts: EventContext,
): readonly string[] {
  if (!before.keptVolumes || before.keptVolumes === after.keptVolumes) return []
  const current = new Map(after.keptVolumes?.slots.map(each => [each.slot || each.nodeId, each]))
  return before.keptVolumes.slots.flatMap(({ slot, nodeId, volumes, predatesRenewal }) => {
    const now = current.get(slot || nodeId)
    if (!now || (predatesRenewal && !now.predatesRenewal)) return []
    const fate = now.nodeId === nodeId ? 'is no longer available on' : 'was left on'
    return Object.entries(volumes)
      .filter(([at, name]) => now.volumes[at] !== name && !hasExplicitMount(after.spec?.task, at))
      .map(
        ([target, name]) =>
          `${nameOf(after)}.${slot || nodeId} started on ${nodeNameOf(facts, now.nodeId)} without the data in ${target}: anonymous volume ${name} ${fate} ${nodeNameOf(facts, nodeId)}`,
      )
      .toSorted()
  })
}

/** Describes the volumes and host paths that a service wrote to, and no longer mounts. */
export function unmountedData(
  before: Service,
  after: Service,
  facts: EventContext,
): readonly string[] {
  return [...unmountedSources(before, after, facts), ...new Set(coveredVolumes(before, after))]
}

function unmountedText(what: string, target: string): string {
  return `${what} is no longer mounted at ${target}, so the service continues without the data that is there`
}

function coveredVolumes(before: Service, after: Service): readonly string[] {
  const spec = after.spec?.task
  return (before.keptVolumes?.slots ?? [])
    .flatMap(({ volumes }) => Object.entries(volumes))
    .filter(
      ([at, name]) =>
        coversAnonymousVolume(before.spec?.task, spec, at) && !mountsByName(spec, name),
    )
    .map(([target, name]) => unmountedText(`anonymous volume ${name}`, target))
    .toSorted()
}

function unmountedSources(before: Service, after: Service, facts: EventContext): readonly string[] {
  const stack = before.spec?.annotations?.labels[STACK_LABEL]
  const kept = after.spec?.task?.container?.mounts.map(({ source }) => normalPath(source)) ?? []
  return (before.spec?.task?.container?.mounts ?? []).flatMap(mount => {
    const { source, target } = mount
    if (mount.readOnly || source === '' || kept.includes(normalPath(source))) return []
    if (becomesProjectFile(mount, after)) return []
    const isVolume = mount.type === MountType.VOLUME
    if (!isVolume && (isSystemPath(source) || isScratchMount(facts, stack, mount))) return []
    return unmountedText(`${isVolume ? 'volume' : 'path'} ${source}`, target)
  })
}

/** With `:ro`, a file of the project is sent with the spec, so its mount becomes a copy. */
function becomesProjectFile(mount: Mount, after: Service): boolean {
  const isInProjectPath =
    mount.bindVolume.includes('/') ||
    (mount.volumeSubpath !== '' && PATH_LABEL in mount.volumeLabels)
  const files = isInProjectPath ? deployedFiles(after.spec, mount.target) : undefined
  return files?.configs.every(({ file }) => file?.name === mount.target) ?? false
}

export function emitUnusedVolumes(
  before: Task | undefined,
  task: Task,
  facts: EventContext,
  to: EventSink,
): void {
  if (!task.status?.anonymousVolumes || before?.status?.anonymousVolumes) return
  const { serviceId, serviceName } = task
  const subject = { ...subjectOf('service', serviceId, serviceName), serviceId, serviceName }
  const others = task.slot
    ? facts.tasksOfSlot(serviceId, task.slot)
    : facts.tasksOnNode(task.nodeId)
  const changes = reportedVolumeChanges(task, others, nodeNameOf(facts, task.nodeId))
  const details = [
    ...unusedVolumes(task, facts),
    ...changes.flatMap(it => (it.isEvident ? it.text : [])),
  ]
  for (const detail of details) to.tell(subject, 'volume-lost', { detail })
}

/** Describes the volumes that a task first wrote to after its slot had adopted others. */
function unusedVolumes(task: Task, facts: EventContext): readonly string[] {
  return unusedVolumesOf(facts.get('service', task.serviceId), task)
    .map(
      ([target, name]) =>
        `two tasks of ${taskName(task)} stored files in ${target}: anonymous volume ${name} was left on ${nodeNameOf(facts, task.nodeId)}`,
    )
    .toSorted()
}
