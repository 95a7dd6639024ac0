// Finds the data that a copy's services start on, and where each piece comes from.
import { posix } from 'node:path'
import { make } from '../../../../proto/codec.ts'
import {
  type Mount,
  MountType,
  type ServiceSpec,
  v1,
  type VolumeSpec,
} from '../../../../proto/index.ts'
import { PATH_LABEL } from '../../../../services/data/bound-volume.ts'
import { claimsOfSpec } from '../../../../services/data/claims.ts'
import { isWithin, normalPath } from '../../../../services/data/host-path.ts'
import { claimsOf } from '../../../../services/data/task-claims.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { FILE_LABEL, projectMounts } from '../../../../services/project/project-path.ts'
import { type CopyNames, nameInCopy } from '../../../../services/seal/names.ts'
import { isTemplate } from '../../../../services/template/parser.ts'
import { directoriesOf } from '../../../data/volumes/directories/mounts.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { pathVolumeName, recordedLocations } from '../paths/known-locations.ts'

/** One piece of the source's data, and where the copy expects it. */
export type ClonedData = ClonedVolume | ClonedAnonymousVolumes

/** A named volume or a relative path. In the copy, both are engine volumes. */
export interface ClonedVolume {
  readonly kind: 'volume'
  /** What users call it, like CheckpointData.name. */
  readonly name: string
  /** The source's volume, like CheckpointData.volume. It has no record if it was never used. */
  readonly volume: string
  /** The copy's volume. Later deploys find a relative path's data by these labels. */
  readonly spec: VolumeSpec
  /** If false, a checkpoint covers the volume only on request (see StackDataOptions.volumes). */
  readonly isWritten: boolean
}

/** The anonymous volumes that a service keeps, if any. They keep their slots and targets. */
export interface ClonedAnonymousVolumes {
  readonly kind: 'anonymous'
  /** The source's service, like CheckpointData.service. */
  readonly service: string
  readonly copyService: string
}

interface MountedPath {
  readonly name: string
  readonly volume: string
  readonly fileName: string
  readonly below: string
}

/**
 * Replaces the bind mounts of a stack's relative paths with mounts of their volumes, as if it had
 * been deployed from another machine. A path whose files have no volume stays a bind mount.
 */
export function withPathVolumes(tx: ReadTx, stack: string, spec: ServiceSpec): ServiceSpec {
  const container = spec.task?.container
  if (!spec.task || !container) return spec
  const mounts = container.mounts.map((mount): Mount => {
    const path = mount.type === MountType.BIND && mountedPath(tx, stack, normalPath(mount.source))
    if (!path) return mount
    const name = path.below === '' ? path.name : `${path.name}/${path.below}`
    const [inVolume = {}] = projectMounts({ stack, name, mount }, [make(v1.PathLocation, path)])
    return make(v1.Mount, inVolume)
  })
  return { ...spec, task: { ...spec.task, container: { ...container, mounts } } }
}

function mountedPath(tx: ReadTx, stack: string, source: string): MountedPath | undefined {
  for (const volume of directoriesOf(tx, stack)) {
    const { [PATH_LABEL]: name, [FILE_LABEL]: fileName = '' } =
      volume.spec?.annotations?.labels ?? {}
    const { path = '', backupOnly } = volume.directory ?? {}
    if (name !== undefined && !backupOnly && isWithin(source, path))
      return { name, volume: nameOf(volume), fileName, below: posix.relative(path, source) }
  }
  const { MISSING, EMPTY } = v1.PathCopy.State
  const { name } =
    recordedLocations(tx, stack).find(
      ({ location, copy }) => location.path === source && [MISSING, EMPTY].includes(copy.state),
    )?.location ?? {}
  return name ? { name, volume: pathVolumeName(stack, name), fileName: '', below: '' } : undefined
}

/** @param pairs each service's spec in the source, after withPathVolumes(), and in the copy */
export function clonedData(
  tx: ReadTx,
  names: CopyNames,
  pairs: readonly (readonly [original: ServiceSpec, copied: ServiceSpec])[],
): readonly ClonedData[] {
  const volumes = new Map<string, ClonedVolume>()
  for (const [original, copied] of pairs) {
    const claims = claimsOfSpec(copied.task)
    for (const { kind, mount, writes } of claimsOfSpec(original.task)) {
      const own = claims.find(each => each.mount.target === mount.target)?.mount
      // A volume with options is a tmpfs, because all others have been rejected.
      if (kind !== 'named' || !own || Object.keys(own.volumeOptions).length > 0) continue
      for (const volume of volumeNames(tx, specName(original), mount)) {
        const annotations = { name: nameInCopy(names, volume), labels: own.volumeLabels }
        volumes.set(volume, {
          kind: 'volume',
          name: mount.volumeLabels[PATH_LABEL] ?? volume,
          volume,
          spec: { annotations, driver: own.volumeDriver, options: {} },
          isWritten: writes || volumes.get(volume)?.isWritten === true,
        })
      }
    }
  }
  const anonymous = pairs.map(
    ([original, copied]): ClonedAnonymousVolumes => ({
      kind: 'anonymous',
      service: specName(original),
      copyService: specName(copied),
    }),
  )
  return [...volumes.values(), ...anonymous]
}

/** Only the tasks show the names that a template gives. */
function volumeNames(tx: ReadTx, service: string, { source }: Mount): readonly string[] {
  if (!isTemplate(source)) return [source]
  return tx
    .byName('service', service)
    .flatMap(({ id }) => tx.tasksOfService(id))
    .flatMap(task => claimsOf(task, tx.get('node', task.nodeId)))
    .flatMap(claim => (claim.declaredSource === source && claim.isFixed ? claim.name : []))
}
