// Finds the host access that a spec gets from its fields and from the volumes that it mounts.
import type { Service, ServiceSpec, TaskSpec, VolumeSpec } from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import type { SpecReference } from '../../services/permissions/field.ts'
import { SERVICE_SPEC, TASK_SPEC, VOLUME_SPEC } from '../../services/permissions/specs.ts'
import { specName } from '../../services/kinds/object-names.ts'
import { matches } from '../../services/permissions/permissions.ts'
import { isTerminal, observedState } from '../../services/task/task.ts'
import { isRemote } from '../../services/data/volume-driver.ts'
import { ownerOf } from './owner.ts'
import type { ReadTx } from './store/types.ts'

export type VolumeReference = Extract<SpecReference, { kind: 'volume' }>

/** A volume that either exists already or is so far only declared in a service's mounts. */
interface KnownVolume {
  readonly owner: string
  readonly spec: VolumeSpec | null
}

/** Whether a task that the service runs, or may fall back to, has host access. */
export function runsWithHostAccess(tx: ReadTx, { id, spec, workingSpec }: Service): boolean {
  const live = tx.tasksOfService(id).filter(task => !isTerminal(observedState(task)))
  const specs = new Set([spec?.task, workingSpec?.task, ...live.map(task => task.spec)])
  return [...specs].some(task => task && hasHostAccess(tx, task))
}

export function hasHostAccess(tx: ReadTx, task: TaskSpec): boolean {
  const volumes = hostVolumes(tx, TASK_SPEC.references?.(task) ?? [])
  return volumes.length > 0 || !!TASK_SPEC.hostAccess?.(task).length
}

/**
 * Lists the referenced volumes that already exist and whose options point to a location on the
 * host.
 */
export function hostVolumes(tx: ReadTx, references: readonly SpecReference[]): readonly string[] {
  return references.flatMap(reference => {
    if (reference.kind !== 'volume') return []
    const showsHost = ({ spec }: KnownVolume): boolean =>
      !!spec && !isRemote(spec.driver, spec.options) && !!VOLUME_SPEC.hostAccess?.(spec).length
    return volumesNamed(tx, reference.name).some(showsHost) ? `host volume ${reference.name}` : []
  })
}

/**
 * Returns the volumes that a mount source can refer to. Volumes of global services are never
 * stored, so service specs are searched too.
 */
export function volumesNamed(tx: ReadTx, source: string): readonly KnownVolume[] {
  const isTemplate = source.endsWith('*')
  const recorded = isTemplate ? tx.list('volume') : tx.byName('volume', source)
  const known = recorded
    .filter(({ spec }) => matches(source, specName(spec)))
    .map(volume => ({ owner: ownerOf(tx, 'volume', volume), spec: volume.spec }))
  if (!isTemplate && known.length > 0) return known
  const mounted = tx.list('service').flatMap(service =>
    volumesOf(service.spec)
      .filter(({ name }) => matches(source, name) || (name !== '*' && matches(name, source)))
      .map(({ spec }) => ({ owner: ownerOf(tx, 'service', service), spec })),
  )
  return [...known, ...mounted]
}

/**
 * Caches the volumes that each spec mounts, because a deployment scans every service for each new
 * volume. Caching is safe because specs are immutable.
 */
const mountedBySpec = memoized((spec: ServiceSpec): readonly VolumeReference[] =>
  (SERVICE_SPEC.references?.(spec) ?? []).filter(each => each.kind === 'volume'),
)

function volumesOf(spec: ServiceSpec | null): readonly VolumeReference[] {
  return spec ? mountedBySpec(spec) : []
}
