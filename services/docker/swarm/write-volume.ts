import type { VolumeSpec } from '../../../proto/index.ts'
import type { Filters } from '../filters.ts'
import { type Json, timestamp } from '../json.ts'

/** The label by which engines from API 1.42 on mark a volume that was created without a name. */
export const ANONYMOUS_LABEL = 'com.docker.volume.anonymous'

/** What the managers know of a volume. */
export interface KnownVolume {
  readonly name: string
  readonly spec: VolumeSpec | null
  readonly createdAtMs: number
  /** Those with its data. */
  readonly nodes: readonly { readonly id: string; readonly name: string; readonly isUp: boolean }[]
  /** Names of what mounts it. */
  readonly services: readonly string[]
  readonly containers: readonly string[]
}

/**
 * A volume that no engine shows, as engines show theirs: its data will lie where engines keep it by
 * default.
 */
export function volumeObject({ name, spec, createdAtMs, nodes }: KnownVolume): Json {
  const labels = spec?.annotations?.labels ?? {}
  const options = spec?.options ?? {}
  return {
    CreatedAt: timestamp(createdAtMs).replace(/\.\d+/, ''),
    Driver: spec?.driver || 'local',
    Labels: Object.keys(labels).length > 0 ? labels : null,
    Mountpoint: `/var/lib/docker/volumes/${name}/_data`,
    Name: name,
    Options: Object.keys(options).length > 0 ? options : null,
    Scope: 'local',
    ...(nodes[0] && { Status: { node: nodes[0].name } }),
  }
}

/** Whether `docker volume ls --filter` shows it. */
export function passes({ name, spec, containers }: KnownVolume, filters: Filters): boolean {
  return (
    filters.any('name', part => name.includes(part)) &&
    filters.exact('driver', spec?.driver || 'local') &&
    filters.labels('label', spec?.annotations?.labels ?? {}) &&
    (filters.truth('dangling') ?? containers.length === 0) === (containers.length === 0)
  )
}
