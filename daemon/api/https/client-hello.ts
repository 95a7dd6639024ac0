// Reads the server name and the application protocols from the first record of a TLS connection
// (RFC 8446, section 4.1.2).

const RECORD_HEADER_BYTES = 5
const MAX_RECORD_BYTES = 2 ** 14
export const HANDSHAKE_RECORD = 22
/** The handshake message's type and length, the protocol version, and the client's random value. */
const FIXED_BYTES = 1 + 3 + 2 + 32
const SERVER_NAME_EXTENSION = 0
const ALPN_EXTENSION = 16

export interface ClientHello {
  /** In lowercase. Empty if the client sent none. */
  readonly serverName: string
  readonly protocols: readonly string[]
}

const UNREADABLE: ClientHello = { serverName: '', protocols: [] }

/**
 * Returns undefined if the record is incomplete. Malformed input gives an empty result, and is left
 * for OpenSSL to reject.
 */
export function readClientHello(bytes: Buffer): ClientHello | undefined {
  if (bytes.length < RECORD_HEADER_BYTES) return undefined
  const length = bytes.readUInt16BE(3)
  if (bytes[0] !== HANDSHAKE_RECORD || length > MAX_RECORD_BYTES) return UNREADABLE
  if (bytes.length < RECORD_HEADER_BYTES + length) return undefined
  try {
    return helloOf(new TlsReader(bytes.subarray(RECORD_HEADER_BYTES, RECORD_HEADER_BYTES + length)))
  } catch (error) {
    if (error instanceof RangeError) return UNREADABLE
    throw error
  }
}

function helloOf(message: TlsReader): ClientHello {
  message.take(FIXED_BYTES)
  // Skip the session ID, the cipher suites and the compression methods.
  for (const lengthBytes of [1, 2, 1]) message.vector(lengthBytes)
  let serverName = ''
  const protocols: string[] = []
  for (const extensions = message.vector(2); !extensions.isEmpty;) {
    const [type, data] = [extensions.number(2), extensions.vector(2)]
    if (type === SERVER_NAME_EXTENSION) {
      const names = data.vector(2)
      names.take(1) // The name type, which is always "host name".
      serverName = names.vector(2).text.toLowerCase()
    } else if (type === ALPN_EXTENSION)
      for (const list = data.vector(2); !list.isEmpty;) protocols.push(list.vector(1).text)
  }
  return { serverName, protocols }
}

/** Consumes a buffer from its start. Reading past the end throws a RangeError. */
class TlsReader {
  #rest: Buffer

  constructor(bytes: Buffer) {
    this.#rest = bytes
  }

  get isEmpty(): boolean {
    return this.#rest.length === 0
  }

  get text(): string {
    return this.#rest.toString('latin1')
  }

  take(count: number): Buffer {
    if (count > this.#rest.length) throw new RangeError('the TLS message is truncated')
    const taken = this.#rest.subarray(0, count)
    this.#rest = this.#rest.subarray(count)
    return taken
  }

  number(bytes: number): number {
    return this.take(bytes).readUIntBE(0, bytes)
  }

  /** Reads a field that is prefixed with its length. */
  vector(lengthBytes: number): TlsReader {
    return new TlsReader(this.take(this.number(lengthBytes)))
  }
}
