// Infers from TCP statistics whether a draining task is still serving a request. Unlike a proxy,
// the clients of a published port or a virtual IP keep idle connections open.
// @see docs/design/tasks.md#drain-wait
import { messageOf } from '../../runtime/errors.ts'
import type { KernelFiles } from '../../runtime/kernel-files.ts'
import type { Log } from '../../runtime/log.ts'
import { inNamespace } from '../network/containers/namespace.ts'
import type { Commands } from '../tools/commands.ts'
import { mayHaveTcpClient } from './idle-sockets.ts'

const LIST = ['ss', '-Htin', 'state', 'established', 'state', 'listening']
const TIMEOUT_MS = 5_000
/** What the task sent last may be part of a response, a TLS ticket or an HTTP/2 setting. */
const ANSWERED_QUIET_MS = 10_000
/** What the client sent last may need no response. */
const UNANSWERED_QUIET_MS = 30_000
const SOCKET = /^(ESTAB|LISTEN) +\d+ +(\d+) +(\S+):(\d+) +(\S+)(.*(?:\n\s.*)?)/gm
const LOOPBACK = /^(?:\[::ffff:)?127\.|^\[::1\]/

export interface OpenRequestsDeps {
  readonly commands: Commands
  readonly kernelFiles: KernelFiles
  readonly log: Log
}

interface ClientActivity {
  readonly segmentsIn: number
  readonly segmentsOut: number
  readonly isActive: boolean
}

export class OpenRequests {
  readonly #deps: OpenRequestsDeps
  #first: ReadonlyMap<string, ClientActivity> | undefined
  #state: 'open' | 'reading' | 'unknown' | 'finished' = 'open'

  constructor(deps: OpenRequestsDeps) {
    this.#deps = deps
  }

  /**
   * Whether a request that was open at the first call may still be open. Returns the result of the
   * previous reading, and starts the next one.
   */
  poll(pid: number): boolean {
    if (this.#state === 'finished' || !mayHaveTcpClient(this.#deps.kernelFiles, pid)) return false
    if (this.#state === 'open')
      this.#read(pid).catch((error: unknown) => {
        this.#state = 'unknown'
        this.#deps.log.warn('cannot tell idle connections from requests; waiting for all of them', {
          error: messageOf(error),
        })
      })
    return true
  }

  async #read(pid: number): Promise<void> {
    this.#state = 'reading'
    const argv = inNamespace(pid, ...LIST)
    const { code, stdout, stderr } = await this.#deps.commands.run(argv, undefined, TIMEOUT_MS)
    if (code !== 0) throw new Error(stderr.trim())
    const clients = parseClients(stdout)
    this.#first ??= clients
    const isOpen = [...this.#first].some(([key, first]) => {
      const now = clients.get(key)
      if (!now?.isActive) return false
      // After data in both directions, the client is on to later requests, which may never end.
      return now.segmentsIn === first.segmentsIn || now.segmentsOut === first.segmentsOut
    })
    this.#state = isOpen ? 'open' : 'finished'
  }
}

function parseClients(output: string): ReadonlyMap<string, ClientActivity> {
  const rows = [...output.matchAll(SOCKET)]
  const ports = new Set(rows.filter(row => row[1] === 'LISTEN').map(row => row[4]))
  const clients = new Map<string, ClientActivity>()
  for (const [, state, sendQueue, address = '', port, peer, details = ''] of rows)
    if (state === 'ESTAB' && ports.has(port) && !LOOPBACK.test(address))
      clients.set(`${address}:${port} ${peer}`, activityOf(details, sendQueue !== '0'))
  return clients
}

function activityOf(details: string, isSending: boolean): ClientActivity {
  // ss omits values that are zero.
  const value = (name: string): number => Number(details.match(` ${name}:(\\d+)`)?.[1] ?? 0)
  const [segmentsIn, segmentsOut] = [value('data_segs_in'), value('data_segs_out')]
  const [receivedAgoMs, sentAgoMs] = [value('lastrcv'), value('lastsnd')]
  // The kernel counts these times in ticks, so they are often equal.
  const isUnanswered =
    receivedAgoMs === sentAgoMs ? segmentsIn > segmentsOut : receivedAgoMs < sentAgoMs
  const isRecent = isUnanswered
    ? receivedAgoMs < UNANSWERED_QUIET_MS
    : sentAgoMs < ANSWERED_QUIET_MS
  return { segmentsIn, segmentsOut, isActive: isSending || isRecent }
}
