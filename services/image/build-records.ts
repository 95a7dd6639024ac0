// Pure functions for `Stack.builds`, which records the inputs of the stack's builds.
// @see docs/design/delivery.md#rebuilding
import { hash } from 'node:crypto'
import type { BuildRecord, ImageVersion } from '../../proto/index.ts'
import { isSameVersion } from '../docker/images/version.ts'
import { shortName } from '../spec/image.ts'

/** Precedes the name of a build argument in BuildRecord.settings. */
export const ARGUMENT_SETTING = 'build argument '

/** Returns the form in which a record contains a setting, or the digest of a file. */
export function shortHash(text: string): string {
  return hash('sha256', text, 'base64url').slice(0, 8)
}

/** @param image the stack's name for the build */
export function recordOf(
  records: readonly BuildRecord[],
  image: string,
  version: ImageVersion,
): BuildRecord | undefined {
  return records.find(record => record.image === shortName(image) && isRecordOf(record, version))
}

export function isRecordOf(record: Pick<BuildRecord, 'version'>, version: ImageVersion): boolean {
  return record.version !== null && isSameVersion(record.version, version)
}
