// One direction of a simulated connection.
import { type Codec, codec } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import type { StatusError } from '../../runtime/errors.ts'
import type { Network, Service } from './network.ts'

/**
 * Number of messages that a socket buffers for a receiver that is not reading. The sender sees any
 * additional messages as backlog.
 */
const SOCKET_MESSAGES = 64

export type AnyCodec = Codec<never>
export const CODECS: Readonly<Record<Service, { readonly up: AnyCodec; readonly down: AnyCodec }>> =
  {
    'Dispatcher.session': {
      up: codec(v1.AgentMessage) as AnyCodec,
      down: codec(v1.ManagerMessage) as AnyCodec,
    },
    'Dispatcher.stream': {
      up: codec(v1.StreamFrame) as AnyCodec,
      down: codec(v1.StreamFrame) as AnyCodec,
    },
    'Raft.messages': {
      up: codec(v1.RaftEnvelope) as AnyCodec,
      down: codec(v1.RaftEnvelope) as AnyCodec,
    },
  }

export type Item =
  | { readonly kind: 'open' }
  | { readonly kind: 'message'; readonly data: unknown }
  | { readonly kind: 'end'; readonly error: StatusError | undefined }

/** One direction of a connection. */
export class Lane {
  readonly #network: Network
  readonly #from: string
  readonly #to: string
  readonly #codec: AnyCodec
  readonly #deliver: (item: Item) => void
  readonly #queue: { readonly dueMs: number; readonly item: Item }[] = []
  #lastDueMs = 0
  #armed = false

  constructor(
    network: Network,
    from: string,
    to: string,
    wire: AnyCodec,
    deliver: (item: Item) => void,
  ) {
    this.#network = network
    this.#from = from
    this.#to = to
    this.#codec = wire
    this.#deliver = deliver
  }

  get backlog(): number {
    return Math.max(0, this.#queue.length - SOCKET_MESSAGES)
  }

  get busy(): boolean {
    return this.#queue.length > 0
  }

  push(item: Item): void {
    const { timeline, weather } = this.#network
    const packed: Item =
      item.kind === 'message' && weather.encoded
        ? { kind: 'message', data: this.#codec.encode(item.data as never) }
        : item
    this.#lastDueMs = Math.max(this.#lastDueMs, timeline.monotonic() + this.#network.delayMs())
    this.#queue.push({ dueMs: this.#lastDueMs, item: packed })
    this.#arm()
  }

  pump(): void {
    const { timeline, weather } = this.#network
    for (;;) {
      const next = this.#queue[0]
      if (next === undefined || next.dueMs > timeline.monotonic()) break
      // Delivery over a partitioned link resumes when the link heals.
      if (!this.#network.passes(this.#from, this.#to)) return
      if (next.item.kind === 'open' && !this.#network.opens(this.#from, this.#to)) return
      // A close is queued behind data that cannot be acknowledged.
      if (next.item.kind === 'end' && !this.#network.passes(this.#to, this.#from)) return
      this.#queue.shift()
      this.#network.delivered += 1
      const { item } = next
      this.#deliver(
        item.kind === 'message' && weather.encoded
          ? { kind: 'message', data: this.#codec.decode(item.data as Uint8Array) }
          : item,
      )
    }
    this.#arm()
  }

  #arm(): void {
    const next = this.#queue[0]
    if (next === undefined || this.#armed) return
    this.#armed = true
    const { timeline } = this.#network
    timeline.after(next.dueMs - timeline.monotonic(), () => {
      this.#armed = false
      this.pump()
    })
  }
}
