// Calls the Docker Engine API of a host directly. Tests and benchmarks that make hundreds of calls
// use this, because starting the docker CLI costs more than the call itself.
import { request } from 'node:http'
import { createInterface } from 'node:readline'
import { buffer } from 'node:stream/consumers'
import type { Host } from '../lab/lab.ts'

const LIMIT_MS = 60_000

export interface ExecResult {
  readonly code: number
  /** Standard output and error in the order of arrival. */
  readonly text: string
}

export interface EngineContainerInfo {
  readonly id: string
  /** One address for each network. */
  readonly addresses: readonly string[]
}

/** Returns the running containers that have the label. */
export async function containersWith(
  host: Host,
  label: string,
): Promise<readonly EngineContainerInfo[]> {
  const filters = encodeURIComponent(JSON.stringify({ label: [label] }))
  const rows = await engineCall(host, 'GET', `/containers/json?filters=${filters}`)
  return (rows as readonly Listed[]).map(({ Id, NetworkSettings }) => ({
    id: Id,
    addresses: Object.values(NetworkSettings.Networks).map(({ IPAddress }) => IPAddress),
  }))
}

interface Listed {
  readonly Id: string
  readonly NetworkSettings: { readonly Networks: Readonly<Record<string, { IPAddress: string }>> }
}

/**
 * Runs a command in a container and waits for it to exit.
 * @throws if the container is not running
 */
export async function execIn(
  host: Host,
  container: string,
  argv: readonly string[],
): Promise<ExecResult> {
  const wanted = { Cmd: argv, AttachStdout: true, AttachStderr: true }
  const made = await engineCall(host, 'POST', `/containers/${container}/exec`, wanted)
  const { Id } = made as { Id: string }
  const text = unframed(await sendRequest(host, 'POST', `/exec/${Id}/start`, { Detach: false }))
  const ended = await engineCall(host, 'GET', `/exec/${Id}/json`)
  return { code: (ended as { ExitCode: number }).ExitCode, text }
}

/**
 * Calls the Docker Engine API.
 * @returns the JSON response, if any
 * @throws an error with the engine's message if the request is rejected
 */
export async function engineCall(
  host: Host,
  method: string,
  path: string,
  body?: unknown,
): Promise<unknown> {
  const responseBody = await sendRequest(host, method, path, body)
  return responseBody.length > 0 ? JSON.parse(responseBody.toString()) : undefined
}

/**
 * Calls `listener` whenever a container with the label starts.
 * @returns a function that unsubscribes
 */
export function onStart(host: Host, label: string, listener: () => void): Promise<() => void> {
  const wanted = { type: ['container'], event: ['start'], label: [label] }
  const path = `/events?filters=${encodeURIComponent(JSON.stringify(wanted))}`
  return new Promise((resolve, reject) => {
    const sent = request({ socketPath: host.dockerSocket, path }, response => {
      const lines = createInterface({ input: response })
      // Unsubscribing destroys the stream, which raises an error.
      response.on('error', () => undefined)
      lines.on('line', listener).on('error', () => undefined)
      resolve(() => void response.destroy())
    })
    sent.on('error', reject).end()
  })
}

function sendRequest(host: Host, method: string, path: string, body?: unknown): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const options = {
      socketPath: host.dockerSocket,
      method,
      path,
      headers: { 'content-type': 'application/json' },
      signal: AbortSignal.timeout(LIMIT_MS),
    }
    const sent = request(options, response => {
      buffer(response).then(responseBody => {
        if ((response.statusCode ?? 500) < 400) resolve(responseBody)
        else reject(new Error(`${host.name}: ${method} ${path}: ${responseBody.toString()}`))
      }, reject)
    })
    sent.on('error', reject).end(body === undefined ? undefined : JSON.stringify(body))
  })
}

/**
 * Removes the 8-byte header that precedes each frame of output. The header holds the stream type
 * and, in its last four bytes, the frame length.
 */
function unframed(output: Buffer): string {
  const pieces: Buffer[] = []
  for (let at = 0; at + 8 <= output.length;) {
    const end = at + 8 + output.readUInt32BE(at + 4)
    pieces.push(output.subarray(at + 8, end))
    at = end
  }
  return Buffer.concat(pieces).toString()
}
