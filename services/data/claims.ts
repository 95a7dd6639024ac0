// Resolves mounts to the data that they refer to. The console loads this file, so whatever needs
// the template engine or a codec is in task-claims.ts.
// @see docs/design/volumes.md#claims
import { type Mount, MountType, type TaskSpec, VolumeLocality } from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import { volumeOfMount } from './bound-volume.ts'
import { isShareableMount, normalPath } from './host-path.ts'
import { isRemote } from './volume-driver.ts'

/** One use of a volume or host path by a task. */
export interface DataClaim {
  /**
   * A `directory` is a bind mount of a project's path that also has a volume record, and a `path`
   * is any other bind mount.
   */
  readonly kind: 'named' | 'anonymous' | 'directory' | 'path'
  /** The volume's name. Empty for a `path`, and for an anonymous volume that does not exist yet. */
  readonly name: string
  /** The part of the volume that is mounted, or '' for all of it. */
  readonly subpath: string
  /** The normalized source of a bind mount, or ''. */
  readonly path: string
  /** The mount, with templates expanded as far as their values are known. */
  readonly mount: Mount
  /** The mount's source as written in the spec. */
  readonly declaredSource: string
  readonly writes: boolean
  /** Whether the task waits even for a lost node, instead of starting without the data. */
  readonly isRequired: boolean
  /** Whether the mount declares storage that every node can reach. */
  readonly isRemote: boolean
  /** Whether the source is known, and is the same for the slot's next task. */
  readonly isFixed: boolean
  /** Whether any field of `mount` still has a template. */
  readonly hasTemplate: boolean
}

export const NO_CLAIMS: readonly DataClaim[] = []

/** Returns the claims that a spec declares. A source with a template is not fixed. */
export function claimsOfSpec(spec: TaskSpec | null | undefined): readonly DataClaim[] {
  const mounts = spec?.container?.mounts
  return mounts?.length ? claimsOfMounts(mounts) : NO_CLAIMS
}

/** Like claimsOfSpec(). The result is cached, so tasks that share a spec also share its claims. */
export const claimsOfMounts: (mounts: readonly Mount[]) => readonly DataClaim[] = memoized(mounts =>
  mounts.flatMap(mount => claimOf(mount) ?? []),
)

/** Returns undefined for a mount that stores nothing: a tmpfs, an image or the project's files. */
export function claimOf(mount: Mount): DataClaim | undefined {
  const { type, source, target, volumeLabels, volumeOptions } = mount
  if (type !== MountType.BIND && type !== MountType.VOLUME) return undefined
  const { name = '', subpath = mount.volumeSubpath } = volumeOfMount(mount) ?? {}
  const isBind = type === MountType.BIND
  return {
    kind: isBind ? (name ? 'directory' : 'path') : name ? 'named' : 'anonymous',
    name,
    subpath,
    path: isBind ? normalPath(source) : '',
    mount,
    declaredSource: source,
    writes: !mount.readOnly,
    isRequired: mount.volumeLocality === VolumeLocality.REQUIRED,
    isRemote: isRemote(mount.volumeDriver, volumeOptions),
    isFixed: !isTemplate(source),
    hasTemplate: [
      source,
      target,
      ...Object.values(volumeLabels),
      ...Object.values(volumeOptions),
    ].some(isTemplate),
  }
}

/** The template parser has the same test, but the console must not load it. */
const isTemplate = (text: string): boolean => text.includes('{{')

/** Whether the claim is for a volume that the spec refers to: a named volume or a directory. */
export function isDeclaredVolume({ kind }: DataClaim): boolean {
  return kind === 'named' || kind === 'directory'
}

/** Like isDeclaredVolume(), if the volume's data is stored on a node. */
export function isLocalVolume(claim: DataClaim): boolean {
  return isDeclaredVolume(claim) && !claim.isRemote
}

/**
 * Whether the task writes to a named volume or a host path. A shareable mount, such as the Docker
 * socket, does not count, because a task stores nothing in it.
 */
export function isWrittenSource({ kind, writes, mount }: DataClaim): boolean {
  return writes && kind !== 'anonymous' && !isShareableMount(mount)
}

/** Whether the claim's source is a template that uses the field. */
export function variesWith(
  { declaredSource }: DataClaim,
  field: '.Node' | '.Task.ID' | '.Task.Name' | '.Task.Slot',
): boolean {
  return isTemplate(declaredSource) && declaredSource.includes(field)
}
