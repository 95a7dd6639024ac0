// A gRPC echo service and its client, both with the default settings of grpc-js.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { Readable, type Writable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import * as grpc from '@grpc/grpc-js'

const raw = (bytes: Buffer): Buffer => bytes
const CODEC = {
  requestSerialize: raw,
  requestDeserialize: raw,
  responseSerialize: raw,
  responseDeserialize: raw,
}
const METHODS = {
  call: { ...CODEC, path: '/test.Echo/Call', requestStream: false, responseStream: false },
  feed: { ...CODEC, path: '/test.Echo/Feed', requestStream: false, responseStream: true },
  chat: { ...CODEC, path: '/test.Echo/Chat', requestStream: true, responseStream: true },
}

function requestOf(requestBytes: number, replyBytes: number, code: grpc.status): Buffer {
  const request = Buffer.alloc(Math.max(5, requestBytes))
  request.writeUInt32BE(replyBytes)
  request.writeUInt8(code, 4)
  return request
}

function repeated(messages: number, bytes: number): Readable {
  return Readable.from(Array<Buffer>(messages).fill(Buffer.alloc(bytes)))
}

export interface EchoServer {
  readonly port: number
  stop(): void
}

export interface EchoServerOptions {
  readonly address?: string
  /** A certificate and its key, to serve TLS. */
  readonly pem?: string
}

export async function startEchoServer({
  address = '127.0.0.1:0',
  pem,
}: EchoServerOptions = {}): Promise<EchoServer> {
  const server = new grpc.Server()
  const call: grpc.handleUnaryCall<Buffer, Buffer> = ({ request }, respond) => {
    const code = request.readUInt8(4)
    if (code === 0) respond(null, Buffer.alloc(request.readUInt32BE()))
    else respond({ code, details: 'as requested' })
  }
  const chat: grpc.handleBidiStreamingCall<Buffer, Buffer> = stream =>
    void stream.pipe<Writable>(stream)
  const feed: grpc.handleServerStreamingCall<Buffer, Buffer> = stream =>
    void repeated(Math.ceil(stream.request.readUInt32BE() / 16_384), 16_384).pipe<Writable>(stream)
  server.addService(METHODS, { call, feed, chat })
  const keys = Buffer.from(pem ?? '')
  const credentials = pem
    ? grpc.ServerCredentials.createSsl(null, [{ private_key: keys, cert_chain: keys }])
    : grpc.ServerCredentials.createInsecure()
  const port = await promisify(server.bindAsync.bind(server))(address, credentials)
  return { port, stop: () => server.forceShutdown() }
}

/** Uses one connection. Each method rejects if its call fails or has not ended by the deadline. */
export class EchoClient {
  readonly #client: grpc.Client
  readonly #deadlineMs: number
  readonly #unread: grpc.ClientReadableStream<Buffer>[] = []

  /** @param pem the proxy's certificate for the host */
  constructor(port: number, host: string, pem: string, deadlineMs = 20_000) {
    this.#deadlineMs = deadlineMs
    this.#client = new grpc.Client(
      `127.0.0.1:${port}`,
      grpc.credentials.createSsl(Buffer.from(pem)),
      {
        'grpc.ssl_target_name_override': host,
        'grpc.default_authority': host,
        'grpc.use_local_subchannel_pool': 1,
      },
    )
  }

  /** Returns the size of the reply. @param code the status with which the server responds */
  call(requestBytes: number, replyBytes: number, code = grpc.status.OK): Promise<number> {
    const request = requestOf(requestBytes, replyBytes, code)
    const { path } = METHODS.call
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(path, raw, raw, request, this.#options(), (error, reply) =>
        reply ? resolve(reply.length) : reject(error ?? new Error('no reply')),
      )
    })
  }

  /** Sends each message after the previous one has returned. Returns how many were unchanged. */
  async converse(messages: number, bytes: number): Promise<number> {
    const stream = this.#chat()
    const replies = stream[Symbol.asyncIterator]() as AsyncIterator<Buffer, undefined>
    let unchanged = 0
    for (let sent = 0; sent < messages; sent++) {
      const message = randomBytes(bytes)
      stream.write(message)
      if ((await replies.next()).value?.equals(message)) unchanged++
    }
    await Promise.all([once(stream.end(), 'status'), replies.next()])
    return unchanged
  }

  /** Sends messages without waiting for the replies. Returns how many bytes came back. */
  async flood(messages: number, bytes: number): Promise<number> {
    const stream = this.#chat()
    repeated(messages, bytes).pipe<Writable>(stream)
    let received = 0
    for await (const reply of stream) received += (reply as Buffer).length
    return received
  }

  /** Requests a stream of about this size, and reads nothing after its first message. */
  async stopReading(bytes: number): Promise<void> {
    const request = requestOf(0, bytes, grpc.status.OK)
    const stream = this.#client.makeServerStreamRequest(METHODS.feed.path, raw, raw, request)
    this.#unread.push(stream)
    await once(
      stream.on('error', () => {}),
      'readable',
    )
  }

  close(): void {
    for (const stream of this.#unread) stream.cancel()
    this.#client.close()
  }

  #chat(): grpc.ClientDuplexStream<Buffer, Buffer> {
    return this.#client.makeBidiStreamRequest(METHODS.chat.path, raw, raw, this.#options())
  }

  #options(): grpc.CallOptions {
    return { deadline: Date.now() + this.#deadlineMs }
  }
}

/**
 * Returns the distinct results of several rounds of concurrent calls. Their starts are staggered,
 * so that one reply ends before the next one arrives.
 */
export async function resultsOf(
  rounds: number,
  concurrency: number,
  call: () => Promise<number>,
): Promise<readonly (number | string)[]> {
  const results = new Set<number | string>()
  for (let round = 0; round < rounds && results.size < 2; round++) {
    const calls = Array.from({ length: concurrency }, (_, at) =>
      sleep(3 * at)
        .then(call)
        .catch(String),
    )
    for (const result of await Promise.all(calls)) results.add(result)
  }
  return [...results]
}
