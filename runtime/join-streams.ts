import { Duplex, type Readable, type Writable } from 'node:stream'

/** Returns one stream that reads from `readable` and writes to `writable`. */
export function joinStreams(readable: Readable, writable: Writable): Duplex {
  // Node.js documents this pair, but its type declarations accept only a pair of web streams.
  return Duplex.from({ readable, writable } as never)
}
