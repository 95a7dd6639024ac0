import assert from 'node:assert'
import { request as httpRequest, type IncomingMessage } from 'node:http'
import * as grpc from '@grpc/grpc-js'
import { cancelCall } from '../proto/cancel.ts'
import { fromServiceError, unary } from '../proto/call.ts'
import { clientDuplex } from '../proto/duplex.ts'
import { type UnaryCall, clientFor, isRead } from '../proto/grpc.ts'
import { CALL_TIMEOUT_MS } from '../proto/timeouts.ts'
import { type CallsOf, type ClientOf, callsOf } from '../proto/handlers.ts'
import {
  type AccessLogMessage,
  type BackupChunk,
  type LogsMessage,
  type RestoreResponse,
  v1,
  type WatchMessage,
} from '../proto/index.ts'
import { Backoff } from '../runtime/backoff.ts'
import { type Clock, sleep } from '../runtime/clock.ts'
import { StatusError, hasCode } from '../runtime/errors.ts'
import type { Random } from '../runtime/random.ts'
import { isHttps, isSsh, socketPath } from './contexts/address.ts'
import { requestDocker, dockerSocket, scopedRequest } from './docker-api.ts'
import { probe } from './local-socket.ts'
import type { DaemonEndpoint, RemoteAccess } from './remote.ts'
import { Scope } from './scope.ts'
import { type UploadTarget, upload } from './upload.ts'

/** How long a read is retried while the managers elect a leader. */
const RETRY_MS = 5_000
/**
 * Timeout for reads. Managers serve a read from memory once a quorum has confirmed that their state
 * is current.
 */
const READ_MS = 10_000
/** `init` checks the host, `join` also waits a minute for a session, and `leave` for managers. */
const ENTRY_MS = 150_000
/**
 * Read-only calls that access a backup repository. They use the longer timeout that normally
 * applies to writes.
 */
const SLOW_READS: readonly string[] = ['listClusterBackups', 'planDrain', 'listVolumeBackups']

export type WatchRequest = Parameters<ClientOf<'Control'>['watch']>[0]
export type AccessLogRequest = Parameters<ClientOf<'Control'>['readAccessLog']>[0]
export type LogsRequest = Parameters<ClientOf<'Logs'>['subscribe']>[0]

/** The gRPC services that the daemon exposes on its socket. */
export interface Api {
  readonly local: CallsOf<'Local'>
  readonly control: CallsOf<'Control'>
  readonly access: CallsOf<'Access'>
  /**
   * Streams changes until the server closes the stream or the signal is aborted. Throws StatusError
   * if the connection breaks.
   */
  watch(request: WatchRequest, signal: AbortSignal): AsyncIterable<WatchMessage>
  logs(request: LogsRequest, signal: AbortSignal): AsyncIterable<LogsMessage>
  accessLog(request: AccessLogRequest, signal: AbortSignal): AsyncIterable<AccessLogMessage>
  /**
   * Streams a backup file in chunks. The stream ends or throws under the same conditions as
   * watch().
   */
  backup(
    request: { readonly stale: boolean; readonly content?: boolean },
    signal: AbortSignal,
  ): AsyncIterable<BackupChunk>
  /** Sends a whole backup file to the daemon. Rejects with StatusError. */
  restore(
    backup: Uint8Array | AsyncIterable<Uint8Array>,
    target: UploadTarget,
  ): Promise<RestoreResponse>
  /**
   * Sends a request to the cluster's Docker API and returns the response as a stream. Rejects with
   * StatusError. The timeout `limitMs` covers both the request and the response. By default there
   * is no timeout.
   */
  docker(
    method: 'GET' | 'POST' | 'DELETE',
    path: string,
    limitMs?: number,
  ): Promise<IncomingMessage>
  /** Starts a Docker API request that has a body or upgrades its connection. */
  readonly sendDocker: DaemonEndpoint['send']
  /** Address of the cluster's Docker API, in DOCKER_HOST format. */
  readonly dockerHost: string
  readonly withDockerHost: DaemonEndpoint['withDockerHost']
  /** Cancels all calls, streams and responses that are still open, and disconnects. */
  close(): void
}

export interface ConnectDeps extends Partial<RemoteAccess> {
  readonly clock: Clock
  readonly random: Random
  readonly interrupt: AbortSignal
  /** Timeout for reads. Defaults to 10 s. */
  readonly readTimeoutMs?: number
}

/**
 * Connects to a daemon.
 *
 * @param host `unix:///path`, a plain path, `ssh://user@host`, or `https://manager:2443` (which
 * requires a token)
 * @throws Failure if the daemon is unreachable, with the cause and instructions for starting it
 */
