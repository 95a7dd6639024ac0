// The lines of the access log, as nodes store and send them.
import type { Timed } from '../logs/merge.ts'

export interface LoggedRequest {
  readonly client: string
  readonly method: string
  /** Without the query string. Bytes other than printable ASCII are percent-encoded. */
  readonly path: string
  /** 0 if the connection ended before there was a response. */
  readonly status: number
  /** The size of the response, including its headers. */
  readonly bytes: number
  readonly durationMs: number
  /** Empty if the request was not sent to a task. */
  readonly taskId: string
  /** The Host header in lower case, without its port. */
  readonly host: string
  /** Empty if the request matched no route. */
  readonly routeId: string
}

export const SLOW_REQUEST_MS = 1_000

/** A WebSocket is logged when it closes, so its duration is that of the whole connection. */
export function isSlowRequest({ status, durationMs }: LoggedRequest): boolean {
  return durationMs >= SLOW_REQUEST_MS && status !== 101
}

export function timeUsOf({ timeMs, timeSubNs }: Timed): number {
  return timeMs * 1_000 + Math.floor(timeSubNs / 1_000)
}

const NONE = '-'

/** Separates the fields with spaces. Only the last field may contain any. */
export function requestLine(request: LoggedRequest): string {
  const { client, method, path, status, bytes, durationMs, taskId, host, routeId } = request
  return `${word(client)} ${word(method)} ${word(path)} ${status} ${bytes} ${durationMs} ${word(taskId)} ${word(host)} ${routeId}`
}

function word(text: string): string {
  // The test is several times faster than a replacement that finds nothing.
  return /^[!-~]+$/.test(text) ? text : text.replace(/[^!-~]/g, percentEncoded) || NONE
}

const percentEncoded = (character: string): string =>
  `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`

export function parseRequestLine(line: string): LoggedRequest {
  const fields = line.split(' ')
  const text = (at: number): string => (fields[at] === NONE ? '' : (fields[at] ?? ''))
  const number = (at: number): number => Number(fields[at]) || 0
  return {
    client: text(0),
    method: text(1),
    path: text(2),
    status: number(3),
    bytes: number(4),
    durationMs: number(5),
    taskId: text(6),
    host: text(7),
    routeId: fields.slice(8).join(' '),
  }
}
