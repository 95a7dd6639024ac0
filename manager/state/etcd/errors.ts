import { type Code, StatusError, messageOf } from '../../../runtime/errors.ts'

/** The connection settings that appear in error messages. */
export interface EtcdLocation {
  readonly endpoints: readonly string[]
  /** Common prefix of all the cluster's keys. */
  readonly prefix: string
  readonly user?: string | undefined
}

interface KnownEtcdError {
  /** Matches an error message from etcd (etcd api/v3rpc/rpctypes/error.go) or from gRPC. */
  readonly pattern: RegExp
  readonly code: Code
  readonly text: (location: EtcdLocation) => string
}

const KNOWN: readonly KnownEtcdError[] = [
  {
    pattern: /database space exceeded/,
    code: 'ResourceExhausted',
    text: () =>
      'etcd is rejecting writes because its database has reached its quota; compact and defragment it, then run: etcdctl alarm disarm',
  },
  {
    pattern: /request is too large|larger than max/,
    code: 'ResourceExhausted',
    text: () =>
      'etcd rejected the request because it is too large; start etcd with --max-request-bytes=1572864 (the default) or higher',
  },
  {
    pattern: /required revision has been compacted/,
    code: 'OutOfRange',
    text: () => 'etcd has compacted the requested revision',
  },
  {
    pattern: /permission denied/,
    code: 'FailedPrecondition',
    text: ({ user, prefix }) =>
      `etcd denied ${user === undefined ? 'anonymous clients' : `user ${user}`} read and write access to ${prefix}; to grant access, run: etcdctl role grant-permission ROLE readwrite --prefix=true ${prefix}/`,
  },
  {
    pattern: /authentication failed|user name is empty|authentication is not enabled/,
    code: 'FailedPrecondition',
    text: ({ user }) =>
      `etcd authentication failed ${user === undefined ? 'because no user is configured' : `for user ${user}`}; check --etcd-user and --etcd-password-file`,
  },
]

/**
 * Matches errors for tokens that are no longer valid. This happens if users or roles changed (with
 * `--auth-token=jwt`), if etcd restarted or the token expired (with simple tokens), or if
 * authentication was enabled in the meantime.
 */
const STALE_LOGIN = /revision of auth store is old|invalid auth token|user name is empty/

/** Whether logging in again may resolve the error. @see etcd client/v3/retry_interceptor.go */
export function needsLogin(error: unknown, { user }: EtcdLocation): boolean {
  return user !== undefined && STALE_LOGIN.test(messageOf(error))
}

export function isWrongPassword(error: unknown): boolean {
  return messageOf(error).includes('authentication failed')
}

/** Translates an etcd error into a StatusError that explains the cause and how to fix it. */
export function fromEtcdError(error: unknown, location: EtcdLocation): StatusError {
  if (error instanceof StatusError) return error
  const message = messageOf(error)
  if (needsLogin(error, location)) {
    const text = `the etcd auth token of user ${location.user} is no longer valid (${message}); logging in again`
    return new StatusError('Unavailable', text, { cause: error })
  }
  const known = KNOWN.find(({ pattern }) => pattern.test(message))
  if (known) {
    const text = `${known.text(location)} (${message})`
    return new StatusError(known.code, text, { cause: error })
  }
  return new StatusError(
    'Unavailable',
    `etcd is unreachable at ${location.endpoints.join(', ')}: ${message}; no data has been lost, but the cluster cannot be changed until etcd is reachable`,
    { cause: error },
  )
}
