// Ties the files that deploys copy into volumes to the stack's revisions.
import { make } from '../../../../proto/codec.ts'
import {
  type Service,
  type ServiceSpec,
  StackChange,
  type StackStep,
  type Volume,
  v1,
} from '../../../../proto/index.ts'
import { volumeOfMount, PATH_LABEL } from '../../../../services/data/bound-volume.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { isReverting } from '../../../../services/project/seed.ts'
import { beginRevert, versionedVolumes } from '../../../data/volumes/seed/versions.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { newestRevisionOf } from '../../../revisions/stacks.ts'

export interface SeededFileChanges {
  /** A step for each path that a rollback restores. The client reports the files that it copies. */
  readonly steps: readonly StackStep[]
  /** The names of the services whose files differ from those of the newest revision. */
  readonly services: readonly string[]
}

/** Finds the services whose files have changed. For a rollback, also requests the old files. */
export function deploySeededFiles(
  tx: Tx,
  { name, seedVersions }: DeclaredStack,
  specs: readonly ServiceSpec[],
): SeededFileChanges {
  const volumes = versionedVolumes(tx, name, specs)
  if (volumes.length === 0) return { steps: [], services: [] }
  const steps: StackStep[] = []
  for (const volume of volumes) {
    const { seed, copies } = volume
    const wanted = seedVersions?.[nameOf(volume)] ?? 0
    if (seedVersions && wanted !== seed?.version && copies.length > 0) {
      beginRevert(tx, volume, wanted)
      steps.push(revertStep(volume))
    } else if (seed?.problem && !isReverting(seed))
      // The result of an earlier rollback does not apply to this deploy.
      tx.update('volume', { ...volume, seed: { ...seed, problem: '', failed: false } })
  }
  const newest = newestRevisionOf(tx, name)?.stack
  const isChanged = (volume: Volume): boolean =>
    volume.seed?.version !== newest?.seedVersions[nameOf(volume)]
  const changed = specs.filter(spec => versionedVolumes(tx, name, [spec]).some(isChanged))
  return { steps, services: changed.map(specName) }
}

/**
 * Returns the targets of the service's mounts whose files have changed since the newest revision,
 * or since the revision that a rollback restores. Programs typically read such files only when they
 * start, so the tasks must be replaced. This applies to the individually mounted files that commits
 * change, and to edits in the directory that a move left behind.
 */
export function changedFileTargets(
  tx: ReadTx,
  { name, commit, seedVersions, pendingMounts }: DeclaredStack,
  { spec }: Service,
): readonly string[] {
  if (!spec) return []
  const mounts = spec.task?.container?.mounts ?? []
  if (!commit && !seedVersions && !mounts.some(({ bindVolume }) => bindVolume)) return []
  const pending = mounts.filter(({ bindVolume }) => pendingMounts?.has(bindVolume))
  const changed = versionedVolumes(tx, name, [spec]).flatMap(volume => {
    if (!commit && !seedVersions && !volume.directory) return []
    const since =
      (seedVersions ?? newestRevisionOf(tx, name)?.stack?.seedVersions)?.[nameOf(volume)] ?? 0
    return mounts.flatMap(mount => {
      const use = volumeOfMount(mount)
      if (use?.name !== nameOf(volume)) return []
      return (volume.seed?.fileVersions[use.subpath] ?? 0) > since ? mount.target : []
    })
  })
  return [...new Set([...pending.map(({ target }) => target), ...changed])]
}

function revertStep(volume: Volume): StackStep {
  return make(v1.StackStep, {
    kind: 'path',
    change: StackChange.CHANGE,
    name: volume.spec?.annotations?.labels[PATH_LABEL] ?? nameOf(volume),
    location: `volume ${nameOf(volume)}`,
    details: ['restores the files that later deploys changed'],
  })
}
