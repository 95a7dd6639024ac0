// One simulated TCP connection.
import type { Caller } from '../../proto/service.ts'
import type { Duplex } from '../../runtime/duplex.ts'
import { StatusError } from '../../runtime/errors.ts'
import { End } from './end.ts'
import { CODECS, type Item, Lane } from './lane.ts'
import type { Network, Party, Service } from './network.ts'
import type { Life } from './time.ts'

const CONNECT_MS = 2_000
/** A server is much slower than its client to give up on a peer whose packets still arrive. */
const SERVER_TIMEOUT_MS = 20_000

/** A TCP connection that carries one stream. */
export class Pipe {
  readonly near: End
  readonly #network: Network
  readonly #address: string
  readonly #service: Service
  readonly #caller: Caller | undefined
  readonly #far: End
  readonly #up: Lane
  readonly #down: Lane

  constructor(
    network: Network,
    service: Service,
    from: Party,
    to: string,
    address: string,
    caller?: Caller,
  ) {
    this.#caller = caller
    this.#network = network
    this.#address = address
    this.#service = service
    const { up, down } = CODECS[service]
    this.near = new End(from.host, from.life, true)
    this.#far = new End(to, undefined, false)
    this.#up = new Lane(network, from.host, to, up, item => this.#arrives(item))
    this.#down = new Lane(network, to, from.host, down, item => this.#back(item))
    this.near.attach(this.#up, () => this.#closed())
    this.#far.attach(this.#down, () => this.#closed())
    this.#up.push({ kind: 'open' })
    network.timeline.after(CONNECT_MS, () => {
      if (this.#far.life === undefined) this.near.finish(unavailable('no connection in time'))
    })
  }

  between(from: string, to: string): boolean {
    const { near } = this
    return (
      (near.host === from && this.#far.host === to) || (near.host === to && this.#far.host === from)
    )
  }

  openEnds(life: Life): number {
    return [this.near, this.#far].filter(end => end.life === life && !end.ended).length
  }

  touches(host: string): boolean {
    return this.near.host === host || this.#far.host === host
  }

  /**
   * Called when a link is cut. Each end closes the connection if its keepalive timeout expires
   * before the link heals.
   */
  doubt(): void {
    for (const end of [this.near, this.#far]) {
      const expire = (): void => {
        if (!this.#whole()) end.finish(unavailable('keepalive watchdog timeout'))
      }
      this.#network.timeline.after(this.#network.keepaliveMs(), () => {
        if (this.#whole()) return
        if (end === this.#far && this.#network.passes(this.near.host, end.host))
          this.#network.timeline.after(SERVER_TIMEOUT_MS, expire)
        else expire()
      })
    }
  }

  pump(): void {
    this.#up.pump()
    this.#down.pump()
  }

  died(life: Life): void {
    const reset: Item = { kind: 'end', error: unavailable('connection reset by peer') }
    if (this.near.life === life && !this.near.ended) {
      this.near.vanish()
      this.#up.push(reset)
    }
    if (this.#far.life === life && !this.#far.ended) {
      this.#far.vanish()
      this.#down.push(reset)
    }
    this.#closed()
  }

  #whole(): boolean {
    const { host } = this.near
    return this.#network.passes(host, this.#far.host) && this.#network.passes(this.#far.host, host)
  }

  #arrives(item: Item): void {
    if (item.kind === 'open') return this.#open()
    if (this.#far.life === undefined) return
    if (this.#far.ended && item.kind === 'message') this.#down.push(reset())
    // A client that closes with an error cancels its call, so the server sees only that the stream
    // has closed.
    else if (item.kind === 'end')
      this.#far.finish(item.error?.code === 'Unavailable' ? item.error : undefined)
    else this.#far.receive(item.data)
  }

  #back(item: Item): void {
    if (item.kind === 'end') this.near.finish(item.error)
    else if (item.kind === 'message' && this.near.ended) this.#up.push(reset())
    else if (item.kind === 'message') this.near.receive(item.data)
  }

  #open(): void {
    const server = this.#network.server(this.#address)
    // An agent responds to a query and closes the stream without waiting for the server.
    const isResponse = this.near.isHalfClosed && this.#service === 'Dispatcher.stream'
    if (!server || (this.near.ended && !isResponse) || this.#far.ended) {
      this.#down.push({ kind: 'end', error: unavailable(`connection to ${this.#address} refused`) })
      return
    }
    this.#far.life = server.life
    server.life.run(() =>
      server.accept(
        this.#service,
        this.#far as unknown as Duplex<never, never>,
        this.near.host,
        this.#caller,
      ),
    )
  }

  #closed(): void {
    if (
      this.near.ended &&
      (this.#far.ended || this.#far.life === undefined) &&
      !this.#up.busy &&
      !this.#down.busy
    )
      this.#network.forget(this)
  }
}

function unavailable(message: string): StatusError {
  return new StatusError('Unavailable', message)
}

function reset(): Item {
  return { kind: 'end', error: unavailable('connection reset by peer') }
}
