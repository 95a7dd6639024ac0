// Finds the data that a service loses sight of when its new image declares other volumes. As in
// Compose, an anonymous volume is passed on only if the new image or the spec has the same path.
// @see docs/design/volumes.md#anonymous-volumes
import { type Mount, MountType, type Task, type TaskSpec } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { versionOf } from '../docker/images/version.ts'
import { isSystemPath, isWithin, normalPath, pathsOverlap } from './host-path.ts'
import {
  droppedVolumeText,
  dropsAnonymousMount,
  hasExplicitMount,
  isScratchTarget,
  mountsByName,
} from './kept-volumes.ts'
import { byAge, isSameSlot } from '../task/task.ts'

export interface ImageVolumeChange {
  /** The mount that has the data. */
  readonly mount: Pick<Mount, 'type' | 'source' | 'target'>
  /** Whether the paths show that the new image does not use all of that data. */
  readonly isEvident: boolean
  readonly text: string
}

interface ImageUpdate {
  /** The task that ran the old image. It must have reported its anonymous volumes. */
  readonly earlier: Task
  readonly nodeName: string
  readonly spec: TaskSpec | null | undefined
  /** The paths at which the new image's containers have anonymous volumes. */
  readonly targets: readonly string[]
  /** The slot's volumes by target, including those that only earlier images have used. */
  readonly kept: Readonly<Record<string, string>>
}

export function imageVolumeChanges(update: ImageUpdate): readonly ImageVolumeChange[] {
  const { earlier, nodeName, spec, kept } = update
  const had = earlier.status?.anonymousVolumes?.names
  const [before, after] = [earlier.spec?.container, spec?.container]
  if (!had || !after) return []
  if (before?.image === after.image && equal(versionOf(before), versionOf(after))) return []
  const { image, mounts } = after
  const targets = update.targets.filter(at => !isScratchTarget(at) && !hasExplicitMount(spec, at))
  const isListed = (at: string): boolean => mounts.some(({ target }) => normalPath(target) === at)
  const left = Object.entries(had)
    .filter(([target]) => !targets.includes(target) && !isListed(target))
    .map(([target, source]) => ({
      mount: { type: MountType.VOLUME, source, target },
      isEvident: true,
      text: `image ${image} does not declare VOLUME ${target}, so the service starts without the data in anonymous volume ${source}, which is left behind on ${nodeName}; to mount it again, add "- ${target}" to the service's volumes`,
    }))
  const added = targets.filter(
    at => !(at in had) && !isListed(at) && !hasExplicitMount(earlier.spec, at),
  )
  const unchanged = mounts.filter(
    mount => isDataMount(mount) && hasExplicitMount(earlier.spec, normalPath(mount.target)),
  )
  // A volume that the slot has had before, as in a rollback, is no sign of a moved directory.
  const covered = added.flatMap(target =>
    bypassed(image, target, unchanged).filter(({ isEvident }) => isEvident || !(target in kept)),
  )
  return [...left, ...covered]
}

/** Describes the mounts whose place a new anonymous volume takes, or may take. */
function bypassed(image: string, added: string, mounts: readonly Mount[]): ImageVolumeChange[] {
  const changes = mounts.map(mount => {
    const { type, source } = mount
    const target = normalPath(mount.target)
    const data = `${type === MountType.VOLUME ? 'volume ' : ''}${source} at ${target}`
    const effect = isWithin(added, target)
      ? `hides that part of ${data}; to use the data there, mount it at ${added}`
      : `may be used instead of ${data}; if the program has moved its data directory, mount the data at ${added}`
    return {
      mount,
      isEvident: pathsOverlap(added, target),
      text: `image ${image} declares a new VOLUME ${added}, so an anonymous volume ${effect}`,
    }
  })
  return changes.some(({ isEvident }) => isEvident) ? changes.filter(it => it.isEvident) : changes
}

function isDataMount({ type, source, readOnly }: Mount): boolean {
  if (readOnly || source === '') return false
  return type === MountType.VOLUME || (type === MountType.BIND && !isSystemPath(normalPath(source)))
}

/** Compares the volumes that a task has reported with those of its predecessor on the node. */
export function reportedVolumeChanges(
  task: Task,
  others: readonly Task[],
  nodeName: string,
): readonly ImageVolumeChange[] {
  const names = task.status?.anonymousVolumes?.names
  const earlier = others
    .filter(other => other.serviceId === task.serviceId)
    .filter(other => isSameSlot(other, task) && other.status?.anonymousVolumes)
    .filter(other => other.nodeId === task.nodeId && byAge(other, task) < 0)
    .toSorted(byAge)
    .at(-1)
  if (!names || !earlier) return []
  const [targets, kept] = [Object.keys(names), task.storage?.inheritedVolumes ?? {}]
  const changes = imageVolumeChanges({ earlier, nodeName, spec: task.spec, targets, kept })
  const dropped = Object.entries(earlier.status?.anonymousVolumes?.names ?? {})
    .filter(([at]) => !(at in names) && dropsAnonymousMount(earlier.spec, task.spec, at))
    .filter(([, name]) => !mountsByName(task.spec, name))
    .filter(([, name]) => !changes.some(({ mount }) => mount.source === name))
    .map(([target, source]) => ({
      mount: { type: MountType.VOLUME, source, target },
      isEvident: true,
      text: droppedVolumeText(source, target, nodeName),
    }))
  return [...changes, ...dropped]
}
