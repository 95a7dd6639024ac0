import { join } from 'node:path'

export interface RecordedRelease {
  readonly version: string
  /** The ID of the released commit, which is also the name of its directory in test/released. */
  readonly commit: string
}

export const FIRST_RELEASE: RecordedRelease = { version: '0.1.0', commit: '3f04f90' }

/** The only release that can run in the same cluster as this build. */
export const PREVIOUS_RELEASE: RecordedRelease = { version: '0.3.0', commit: 'cc283915' }

/** All releases, oldest first. */
export const RELEASES: readonly RecordedRelease[] = [
  FIRST_RELEASE,
  { version: '0.2.0', commit: '4986d8ef' },
  PREVIOUS_RELEASE,
]

/** Path of a recorded file of a release, such as `cluster.backup`. */
export function releaseFile(commit: string, name: string): string {
  return join(import.meta.dirname, commit, name)
}
