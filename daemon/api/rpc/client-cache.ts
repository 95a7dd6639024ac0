import type * as grpc from '@grpc/grpc-js'
import { InterceptingCall, type Interceptor } from '@grpc/grpc-js'

interface Entry {
  readonly client: grpc.Client
  readonly calls: OpenCalls
}

/**
 * Closing a grpc-js client aborts its open calls. The client closes the HTTP/2 session gracefully
 * but leaves the keepalive timer running. Node.js cancels pings on a closed session, so the next
 * ping fails, and grpc-js then drops every call with "Connection dropped".
 * Counts a client's open calls, so that the client can be closed after the last call finishes.
 */
class OpenCalls {
  #count = 0
  readonly #waiting: (() => void)[] = []

  /** The interceptor to pass in the gRPC client's `interceptors` option. */
  readonly interceptor: Interceptor = (options, nextCall) =>
    new InterceptingCall(nextCall(options), {
      start: (metadata, _listener, next) => {
        this.#count += 1
        next(metadata, {
          onReceiveStatus: (status, pass) => {
            this.#finished()
            pass(status)
          },
        })
      },
    })

  /** Calls `listener` once, as soon as no call is open. */
  whenIdle(listener: () => void): void {
    if (this.#count === 0) listener()
    else this.#waiting.push(listener)
  }

  #finished(): void {
    this.#count -= 1
    if (this.#count === 0) for (const listener of this.#waiting.splice(0)) listener()
  }
}

/** A cache of gRPC clients. A client can be replaced without interrupting its open calls. */
export class ClientCache {
  readonly #current = new Map<string, Entry>()
  /** Clients that have been replaced but still have open calls. */
  readonly #retired = new Set<grpc.Client>()

  /** @param create creates a client on a cache miss. It must pass `options` to the new client. */
  get<C extends grpc.Client>(key: string, create: (options: grpc.ClientOptions) => C): C {
    const known = this.#current.get(key)
    if (known) return known.client as C
    const calls = new OpenCalls()
    const client = create({ interceptors: [calls.interceptor] })
    this.#current.set(key, { client, calls })
    return client
  }

  /**
   * Closes the clients that match the predicate. Their open calls fail at the next keepalive ping.
   */
  evict(matches: (key: string, client: grpc.Client) => boolean): void {
    for (const [key, { client }] of this.#current) {
      if (!matches(key, client)) continue
      this.#current.delete(key)
      client.close()
    }
  }

  /**
   * Retires the cached clients, so that future calls create new ones. Each retired client is closed
   * after its last call finishes.
   */
  retire(): void {
    for (const { client, calls } of this.#current.values()) {
      this.#retired.add(client)
      calls.whenIdle(() => {
        if (this.#retired.delete(client)) client.close()
      })
    }
    this.#current.clear()
  }

  /** Closes all clients, retired ones included. */
  close(): void {
    this.evict(() => true)
    for (const client of this.#retired) client.close()
    this.#retired.clear()
  }
}
