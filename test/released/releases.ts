import { join } from 'node:path'

export interface RecordedRelease {
  readonly version: string
  /** The ID of the released commit, which is also the name of its directory in test/released. */
  readonly commit: string
  /** The log format of a cluster that the release created, or 0 if it stored none. */
  readonly logFormat: number
}

/** Its program is kept, because test/e2e/kept-data.slow.test.ts needs the data that it stores. */
export const RELEASE_0_3: RecordedRelease = { version: '0.3.0', commit: 'cc283915', logFormat: 5 }

/** The only release that can run in the same cluster as this build. */
export const PREVIOUS_RELEASE: RecordedRelease = {
  version: '0.6.0',
  commit: '67b0da4b',
  logFormat: 6,
}

/** All releases, oldest first. This build must open what each of them stored. */
export const RELEASES: readonly RecordedRelease[] = [
  { version: '0.1.0', commit: '3f04f90', logFormat: 0 },
  { version: '0.2.0', commit: '4986d8ef', logFormat: 4 },
  RELEASE_0_3,
  { version: '0.4.0', commit: '40e7ca2e', logFormat: 6 },
  { version: '0.5.0', commit: '40a0f388', logFormat: 6 },
  PREVIOUS_RELEASE,
]

/** Path of a recorded file of a release, such as `cluster.backup`. */
export function releaseFile(commit: string, name: string): string {
  return join(import.meta.dirname, commit, name)
}
