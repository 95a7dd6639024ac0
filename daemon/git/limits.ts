// @see docs/reference/limits.md
const MIB = 2 ** 20

export const GIT_LIMITS = {
  /** For a poll, and for the SSH key tools. */
  queryMs: 30_000,
  /** For all downloads together, and for each other step of a checkout. */
  checkoutMs: 5 * 60_000,
  deployMs: 30 * 60_000,
  fetchedBytes: 512 * MIB,
  checkoutBytes: 1024 * MIB,
  entries: 100_000,
  submodules: 100,
  outputBytes: 32 * MIB,
  lineCharacters: 2_000,
  /** For each process. */
  memoryBytes: 2048 * MIB,
  temporaryBytes: 256 * MIB,
} as const

export type GitLimits = Readonly<Record<keyof typeof GIT_LIMITS, number>>

export const mebibytes = (bytes: number): string => `${Math.floor(bytes / MIB)} MiB`
