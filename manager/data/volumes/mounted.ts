import {
  type Mount,
  type Node,
  type ServiceSpec,
  type Task,
  type TaskSpec,
  v1,
  VolumeLocality,
} from '../../../proto/index.ts'
import { make } from '../../../proto/codec.ts'
import { memoized } from '../../../runtime/collections.ts'
import { fromBody, objectOf } from '../../../services/docker/containers/run-body.ts'
import {
  declaresAnonymousVolume,
  type RunVolume,
  runTargets,
  runVolumes,
  writableSources,
} from '../../../services/docker/containers/run-volumes.ts'
import { volumeOfMount } from '../../../services/model/bound-volume.ts'
import { taskName, dataSlotName } from '../../../services/model/task.ts'
import { isRemote } from '../../../services/model/volume-driver.ts'
import { expandTask } from '../../../services/template/expand.ts'
import { anonymousVolumeNames } from '../../../services/model/kept-volumes.ts'

/** A named volume that a task mounts and whose data is stored on a node. */
export interface MountedVolume extends RunVolume {
  /** The owner of the volume copy: `<service>.<slot>`, or the name of a standalone container. */
  readonly owner: string
  /** Whether the task waits even for a lost node, instead of starting without the data. */
  readonly isRequired: boolean
}

/** Placeholder node for expanding templates before the task is assigned. */
const NO_NODE: Node = make(v1.Node, {})
const NONE: readonly MountedVolume[] = []

/**
 * Returns the volumes whose data determines where the task runs. A source template that contains
 * the node or the task ID expands to a different volume each time, so it does not tie the task to a
 * node.
 */
export function mountedVolumes(task: Task): readonly MountedVolume[] {
  // The task is being prepared on the destination of a volume move, and the data is still on the
  // source node.
  if (task.awaitsMove !== '') return NONE
  if (task.engine !== null) return volumesOfContainer(task)
  const mounts = task.spec?.container?.mounts
  if (mounts === undefined || !mounts.some(isNodeVolume)) return NONE
  return expandedMounts(task).flatMap((mount, at) => {
    const source = mounts[at]?.source ?? ''
    if (!isNodeVolume(mount) || source.includes('.Node') || source.includes('.Task.ID')) return []
    return [
      {
        name: volumeOfMount(mount)?.name ?? '',
        owner: dataSlotName(task),
        isRequired: mount.volumeLocality === VolumeLocality.REQUIRED,
        driver: mount.volumeDriver,
        options: mount.volumeOptions,
        labels: mount.volumeLabels,
      },
    ]
  })
}

/** Returns the names of mountedVolumes(), and of the anonymous volumes that the slot keeps. */
export function dataVolumeNames(task: Task): readonly string[] {
  if (task.awaitsMove !== '') return []
  return [...mountedVolumes(task).map(({ name }) => name), ...anonymousVolumeNames(task)]
}

/** Returns the volumes of a standalone container whose data is stored on its node. */
export function volumesOfContainer(task: Task): readonly MountedVolume[] {
  return containerVolumes(task.engine?.config)
    .filter(({ driver, options }) => !isRemote(driver, options))
    .map(volume => ({ ...volume, owner: taskName(task), isRequired: true }))
}

/**
 * Parses a standalone container's volumes from its engine create request, which is the only place
 * that lists them.
 */
export function containerVolumes(config: Uint8Array | undefined): readonly RunVolume[] {
  return fromBody(config, [], body => runVolumes(objectOf(body, 'HostConfig')))
}

/** Whether the task mounts the volume for writing. */
export function mayWriteTo(task: Task, volume: string): boolean {
  if (task.engine === null)
    return expandedMounts(task).some(
      mount => volumeOfMount(mount)?.name === volume && !mount.readOnly,
    )
  return fromBody(task.engine.config, false, body =>
    writableSources(objectOf(body, 'HostConfig')).includes(volume),
  )
}

/** Whether a container's create request declares an anonymous volume. */
export function hasAnonymousVolumes(config: Uint8Array | undefined): boolean {
  return fromBody(config, false, declaresAnonymousVolume)
}

/** Returns a standalone container's mount targets, sorted. */
export function mountTargets(config: Uint8Array): readonly string[] {
  return fromBody(config, [], runTargets)
}

/**
 * Returns the names of the volumes that all tasks of a spec share, which are those whose mount
 * source contains no template.
 */
export function literalVolumes(mounts: readonly Mount[]): readonly string[] {
  return mounts
    .filter(mount => isNodeVolume(mount) && !mount.source.includes('{{'))
    .flatMap(mount => volumeOfMount(mount)?.name ?? [])
}

/** Like literalVolumes(), for all mounts of a service. */
export function serviceVolumes(spec: ServiceSpec | null): readonly string[] {
  return literalVolumes(spec?.task?.container?.mounts ?? [])
}

/** Returns the `shared` setting with which a task mounts a volume. */
export function declaredSharing(
  task: TaskSpec | null | undefined,
  name: string,
): boolean | undefined {
  return task?.container?.mounts.find(
    mount => mount.volumeShared !== undefined && volumeOfMount(mount)?.name === name,
  )?.volumeShared
}

function isNodeVolume(mount: Mount): boolean {
  return volumeOfMount(mount) !== undefined && !isRemote(mount.volumeDriver, mount.volumeOptions)
}

/** The scheduler's filters read the mounts of the same tasks in every pass. */
const expandMounts = memoized((task: Task): readonly Mount[] => mountsOn(task, NO_NODE))

/** Returns the task's mounts with templates expanded for the node. */
export function mountsOn(task: Task, node: Node): readonly Mount[] {
  try {
    return expandTask(task, node).container?.mounts ?? []
  } catch {
    // Return no mounts, because the agent will reject the task with the template error.
    return []
  }
}

/** Returns the task's mounts with templates expanded. Node fields expand to empty strings. */
export function expandedMounts(task: Task): readonly Mount[] {
  if (!task.spec?.container?.mounts.length) return []
  return expandMounts(task)
}