export async function connect(host: string, deps: ConnectDeps): Promise<Api> {
  const daemon = await endpointOf(host, deps)
  const { target, credentials, send, dockerHost, withDockerHost } = daemon
  const address = dockerHost.replace(/^\w+:\/\//, '')
  const options = {
    'grpc.max_receive_message_length': -1,
    'grpc.max_send_message_length': -1,
    'grpc.enable_channelz': 0,
    ...daemon.options,
  }
  const local = clientFor(v1.Local, v1, target, credentials, options)
  const control = clientFor(v1.Control, v1, target, credentials, options)
  const access = clientFor(v1.Access, v1, target, credentials, options)
  const logs = clientFor(v1.Logs, v1, target, credentials, options)
  const scope = new Scope(deps.clock, deps.interrupt)
  return {
    local: unaryCalls('Local', local, scope, deps),
    control: unaryCalls('Control', control, scope, deps),
    access: unaryCalls('Access', access, scope, deps),
    watch: (request, signal) => streamed(() => control.watch(request), scope, signal),
    logs: (request, signal) => streamed(() => logs.subscribe(request), scope, signal),
    accessLog: (request, signal) => streamed(() => control.readAccessLog(request), scope, signal),
    backup: (request, signal) => streamed(() => local.backup(request), scope, signal),
    restore: (backup, target) =>
      scope.run(signal => {
        signal.throwIfAborted()
        const call = local.restore()
        signal.addEventListener('abort', () => cancelCall(call), { once: true })
        return upload<RestoreResponse>(clientDuplex(call), backup, target, scope.clock)
      }),
    docker: (method, path, limitMs) =>
      scopedRequest(
        scope,
        signal => requestDocker(send, address, { method, path, signal }),
        limitMs,
      ),
    sendDocker: send,
    dockerHost,
    withDockerHost,
    close() {
      scope.close()
      for (const client of [local, control, access, logs]) client.close()
      daemon.close?.()
    },
  }
}

async function endpointOf(host: string, deps: ConnectDeps): Promise<DaemonEndpoint> {
  const { token = '', trust, clock, interrupt } = deps
  if (isHttps(host)) return (await import('./remote.ts')).remote(host, { token, trust }, interrupt)
  if (isSsh(host)) return (await import('./ssh/endpoint.ts')).sshDaemon(host, clock, interrupt)
  return localDaemon(host)
}

/**
 * Checks that the local daemon is listening and returns the settings for connecting to its sockets.
 */
async function localDaemon(host: string): Promise<DaemonEndpoint> {
  const path = socketPath(host)
  await probe(path)
  const dockerHost = `unix://${dockerSocket(path)}`
  return {
    target: `unix:${path}`,
    credentials: grpc.credentials.createInsecure(),
    send: options => httpRequest({ ...options, socketPath: dockerSocket(path) }),
    dockerHost,
    withDockerHost: work => work(dockerHost),
  }
}

/**
 * Wraps the unary calls of a gRPC service. Reads are retried while there is no leader. Writes are
 * never retried.
 */
function unaryCalls<K extends 'Access' | 'Control' | 'Local'>(
  service: K,
  client: grpc.Client,
  scope: Scope,
  deps: ConnectDeps,
): CallsOf<K> {
  return callsOf(service, ({ key, path }) => {
    const method = (client as unknown as Record<string, UnaryCall<unknown, unknown>>)[key]
    assert(method, path)
    const isRetried = isRead(path)
    const isQuick = isRetried && !SLOW_READS.includes(key)
    const slowMs = ['init', 'join', 'leave'].includes(key) ? ENTRY_MS : CALL_TIMEOUT_MS
    const timeoutMs = isQuick ? (deps.readTimeoutMs ?? READ_MS) : slowMs
    const once = (request: unknown): Promise<unknown> =>
      scope
        .run(signal => unary(client, method, request, { timeoutMs, signal }))
        .catch((error: unknown) => {
          throw hasCode(error, 'DeadlineExceeded')
            ? timeoutError(timeoutMs, isRetried, error)
            : error
        })
    return isRetried ? request => withRetries(() => once(request), scope, deps) : once
  })
}

/**
 * Builds the error for a call that the daemon accepted but never responded to. The DeadlineExceeded
 * code is preserved so that polling loops retry the call during a leader change.
 */
function timeoutError(timeoutMs: number, isRead: boolean, cause: unknown): StatusError {
  const after = isRead ? '' : ' (the change may still have been applied)'
  return new StatusError(
    'DeadlineExceeded',
    `the daemon did not respond within ${timeoutMs / 1_000} s${after}; it may be suspended, or this machine may be overloaded; check with: systemctl status skein`,
    { cause },
  )
}

/** Retries a call for up to RETRY_MS while it fails with Unavailable. */
async function withRetries<T>(call: () => Promise<T>, scope: Scope, deps: ConnectDeps): Promise<T> {
  const untilMs = deps.clock.monotonic() + RETRY_MS
  const backoff = new Backoff(deps.random, { firstMs: 50, maxMs: 500 })
  for (;;) {
    try {
      return await call()
    } catch (error) {
      if (!hasCode(error, 'Unavailable') || deps.clock.monotonic() > untilMs) throw error
      await scope.run(signal => sleep(scope.clock, backoff.nextMs(), signal))
    }
  }
}

async function* streamed<T>(
  start: () => grpc.ClientReadableStream<T>,
  scope: Scope,
  signal: AbortSignal,
): AsyncGenerator<T, void, undefined> {
  const call = start()
  const operation = scope.open()
  // A cancelled call emits a final error event, which would otherwise be unhandled.
  call.on('error', () => undefined)
  const cancel = (): void => cancelCall(call)
  signal.addEventListener('abort', cancel, { once: true })
  operation.signal.addEventListener('abort', cancel, { once: true })
  try {
    if (signal.aborted) return
    operation.signal.throwIfAborted()
    for await (const message of call) yield message as T
  } catch (error) {
    if (!signal.aborted) throw fromServiceError(error as Error)
  } finally {
    signal.removeEventListener('abort', cancel)
    operation.done()
    cancel()
  }
}
