import type { CommandContext } from './context.ts'

/** Identifies the code that a program runs. */
export interface ReleaseId {
  readonly version: string
  /** Distinguishes builds of one version. */
  readonly build: string
}

/** Returns the version and build of this CLI. The build is empty if there is no dist/. */
export function ownRelease(context: CommandContext): ReleaseId {
  const { version, programDir } = context
  const file = `${programDir}/dist/package.json`
  if (programDir === '' || !context.findPath(file)) return { version, build: '' }
  return { version, build: releaseIn(Buffer.from(context.readFileSync(file)).toString()).build }
}

/** Parses the content of dist/package.json. */
export function releaseIn(manifest: string): ReleaseId {
  const { version = '', build = '' } = JSON.parse(manifest) as Partial<ReleaseId>
  return { version, build }
}

export const isSameRelease = (a: ReleaseId, b: ReleaseId): boolean =>
  a.version === b.version && a.build === b.build

export const releaseText = ({ version, build }: ReleaseId): string =>
  build === '' ? version : `${version} (build ${build})`
