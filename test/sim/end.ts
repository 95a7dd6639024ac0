// One end of a simulated stream.
import type { Duplex } from '../../runtime/duplex.ts'
import type { StatusError } from '../../runtime/errors.ts'
import { type EndListener, EndSignal, Inbox } from '../../runtime/listeners.ts'
import type { Lane } from './lane.ts'
import type { Life } from './time.ts'

/** One end of a stream, in one process. */
export class End implements Duplex<unknown, unknown> {
  readonly host: string
  /** The process that owns this end. Undefined until the server has accepted the stream. */
  life: Life | undefined
  /** True if its process has closed this end without an error, so what it sent is delivered. */
  isHalfClosed = false
  readonly #isClient: boolean
  #lane: Lane | undefined
  #closed: () => void = () => undefined
  #ended = false
  readonly #inbox = new Inbox<unknown>()
  readonly #end = new EndSignal()

  constructor(host: string, life: Life | undefined, isClient: boolean) {
    this.host = host
    this.life = life
    this.#isClient = isClient
  }

  attach(lane: Lane, closed: () => void): void {
    this.#lane = lane
    this.#closed = closed
  }

  get ended(): boolean {
    return this.#ended
  }

  get backlog(): number {
    return this.#lane?.backlog ?? 0
  }

  send(message: unknown): void {
    if (!this.#ended && !this.life?.ended) this.#lane?.push({ kind: 'message', data: message })
  }

  end(error?: StatusError): void {
    if (this.#ended || this.life?.ended) return
    this.isHalfClosed = error === undefined
    // A client that ends with an error cancels the call, so it sends no status.
    this.#lane?.push({ kind: 'end', error: this.#isClient ? undefined : error })
    this.#settle(error)
  }

  onMessage(listener: (message: unknown) => void): void {
    this.#inbox.listen(listener)
  }

  onEnd(listener: EndListener): void {
    this.#end.listen(listener)
  }

  receive(message: unknown): void {
    this.life?.run(() => {
      if (!this.#ended) this.#inbox.push(message)
    })
  }

  /** Closes this end because the peer or the kernel has terminated the stream. */
  finish(error: StatusError | undefined): void {
    if (this.life === undefined) this.#ended = true
    else this.life.run(() => this.#settle(error))
  }

  /**
   * Closes this end of the stream without notifying anyone, because the process that owns it has
   * died.
   */
  vanish(): void {
    this.#ended = true
  }

  #settle(error: StatusError | undefined): void {
    if (this.#ended) return
    this.#ended = true
    this.#end.emit(error)
    this.#closed()
  }
}
