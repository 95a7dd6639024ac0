// Opens a shell in any task's container, on any node, through the Docker API. Binary WebSocket
// messages contain the terminal's input and output. JSON messages contain the terminal size and the
// exit status.
import type { Writable } from 'node:stream'
import type { Caller } from '../../../proto/service.ts'
import { onAbort } from '../../../runtime/abort.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { HttpResponse } from '../http/response.ts'
import { internalCall } from '../docker/call.ts'
import { MAX_VERSION } from '../docker/wire/versions.ts'
import type { UserCalls } from '../https/site.ts'
import { dockerResult } from './docker-result.ts'
import type { ConsoleSocket } from './sockets.ts'

/** Starts bash if the image has it, and sh otherwise. */
const SHELL = ['/bin/sh', '-c', 'command -v bash >/dev/null 2>&1 && exec bash || exec sh']

/**
 * Runs a shell until it exits or the client disconnects. Errors are sent to the client.
 * @param query `container`, `rows`, `columns`, and optionally `user` and one `arg` for each word of
 * the command. The Docker API validates, authorizes and audits them as it does for `docker exec`.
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
  const request = (
    method: string,
    path: string,
    body?: object,
    isUpgrade = false,
  ): Promise<HttpResponse> =>
    calls.docker(internalCall({ ...sender, method, isUpgrade }, path, body), caller)
  const container = query.get('container') ?? ''
  const size = [Number(query.get('rows')) || 24, Number(query.get('columns')) || 80] as const
  const { Id: id } = await dockerResult(
    await request('POST', `/containers/${encodeURIComponent(container)}/exec`, {
      AttachStdin: true,
      AttachStdout: true,
      AttachStderr: true,
      Tty: true,
      Env: ['TERM=xterm-256color'],
      User: query.get('user') ?? '',
      Cmd: query.has('arg') ? query.getAll('arg') : SHELL,
    }),
  )
  const session = `/exec/${String(id)}`
  const resize = ([height, width]: readonly [number, number]): Promise<unknown> =>
    // Ignore errors, because resizing fails if the process has just exited.
    request('POST', `${session}/resize?h=${height}&w=${width}`).catch(() => undefined)
  const response = await request('POST', `${session}/start`, { Detach: false, Tty: true }, true)
  const { input, stream } = 'stream' in response ? response : {}
  if (!input || !stream) return void (await dockerResult({ ...response, status: 500 }))
  connect(client, input, resize)
  await resize(size)
  for await (const chunk of stream) await client.send(chunk)
  const { ExitCode: exit } = await dockerResult(await request('GET', `${session}/json`))
  await client.send({ exit })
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
