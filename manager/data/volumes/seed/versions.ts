// Numbers the changes that deploys and rollbacks make to a volume's files. A stack revision stores
// the numbers, and the volume's node keeps the files that each change replaced.
import { make } from '../../../../proto/codec.ts'
import { type ServiceSpec, type Volume, v1 } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { serviceVolumes } from '../../../../services/data/selections.ts'
import { volumeOfMount } from '../../../../services/data/bound-volume.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isReverting } from '../../../../services/project/seed.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { withDirectoryVolumes } from '../directories/mounts.ts'

/** Returns the stack's own volumes that the services mount and whose files deploys have changed. */
export function versionedVolumes(
  tx: ReadTx,
  stack: string,
  specs: readonly ServiceSpec[],
): readonly Volume[] {
  return [...new Set(specs.flatMap(serviceVolumes))]
    .flatMap(name => tx.byName('volume', name))
    .filter(volume => volume.seed && stackOf(volume) === stack)
}

/**
 * Starts a new version.
 * @param mountedFiles the changed subpaths whose services the deploy must restart
 * @throws StatusError FailedPrecondition during a rollback
 */
export function beginChange(
  tx: Tx,
  volume: Volume,
  mountedFiles: readonly string[] = [],
): { readonly version: number } {
  if (isReverting(volume.seed))
    throw new StatusError(
      'FailedPrecondition',
      `volume ${nameOf(volume)} is being rolled back; deploy again`,
    )
  const version = nextVersion(tx, volume)
  const versions = new Map(Object.entries(volume.seed?.fileVersions ?? {}))
  for (const file of mountedFiles) versions.set(file, version)
  const mounted = mountedSubpaths(tx, volume)
  const fileVersions = Object.fromEntries([...versions].filter(([file]) => mounted.has(file)))
  tx.update('volume', { ...volume, seed: make(v1.SeedHistory, { version, fileVersions }) })
  return { version }
}

/** Starts a new version that restores the files of an earlier one. */
export function beginRevert(tx: Tx, volume: Volume, revertTo: number): void {
  const version = nextVersion(tx, volume)
  const fileVersions = Object.fromEntries(
    Object.entries(volume.seed?.fileVersions ?? {}).map(([file, changed]) => [
      file,
      changed > revertTo ? version : changed,
    ]),
  )
  const seed = make(v1.SeedHistory, { version, revertTo, fileVersions })
  tx.update('volume', { ...volume, seed })
}

/** Returns the oldest version that a rollback can restore, or 0 if all changes must be kept. */
export function oldestVersion(tx: ReadTx, volume: Volume): number {
  const versions = retainedVersions(tx, volume)
  return versions.length === 0 ? 0 : Math.min(...versions, volume.seed?.revertTo ?? Infinity)
}

/** Revisions may have higher versions, of a removed volume that had the same name. */
function nextVersion(tx: ReadTx, volume: Volume): number {
  return Math.max(volume.seed?.version ?? 0, ...retainedVersions(tx, volume)) + 1
}

function retainedVersions(tx: ReadTx, volume: Volume): readonly number[] {
  const name = nameOf(volume)
  return tx.list('revision').flatMap(({ stack }) => {
    if (!stack || stack.name !== stackOf(volume)) return []
    // Revisions do not store which bind mounts refer to a volume.
    const specs = stack.services.map(spec => withDirectoryVolumes(tx, spec))
    return stack.seedVersions[name] ?? (specs.flatMap(serviceVolumes).includes(name) ? 0 : [])
  })
}

function mountedSubpaths(tx: ReadTx, volume: Volume): ReadonlySet<string> {
  const mounts = tx.list('service').flatMap(({ spec }) => spec?.task?.container?.mounts ?? [])
  const uses = mounts.flatMap(mount => volumeOfMount(mount) ?? [])
  return new Set(uses.filter(({ name }) => name === nameOf(volume)).map(({ subpath }) => subpath))
}

function stackOf({ spec }: Volume): string | undefined {
  return spec?.annotations?.labels[STACK_LABEL]
}
