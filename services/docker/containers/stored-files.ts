// Limits on the files that are stored with a standalone container.

/** Larger bind-mounted files are assumed to be data rather than configuration. */
export const FILE_MAX_BYTES = 128 * 1024
/** The total size of the archives that are copied into a container before it starts. */
export const UPLOADS_MAX_BYTES = 256 * 1024
