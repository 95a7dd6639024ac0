// Stores the inputs of a deploy's builds, for as long as a rollback can return to their images.
// @see docs/design/delivery.md#rebuilding
import type { BuildRecord, ImageVersion, Stack } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { mountedImageSpecs, versionOf } from '../../../../services/docker/images/version.ts'
import { isRecordOf, recordOf } from '../../../../services/image/build-records.ts'
import { retainedSpecs } from '../../../../services/release/working-revision.ts'
import { revisionsOf } from '../../../revisions/stacks.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import type { DeclaredStack } from '../model/declared.ts'

/** Older records lose their summaries first, which only explain a change. */
const SUMMARY_CHARACTERS_MAX = 64 * 1024
const RECORDS_MAX = 1_000
const KEY_CHARACTERS_MAX = 512

/** Call it once the services and the revision are written. */
export function recordBuilds(
  tx: Tx,
  { name, buildRecords = [] }: DeclaredStack,
  serviceIds: readonly string[],
): void {
  const stack = tx.byName('stack', name)[0] as Stack
  if (buildRecords.length + stack.builds.length === 0) return
  const added = buildRecords.filter(isWellFormed)
  const earlier = stack.builds.filter(
    ({ image, version }) => version && !recordOf(added, image, version),
  )
  const used = usedVersions(tx, stack, serviceIds)
  let [ofFiles, ofSettings] = [0, 0]
  const builds = [...added, ...earlier]
    .filter(record => used.some(version => isRecordOf(record, version)))
    .slice(0, RECORDS_MAX)
    .map(record => {
      ofFiles += JSON.stringify(record.files).length
      ofSettings += JSON.stringify(record.settings).length
      // A promotion compares the build arguments, so files never crowd out the settings.
      if (ofSettings > SUMMARY_CHARACTERS_MAX) return { ...record, settings: {}, files: {} }
      return ofFiles > SUMMARY_CHARACTERS_MAX ? { ...record, files: {} } : record
    })
  if (!equal(builds, stack.builds)) tx.update('stack', { ...stack, builds })
}

function isWellFormed({ image, digest, version }: BuildRecord): boolean {
  return JSON.stringify([image, digest, version]).length <= KEY_CHARACTERS_MAX
}

function usedVersions(
  tx: ReadTx,
  stack: Stack,
  serviceIds: readonly string[],
): readonly ImageVersion[] {
  const services = serviceIds.flatMap(id => tx.get('service', id) ?? [])
  const specs = [
    ...services.flatMap(retainedSpecs),
    ...revisionsOf(tx, stack.id).flatMap(revision => revision.stack?.services ?? []),
  ]
  return [
    ...specs
      .flatMap(({ task }) => [task?.container, ...mountedImageSpecs(task?.container)])
      .map(versionOf),
    ...services.flatMap(({ images }) => images.flatMap(({ version }) => version ?? [])),
  ]
}
