// The messages between a manager's daemon and the CLI that deploys a commit for it. The input is
// JSON on standard input, so that no credential is in an argument or an environment variable.

/** The CLI's first argument. The remaining arguments are an ordinary command line. */
export const ATTEMPT_COMMAND = '__git-attempt'
/** The file descriptor to which the CLI writes the result. */
export const RESULT_FD = 3

/** A submodule that the checkout lacks, or a repository whose LFS files may still be pointers. */
export interface UnfetchedContent {
  readonly kind: 'submodule' | 'lfs'
  /** Relative to the checkout. A repository is listed before its submodules. */
  readonly path: string
  readonly reason: string
  /** Whether its server was unavailable, so that a later fetch may succeed. */
  readonly isTransient?: boolean
}

/** Identifies the content in `GitAttempt.awaitedContent`, and in messages. */
export function contentName({ kind, path }: UnfetchedContent): string {
  return kind === 'lfs' ? `all LFS files of ${path || 'the repository'}` : `submodule ${path}`
}

export interface AttemptInput {
  readonly token: string
  /** The certificate chain of the manager's HTTPS API. */
  readonly certificatePem: string
  readonly ageKey: string
  /** A Docker config.json, or empty. */
  readonly registryAuth: string
  /** Used only for interpolation and env files. */
  readonly variables: Readonly<Record<string, string>>
  readonly unfetched: readonly UnfetchedContent[]
  /** The images of the last command's builds, as `ID CONTENT`, by the digest of their inputs. */
  readonly builds: Readonly<Record<string, string>>
}

export interface AttemptResult extends Pick<AttemptInput, 'builds'> {
  readonly error: string
  readonly isTransient: boolean
  readonly unsetVariables?: readonly string[]
  readonly awaitedContent?: readonly string[]
}
