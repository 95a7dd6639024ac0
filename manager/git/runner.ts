// The programs that Git links need. The daemon provides them, and runs each in a sandbox.
import type { GitPin, GitSecrets } from '../../proto/index.ts'
import type { UnfetchedContent } from '../../services/git/attempt.ts'

/** A repository, and what is needed to read it. */
export interface GitRemote extends Pick<GitSecrets, 'token' | 'username' | 'sshKey'> {
  readonly url: string
  /** See GitLinkSpec. No other host key is accepted. */
  readonly hostKeys: readonly string[]
  readonly caPem: string
}

/** The newest commit of each requested branch that exists. '' is the default branch. */
export type GitHeads = ReadonlyMap<string, string>

export interface CheckoutRequest {
  /** Names the checkout's directory, which is the same on every manager. */
  readonly stack: string
  /** The branch's newest commit is checked out, even if it is newer than the latest poll's. */
  readonly branch: string
  /** The commit to check out instead. */
  readonly pin?: Pick<GitPin, 'commit' | 'isVerified'> | undefined
  /** The commits of the stack's revisions. A pin can name them wherever they are in the history. */
  readonly deployedCommits?: readonly string[]
  /** The files and directories that `digest` covers. If empty, the whole repository. */
  readonly paths: readonly string[]
}

export interface GitDeployRequest
  extends Pick<GitSecrets, 'ageKey' | 'registryAuth' | 'variables'> {
  /** Whether a user has accepted the commit's risks. */
  readonly force?: boolean
  readonly skipsCheckpoint?: boolean
  readonly stack: string
  readonly files: readonly string[]
  readonly profiles: readonly string[]
  /** The revision's message. */
  readonly message: string
  /** The attempt's API token. */
  readonly token: string
  /** From the previous attempt's result. */
  readonly builds: Readonly<Record<string, string>>
  /** Returns the stack's current routes as `host/path`, which the output does not mask. */
  readonly addresses?: () => readonly string[]
  /** Receives each line of the output, without any credential. */
  readonly onLine: (line: string) => void
}

export interface GitDeployResult {
  /** Why the command failed, or '' if the managers accepted the deploy. */
  readonly error: string
  /** Whether the command failed only because a manager or node was unavailable. */
  readonly isTransient: boolean
  /** See GitAttempt. */
  readonly unsetVariables?: readonly string[]
  readonly awaitedContent?: readonly string[]
  /** What the next attempt needs to skip unchanged builds. */
  readonly builds: Readonly<Record<string, string>>
}

export interface GitCheckout {
  readonly commit: string
  readonly subject: string
  /** The branch's newest commit, if its history was searched for the pinned one. */
  readonly head?: string | undefined
  /** Changes when the content of `paths` changes. */
  readonly digest: string
  /** Those of `paths` that the commit does not have. */
  readonly missingPaths: readonly string[]
  readonly unfetched?: readonly UnfetchedContent[]
  /**
   * Runs `skein deploy` as a remote client, and returns without waiting for the rollout. May be
   * called again.
   * @throws StatusError if the command cannot be started
   */
  deploy(request: GitDeployRequest, signal: AbortSignal): Promise<GitDeployResult>
  remove(): Promise<void>
}

/**
 * Every method has its own timeout, and ends its processes when the signal is aborted. It throws a
 * StatusError whose message names the cause for a user, and contains no credential.
 */
export interface GitRunner {
  heads(remote: GitRemote, branches: readonly string[], signal: AbortSignal): Promise<GitHeads>
  /** @throws StatusError InvalidArgument if this commit can never be checked out */
  checkOut(remote: GitRemote, request: CheckoutRequest, signal: AbortSignal): Promise<GitCheckout>
  /** Returns the keys that an SSH server presents, each as "TYPE BASE64". */
  scanHostKeys(host: string, port: number): Promise<readonly string[]>
  /**
   * Returns a key pair, in OpenSSH formats. Generates one if `privateKey` is empty.
   * @throws StatusError InvalidArgument if the key is not valid or has a passphrase
   */
  keyPair(privateKey: string): Promise<{ readonly privateKey: string; readonly publicKey: string }>
}
