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
/** With TLS or HTTP/2, the direction of the data does not show whether a request is open. */
const QUIET_MS = 30_000
const SOCKET = /^(ESTAB|LISTEN) +\d+ +(\d+) +(\S+):(\d+) +\S+(.*(?:\n\s.*)?)/gm
const LOOPBACK = /^(?:\[::ffff:)?127\.|^\[::1\]/

export interface OpenRequestsDeps {
  readonly commands: Commands
  readonly kernelFiles: KernelFiles
  readonly log: Log
}

export class OpenRequests {
  readonly #deps: OpenRequestsDeps
  /** The task's listening ports, which are read once. */
  #ports: ReadonlySet<string | undefined> | undefined
  #state: 'open' | 'reading' | 'unknown' | 'finished' = 'open'

  constructor(deps: OpenRequestsDeps) {
    this.#deps = deps
  }

  /**
   * Whether a client is still active. Returns the result of the previous reading, and starts the
   * next one.
   * @param hostContainerId the container's ID, if it is on the host's network
   */
  poll(pid: number, hostContainerId?: string): boolean {
    if (this.#state === 'finished') return false
    if (!hostContainerId && !mayHaveTcpClient(this.#deps.kernelFiles, pid)) return false
    if (this.#state === 'open')
      this.#read(pid, hostContainerId).catch((error: unknown) => {
        this.#state = 'unknown'
        this.#deps.log.warn('cannot tell idle connections from requests; waiting for all of them', {
          error: messageOf(error),
        })
      })
    return true
  }

  async #read(pid: number, hostContainerId: string | undefined): Promise<void> {
    this.#state = 'reading'
    // Finding the owners of sockets scans every process on the host.
    const argv = inNamespace(pid, ...LIST, ...(hostContainerId && !this.#ports ? ['-p'] : []))
    const { code, stdout, stderr } = await this.#deps.commands.run(argv, undefined, TIMEOUT_MS)
    if (code !== 0) throw new Error(stderr.trim())
    const rows = [...stdout.matchAll(SOCKET)]
    const ports = (this.#ports ??= new Set(
      rows
        .filter(row => row[1] === 'LISTEN')
        .filter(row => !hostContainerId || this.#mayOwn(hostContainerId, row[5] ?? ''))
        .map(row => row[4]),
    ))
    const isOpen = rows.some(([, state, sendQueue, address = '', port, details = '']) => {
      // Other programs can connect to the loopback address only on the host's network.
      const isInternal = !hostContainerId && LOOPBACK.test(address)
      if (state !== 'ESTAB' || !ports.has(port) || isInternal) return false
      return sendQueue !== '0' || quietMs(details) < QUIET_MS
    })
    this.#state = isOpen ? 'open' : 'finished'
  }

  #mayOwn(containerId: string, details: string): boolean {
    const cgroups = [...details.matchAll(/,pid=(\d+),/g)].flatMap(
      ([, pid]) => this.#deps.kernelFiles.read(`/proc/${pid}/cgroup`) ?? [],
    )
    return cgroups.length === 0 || cgroups.some(each => each.includes(containerId))
  }
}

function quietMs(details: string): number {
  // ss omits values that are zero.
  const value = (name: string): number => Number(details.match(` ${name}:(\\d+)`)?.[1] ?? 0)
  return Math.min(value('lastrcv'), value('lastsnd'))
}
