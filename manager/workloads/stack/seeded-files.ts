// Ties the files that deploys copy into volumes to the stack's revisions.
import { make } from '../../../proto/codec.ts'
import {
  type ServiceSpec,
  StackChange,
  type StackStep,
  type Volume,
  v1,
} from '../../../proto/index.ts'
import { nameOf, specName } from '../../../services/model/object-names.ts'
import { PATH_LABEL } from '../../../services/model/project-path.ts'
import { isReverting } from '../../../services/model/seed.ts'
import { beginRevert, versionedVolumes } from '../../data/volumes/seed/versions.ts'
import type { Tx } from '../../state/store/types.ts'
import type { DeclaredStack } from './declared.ts'
import { revisionsOf } from './history.ts'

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
  const newest = revisionsOf(tx, tx.byName('stack', name)[0]?.id ?? '').at(-1)?.stack
  const isChanged = (volume: Volume): boolean =>
    volume.seed?.version !== newest?.seedVersions[nameOf(volume)]
  const changed = specs.filter(spec => versionedVolumes(tx, name, [spec]).some(isChanged))
  return { steps, services: changed.map(specName) }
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
