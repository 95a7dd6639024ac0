// Controls the relay (main.ts), and keeps it running while the node has ports for it.
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import type { RelayedPort } from '../../agent/network/plan/balance.ts'
import type { PortRelay, RelayDeps, RelayResult } from '../../agent/network/ports/relay.ts'
import { bindingName, type PortBinding } from '../../agent/network/ports/sockets.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { messageOf } from '../../runtime/errors.ts'
import { observeResource, resourceLimit } from '../../runtime/resources.ts'
import { type HelperProgram, startHelper } from '../process/helper.ts'
import { RELAY_NAME } from '../process/helper-order.ts'
import { type PortRelayRequest, type PortRelayResponse, relaySocket } from './protocol.ts'

const TIMEOUT_MS = 10_000
/** A relay that cannot start must not delay every change of the kernel. */
const RETRY_MS = 10_000
/** An unchanged request is repeated this often at most, to read the counters. */
const REFRESH_MS = 2_000

export interface RelayProcessDeps extends Pick<RelayDeps, 'clock' | 'registry'> {
  readonly relayed: (result: RelayResult, count: number) => void
}

interface Link {
  readonly socket: Socket
  readonly lines: AsyncIterator<string, undefined>
  last?: { readonly line: string; readonly atMs: number; readonly response: PortRelayResponse }
}

export class RelayProcess implements PortRelay {
  readonly #deps: RelayProcessDeps
  readonly #program: HelperProgram
  readonly #gone = new Set<string>()
  readonly #unobserve: readonly (() => void)[]
  #ports: readonly RelayedPort[] = []
  #link: Link | undefined
  #failure = { atMs: -Infinity, reason: '' }
  /** True at first, because an earlier daemon may have left a relay. */
  #mayHavePorts = true

  constructor(deps: RelayProcessDeps, program: HelperProgram) {
    this.#deps = deps
    this.#program = program
    this.#unobserve = (['connections', 'flows'] as const).map(kind =>
      observeResource(
        deps.registry,
        `port_${kind}`,
        () => this.#link?.last?.response.usage[kind] ?? 0,
      ),
    )
  }

  serve(ports: readonly RelayedPort[]): void {
    this.#ports = ports
  }

  gone(addresses: ReadonlySet<string>): void {
    if (this.#ports.length > 0) for (const address of addresses) this.#gone.add(address)
  }

  async bind(bindings: readonly PortBinding[]): Promise<ReadonlyMap<string, string>> {
    const { clock, registry } = this.#deps
    const gone = [...this.#gone]
    this.#gone.clear()
    const isNeeded = bindings.length > 0 || (this.#mayHavePorts && this.#program.runningPid())
    this.#mayHavePorts = bindings.length > 0
    const limits = {
      connections: resourceLimit(registry, 'port_connections'),
      flows: resourceLimit(registry, 'port_flows'),
    }
    const request = { bindings, ports: this.#ports, gone, limits }
    try {
      if (isNeeded && clock.monotonic() - this.#failure.atMs >= RETRY_MS)
        return new Map((await this.#deliver(request)).rejected)
    } catch (error) {
      const reason = `the ${RELAY_NAME} process failed (${messageOf(error)})`
      this.#failure = { atMs: clock.monotonic(), reason }
    } finally {
      // Without ports and a daemon, the relay exits after its last connection.
      if (bindings.length === 0) this.#disconnect()
    }
    return new Map(bindings.map(binding => [bindingName(binding), this.#failure.reason]))
  }

  async stop(): Promise<void> {
    for (const unobserve of this.#unobserve) unobserve()
    this.#disconnect()
  }

  #deliver(request: PortRelayRequest): Promise<PortRelayResponse> {
    const limited = <T>(work: Promise<T>): Promise<T> =>
      withTimeout(this.#deps.clock, TIMEOUT_MS, RELAY_NAME, work)
    const send = (): Promise<PortRelayResponse> =>
      limited(this.#send(request)).catch((error: unknown) => {
        this.#disconnect()
        throw error
      })
    const restart = async (): Promise<PortRelayResponse> => {
      this.#program.kill()
      await limited(startHelper(this.#program.spawn()))
      return send()
    }
    // One timeout is no reason to end the relay's connections: the daemon may have been suspended.
    return send().catch(send).catch(restart)
  }

  async #send(request: PortRelayRequest): Promise<PortRelayResponse> {
    const [line, atMs] = [`${JSON.stringify(request)}\n`, this.#deps.clock.monotonic()]
    const link = (this.#link ??= await this.#connect())
    const { socket, lines, last } = link
    if (last?.line === line && atMs - last.atMs < REFRESH_MS && socket.readable)
      return last.response
    socket.write(line)
    const { value } = await lines.next()
    if (value === undefined) throw new Error('it closed its socket')
    const response = JSON.parse(value) as PortRelayResponse
    link.last = { line, atMs, response }
    for (const [result, count] of response.results) this.#deps.relayed(result, count)
    return response
  }

  async #connect(): Promise<Link> {
    // The next read reports an error.
    const socket = connect(relaySocket(this.#program.pidFile)).on('error', () => undefined)
    await once(socket, 'connect')
    const reader = createInterface({ input: socket }).on('error', () => undefined)
    return { socket, lines: reader[Symbol.asyncIterator]() }
  }

  #disconnect(): void {
    this.#link?.socket.destroy()
    this.#link = undefined
  }
}
