import type { VolumeSpec } from '../../../proto/index.ts'
import type { DockerFilters } from '../filters.ts'
import { type Json, timestamp } from '../json.ts'

/** The label that Docker Engine sets on anonymous volumes since API 1.42. */
export const ANONYMOUS_LABEL = 'com.docker.volume.anonymous'

/** The information that the managers have about a volume. */
export interface VolumeListEntry {
  readonly name: string
  readonly spec: VolumeSpec | null
  readonly createdAtMs: number
  /** The host path that has the data, if it is not in an engine volume. */
  readonly path?: string | undefined
  /** The set-aside container that has the data, if it is not in an engine volume. */
  readonly containerId?: string | undefined
  /** The nodes that hold the volume's data. */
  readonly nodes: readonly { readonly id: string; readonly name: string; readonly isUp: boolean }[]
  /** Names of the services and containers that mount the volume. */
  readonly services: readonly string[]
  readonly containers: readonly string[]
}

/**
 * Builds Docker's JSON for a volume that no engine reports. `Mountpoint` is the default location at
 * which an engine will store the volume's data.
 */
export function volumeObject({ name, spec, createdAtMs, nodes, path }: VolumeListEntry): Json {
  const labels = spec?.annotations?.labels ?? {}
  const options = spec?.options ?? {}
  return {
    CreatedAt: timestamp(createdAtMs).replace(/\.\d+/, ''),
    Driver: spec?.driver || 'local',
    Labels: Object.keys(labels).length > 0 ? labels : null,
    Mountpoint: path ?? `/var/lib/docker/volumes/${name}/_data`,
    Name: name,
    Options: Object.keys(options).length > 0 ? options : null,
    Scope: 'local',
    ...(nodes[0] && { Status: { node: nodes[0].name } }),
  }
}

/** Whether the volume matches the filters of `docker volume ls --filter`. */
export function matchesVolumeFilters(
  { name, spec, containers }: VolumeListEntry,
  filters: DockerFilters,
): boolean {
  return (
    filters.part('name', name) &&
    filters.exact('driver', spec?.driver || 'local') &&
    filters.labels('label', spec?.annotations?.labels ?? {}) &&
    (filters.booleanValue('dangling') ?? containers.length === 0) === (containers.length === 0)
  )
}
