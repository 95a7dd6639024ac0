// The wire: streams over TCP between hosts in virtual time. What is sent arrives late but in order,
// or the stream breaks; a cut link holds bytes back until it heals or both ends give up.
import type { Duplex } from '../../runtime/duplex.ts'
import type { Random } from '../../runtime/random.ts'
import { Pipe } from './pipe.ts'
import type { Life, Timeline } from './time.ts'

export type Service = 'Dispatcher.session' | 'Dispatcher.stream' | 'Raft.messages'

/** A process on a host, as the network knows it. */
export interface Party {
  readonly host: string
  readonly life: Life
}

/** Takes a stream that `from` opened. */
export type Accept = (service: Service, stream: Duplex<never, never>, from: string) => void

export interface Weather {
  readonly minDelayMs: number
  readonly maxDelayMs: number
  /** Messages go through their codecs, as on a real wire. */
  readonly encoded: boolean
}

const KEEPALIVE_MIN_MS = 2_000
const KEEPALIVE_MAX_MS = 4_000

export class Network {
  readonly timeline: Timeline
  readonly random: Random
  readonly weather: Weather
  delivered = 0
  readonly #servers = new Map<string, Party & { readonly accept: Accept }>()
  /** "from to" → when it was cut. */
  readonly #cuts = new Map<string, number>()
  readonly #down = new Set<string>()
  readonly #pipes = new Set<Pipe>()

  constructor(timeline: Timeline, random: Random, weather: Weather) {
    this.timeline = timeline
    this.random = random
    this.weather = weather
  }

  /** Number of streams that a process has open. */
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

  /** A stream to `address`; failures show as its end. */
  dial<In, Out>(from: Party, address: string, service: Service): Duplex<In, Out> {
    const to = this.#servers.get(address)?.host ?? address
    const pipe = new Pipe(this, service, from, to, address)
    this.#pipes.add(pipe)
    return pipe.near as unknown as Duplex<In, Out>
  }

  forget(pipe: Pipe): void {
    this.#pipes.delete(pipe)
  }

  /** Nothing passes from one host to the other, until healed. */
  cut(from: string, to: string): void {
    const link = `${from} ${to}`
    if (from === to || this.#cuts.has(link)) return
    this.#cuts.set(link, this.timeline.monotonic())
    for (const pipe of this.#pipes) if (pipe.between(from, to)) pipe.doubt()
  }

  heal(): void {
    this.#cuts.clear()
    for (const pipe of this.#pipes) pipe.pump()
  }

  /** Whether bytes can go from one host to the other now. */
  passes(from: string, to: string): boolean {
    return !this.#cuts.has(`${from} ${to}`) && !this.#down.has(from) && !this.#down.has(to)
  }

  /** Whether `to` answers `from`, with a daemon or without. */
  async answers(from: string, to: string): Promise<boolean> {
    await new Promise<void>(resolve => this.timeline.after(2 * this.delayMs(), resolve))
    return this.passes(from, to) && this.passes(to, from)
  }

  /** A process is gone. Its kernel says so to the other ends, unless the whole host went silent. */
  died(life: Life): void {
    for (const pipe of this.#pipes) pipe.died(life)
  }

  /** The host is off: nothing comes from it and nothing reaches it. */
  hostDown(host: string): void {
    this.#down.add(host)
    for (const pipe of this.#pipes) if (pipe.touches(host)) pipe.doubt()
  }

  hostUp(host: string): void {
    this.#down.delete(host)
    for (const pipe of this.#pipes) pipe.pump()
  }

  delayMs(): number {
    const { minDelayMs, maxDelayMs } = this.weather
    return minDelayMs + this.random.next() * (maxDelayMs - minDelayMs)
  }

  keepaliveMs(): number {
    return KEEPALIVE_MIN_MS + this.random.next() * (KEEPALIVE_MAX_MS - KEEPALIVE_MIN_MS)
  }
}
