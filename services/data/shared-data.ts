// Data that two versions of a service may use at once.
// @see docs/design/delivery.md#two-versions-on-one-volume
import type { ServiceSpec, TaskSpec, UpdateConfig } from '../../proto/index.ts'
import { writtenClaims } from '../task/shutdown.ts'

/** Whether the task has writable mounts, and all of them have `shared: true`. */
export function sharesAllMounts(task: TaskSpec | null | undefined): boolean {
  const claims = writtenClaims(task)
  return claims.length > 0 && claims.every(({ mount }) => mount.volumeShared)
}

/** Whether the managers have accepted the spec's declaration. See UpdateConfig.shares_data. */
export function sharesData(spec: ServiceSpec | null | undefined): boolean {
  return spec?.update?.sharesData === true
}

/** What the managers have decided about a spec's declaration. */
export type DataSharing = Pick<UpdateConfig, 'sharesData' | 'sharesDatabase'>

export function withSharing(spec: ServiceSpec, sharing: DataSharing): ServiceSpec {
  if (!spec.update) return spec
  const { sharesData: data, sharesDatabase: database, ...update } = spec.update
  if (data === sharing.sharesData && database === sharing.sharesDatabase) return spec
  const decided = {
    ...(sharing.sharesData !== undefined && { sharesData: sharing.sharesData }),
    ...(sharing.sharesDatabase && { sharesDatabase: true }),
  }
  return { ...spec, update: { ...update, ...decided } }
}

/**
 * Returns the sources that a task of any revision writes to, without those that its service shares
 * between versions. The service's spec decides, so the update that adds the declaration overlaps.
 */
export function unsharedVolumes(
  spec: ServiceSpec | null | undefined,
  task: TaskSpec | null,
): readonly string[] {
  const shared = sharesData(spec) ? writtenClaims(spec?.task) : []
  return writtenClaims(task)
    .filter(
      own =>
        !shared.some(it => it.declaredSource === own.declaredSource && it.subpath === own.subpath),
    )
    .map(({ declaredSource }) => declaredSource)
}
