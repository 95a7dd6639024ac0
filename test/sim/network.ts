// Simulates TCP streams between hosts in virtual time. Messages arrive delayed but in order, unless
// the stream breaks. A partitioned link buffers data until it heals or both ends time out.
import type { Caller } from '../../proto/service.ts'
import type { Duplex } from '../../runtime/duplex.ts'
import type { Random } from '../../runtime/random.ts'
import { Pipe } from './pipe.ts'
import type { Life, Timeline } from './time.ts'

export type Service = 'Dispatcher.session' | 'Dispatcher.stream' | 'Raft.messages'

/** A process on a host, as seen by the simulated network. */
export interface Party {
  readonly host: string
  readonly life: Life
}

/** Accepts a stream that the host `from` opened, possibly on behalf of `caller`. */
export type Accept = (
  service: Service,
  stream: Duplex<never, never>,
  from: string,
  caller?: Caller,
) => void

export interface Weather {
  readonly minDelayMs: number
  readonly maxDelayMs: number
  /** Whether messages are encoded and decoded, as on a real network. */
  readonly encoded: boolean
}

const KEEPALIVE_MIN_MS = 2_000
const KEEPALIVE_MAX_MS = 4_000

export class Network {
  readonly timeline: Timeline
  readonly random: Random
  readonly weather: Weather
  delivered = 0
  /** Additional time that each round trip takes. */
  roundTripMs = 0
  /** When a partition last ended or a host was last powered on. */
  healedAtMs = -Infinity
  readonly #servers = new Map<string, Party & { readonly accept: Accept }>()
  /** The time at which each link was cut, keyed by "from to". */
  readonly #cuts = new Map<string, number>()
  readonly #down = new Set<string>()
  readonly #pipes = new Set<Pipe>()

  constructor(timeline: Timeline, random: Random, weather: Weather) {
    this.timeline = timeline
    this.random = random
    this.weather = weather
  }

  /** Returns the number of open streams that belong to a process. */
  openStreams(life: Life): number {
    return [...this.#pipes].reduce((sum, pipe) => sum + pipe.openEnds(life), 0)
  }

  listen(address: string, party: Party, accept: Accept): void {
    this.#servers.set(address, { ...party, accept })
  }

  server(address: string): (Party & { readonly accept: Accept }) | undefined {
    const server = this.#servers.get(address)
    return server?.life.ended ? undefined : server
  }

  /** Opens a stream to `address`. A failure to connect is reported by closing the stream. */
  dial<In, Out>(from: Party, address: string, service: Service, caller?: Caller): Duplex<In, Out> {
    const to = this.#servers.get(address)?.host ?? address
    const pipe = new Pipe(this, service, from, to, address, caller)
    this.#pipes.add(pipe)
    return pipe.near as unknown as Duplex<In, Out>
  }

  forget(pipe: Pipe): void {
    this.#pipes.delete(pipe)
  }

  /** Blocks all traffic from one host to the other until the network heals. */
  cut(from: string, to: string): void {
    const link = `${from} ${to}`
    if (from === to || this.#cuts.has(link)) return
    this.#cuts.set(link, this.timeline.monotonic())
    for (const pipe of this.#pipes) if (pipe.between(from, to)) pipe.doubt()
  }

  heal(): void {
    if (this.#cuts.size > 0) this.healedAtMs = this.timeline.monotonic()
    this.#cuts.clear()
    for (const pipe of this.#pipes) pipe.pump()
  }

  /** Whether traffic can currently flow from one host to the other. */
  passes(from: string, to: string): boolean {
    if (this.#cuts.size === 0 && this.#down.size === 0) return true
    return !this.#cuts.has(`${from} ${to}`) && !this.#down.has(from) && !this.#down.has(to)
  }

  /**
   * Whether a new stream can reach host `to`. A handshake needs both directions, but until its
   * keepalive fails, an existing connection can carry new streams in one direction.
   */
  opens(from: string, to: string): boolean {
    const cutAtMs = this.#cuts.get(`${to} ${from}`) ?? Infinity
    return this.timeline.monotonic() - cutAtMs < KEEPALIVE_MAX_MS
  }

  /**
   * Returns true if host `to` is reachable from host `from`, regardless of whether a daemon is
   * running on `to`.
   */
  async answers(from: string, to: string): Promise<boolean> {
    await new Promise<void>(resolve => this.timeline.after(2 * this.delayMs(), resolve))
    return this.passes(from, to) && this.passes(to, from)
  }

  /**
   * Called when a process has died. Its kernel resets the process's connections, unless the whole
   * host is down.
   */
  died(life: Life): void {
    for (const pipe of this.#pipes) pipe.died(life)
  }

  /** Marks the host as powered off, so that it neither sends nor receives traffic. */
  hostDown(host: string): void {
    this.#down.add(host)
    for (const pipe of this.#pipes) if (pipe.touches(host)) pipe.doubt()
  }

  hostUp(host: string): void {
    if (this.#down.delete(host)) this.healedAtMs = this.timeline.monotonic()
    for (const pipe of this.#pipes) pipe.pump()
  }

  delayMs(): number {
    const { minDelayMs, maxDelayMs } = this.weather
    return this.roundTripMs / 2 + minDelayMs + this.random.next() * (maxDelayMs - minDelayMs)
  }

  keepaliveMs(): number {
    return KEEPALIVE_MIN_MS + this.random.next() * (KEEPALIVE_MAX_MS - KEEPALIVE_MIN_MS)
  }
}
