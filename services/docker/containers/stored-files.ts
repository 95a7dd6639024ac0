// Limits on the files that are stored with a standalone container.
import type { StandaloneContainerSpec, Upload } from '../../../proto/index.ts'

/** Larger bind-mounted files are assumed to be data rather than configuration. */
export const FILE_MAX_BYTES = 128 * 1024
/** The total size of the archives that are copied into a container before it starts. */
export const UPLOADS_MAX_BYTES = 256 * 1024

/** Returns an upload that was too large or compressed, so that a replacement would lack it. */
export function unstoredUpload({ uploads }: StandaloneContainerSpec): Upload | undefined {
  return uploads?.archives.find(({ tar }) => tar.length === 0)
}
