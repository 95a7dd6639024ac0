import type { StatusError } from '../../runtime/errors.ts'

/** A part of a request's body that flow control has not admitted yet. */
export interface UnsentPart {
  bytes: Buffer
  readonly isLast: boolean
  readonly onSent: (() => void) | undefined
}

/** The state of one HTTP/2 request and its response. A connection advances it. */
export class Exchange {
  readonly requestHeaders: Readonly<Record<string, string>>
  readonly unsent: UnsentPart[] = []
  /** The stream's ID, or 0 until the request has started. */
  id = 0
  /** How much the stream's send window differs from the server's initial window. */
  credit = 0
  isRequestSent = false
  /** Bytes that have been read, but not yet added to the stream's receive window again. */
  readBytes = 0
  /** The response's headers and trailers. */
  readonly headers = new Map<string, string>()
  #chunks: Buffer[] = []
  #end: { readonly error: StatusError | undefined } | undefined
  #wake: (() => void) | undefined

  constructor(requestHeaders: Readonly<Record<string, string>>) {
    this.requestHeaders = requestHeaders
  }

  get hasEnded(): boolean {
    return this.#end !== undefined
  }

  push(chunk: Buffer): void {
    this.#chunks.push(chunk)
    this.#wake?.()
  }

  /** Ends the response. The reader receives `error` after the chunks that have arrived. */
  end(error?: StatusError): void {
    this.#end ??= { error }
    this.#wake?.()
  }

  /** Waits for more of the response's body. Resolves with no chunks at its end. */
  async take(): Promise<readonly Buffer[]> {
    if (this.#chunks.length === 0 && !this.#end)
      await new Promise<void>(resolve => (this.#wake = resolve))
    if (this.#chunks.length === 0 && this.#end?.error) throw this.#end.error
    return this.#chunks.splice(0)
  }
}
