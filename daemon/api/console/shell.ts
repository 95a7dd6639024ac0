// Opens a shell in any task's container, on any node, through the Docker API. Binary WebSocket
// messages contain the terminal's input and output. JSON messages contain the terminal size and the
// exit status.
import type { Writable } from 'node:stream'
import type { CallsOf } from '../../../proto/handlers.ts'
import type { Caller } from '../../../proto/service.ts'
import { onAbort } from '../../../runtime/abort.ts'
import { hasCode, messageOf, StatusError } from '../../../runtime/errors.ts'
import type { HttpResponse } from '../http/response.ts'
import { internalCall } from '../docker/call.ts'
import { MAX_VERSION } from '../docker/wire/versions.ts'
import type { UserCalls } from '../https/site.ts'
import { dockerResult } from './docker-result.ts'
import type { ConsoleSocket } from './sockets.ts'
import { withTimeout } from '../../../runtime/deadline.ts'
import { OneOffStage } from '../../../proto/index.ts'
import { OneOffFollower } from '../../../services/one-off/follower.ts'
import { controlOf } from './bridge.ts'

/** Starts bash if the image has it, and sh otherwise. */
const SHELL = ['/bin/sh', '-c', 'command -v bash >/dev/null 2>&1 && exec bash || exec sh']
const ENVIRONMENT = ['TERM=xterm-256color']
/** How long the managers may take to learn the exit code after the output has ended. */
const EXIT_WAIT_MS = 15_000

interface Terminal {
  readonly client: ConsoleSocket
  /** Calls the Docker API as the user. */
  readonly request: (
    method: string,
    path: string,
    body?: object,
    isUpgrade?: boolean,
  ) => Promise<HttpResponse>
  readonly query: URLSearchParams
  readonly size: readonly [number, number]
}

/**
 * Runs a shell until it exits or the client disconnects. Errors are sent to the client.
 * @param query `container`, `rows`, `columns`, and optionally `user` and one `arg` for each word of
 * the command. The Docker API validates, authorizes and audits them as it does for `docker exec`.
 * With `service` instead of `container`, the shell is a one-off command in a new container.
 */
export async function openShell(
  calls: UserCalls,
  client: ConsoleSocket,
  query: URLSearchParams,
  caller: Caller,
): Promise<void> {
  try {
    await run(calls, client, query, caller)
  } catch (error) {
    if (!client.signal.aborted) await client.send({ error: messageOf(error) })
  }
}

async function run(
  calls: UserCalls,
  client: ConsoleSocket,
  query: URLSearchParams,
  caller: Caller,
): Promise<void> {
  const disconnect = (): void => client.connection.terminate()
  const sender = { version: MAX_VERSION, signal: client.signal, disconnect }
  const request: Terminal['request'] = (method, path, body, isUpgrade = false) =>
    calls.docker(internalCall({ ...sender, method, isUpgrade }, path, body), caller)
  const size = [Number(query.get('rows')) || 24, Number(query.get('columns')) || 80] as const
  const terminal = { client, request, query, size }
  const exit = query.has('service')
    ? await runOneOff(terminal, controlOf(calls, caller))
    : await runExec(terminal)
  await client.send({ exit })
}

async function runExec(terminal: Terminal): Promise<unknown> {
  const { request, query } = terminal
  const container = query.get('container') ?? ''
  const { Id: id } = await dockerResult(
    await request('POST', `/containers/${encodeURIComponent(container)}/exec`, {
      AttachStdin: true,
      AttachStdout: true,
      AttachStderr: true,
      Tty: true,
      Env: ENVIRONMENT,
      User: query.get('user') ?? '',
      Cmd: query.has('arg') ? query.getAll('arg') : SHELL,
    }),
  )
  const path = `/exec/${String(id)}`
  const response = await request('POST', `${path}/start`, { Detach: false, Tty: true }, true)
  await relay(terminal, path, response)
  return (await dockerResult(await request('GET', `${path}/json`)))['ExitCode']
}

async function runOneOff(terminal: Terminal, control: CallsOf<'Control'>): Promise<number> {
  const { client, request, query } = terminal
  const { id } = await control.createOneOff({
    id: query.get('service') ?? '',
    // The entrypoint may be what keeps the service from starting.
    entrypoint: '',
    command: query.has('arg') ? query.getAll('arg') : SHELL,
    env: ENVIRONMENT,
    user: query.get('user') ?? '',
    tty: true,
    interactive: true,
  })
  try {
    const follower = new OneOffFollower({ control, clock: client.clock, signal: client.signal }, id)
    const { stage, containerId } = await follower.reached(OneOffStage.ONE_OFF_READY)
    if (stage === OneOffStage.ONE_OFF_READY) {
      const path = `/containers/${containerId}`
      const streams = 'stream=1&stdin=1&stdout=1&stderr=1'
      const response = await request('POST', `${path}/attach?${streams}`, undefined, true)
      await relay(terminal, path, response, async () => {
        await follower.start()
        await follower.reached(OneOffStage.ONE_OFF_RUNNING)
      })
    }
    const status = await withTimeout(
      client.clock,
      EXIT_WAIT_MS,
      'ending the shell',
      follower.ended(),
    )
    if (status.stage === OneOffStage.ONE_OFF_EXITED) return status.exitCode
    throw new StatusError('FailedPrecondition', status.message)
  } finally {
    // If this fails, the leader removes the job a minute later.
    await control.removeService({ id }).catch(() => undefined)
  }
}

/**
 * Relays input and output until the stream ends.
 * @param path the API path of the exec instance or container
 * @param start starts the process, if attaching has not done that
 */
async function relay(
  { client, request, size }: Terminal,
  path: string,
  response: HttpResponse,
  start?: () => Promise<void>,
): Promise<void> {
  const resize = ([height, width]: readonly [number, number]): Promise<unknown> =>
    // Ignore errors, because resizing fails if the process has just exited.
    request('POST', `${path}/resize?h=${height}&w=${width}`).catch(() => undefined)
  const { input, stream } = 'stream' in response ? response : {}
  if (!input || !stream) {
    await dockerResult({ ...response, status: 500 })
    return
  }
  connect(client, input, resize)
  await start?.()
  await resize(size)
  try {
    for await (const chunk of stream) await client.send(chunk)
  } catch (error) {
    if (!hasCode(error, 'Unavailable')) throw error
    throw error.withMessage(`the managers lost their connection to the shell (${error.message})`)
  }
}

function connect(
  { connection, signal }: ConsoleSocket,
  input: Writable,
  resize: (size: readonly [number, number]) => Promise<unknown>,
): void {
  // Writing input fails once the shell has exited, so ignore input errors. Only the end or failure
  // of the output stream is reported.
  input.on('error', () => connection.resume())
  input.on('drain', () => connection.resume())
  onAbort(signal, () => input.destroy())
  connection.on('message', (data: Buffer, isBinary) => {
    if (isBinary) {
      if (!input.write(data)) connection.pause()
      return
    }
    const [, rows, columns] = /^\[(\d{1,4}),(\d{1,4})\]$/.exec(data.toString()) ?? []
    if (rows !== undefined) resize([Number(rows), Number(columns)]).catch(() => connection.close())
  })
}
