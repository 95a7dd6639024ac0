import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { type Socket, connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Like socketpair(2), which Node.js lacks. An error only closes the socket. */
export async function socketPair(): Promise<readonly [Socket, Socket]> {
  // Other users cannot enter this directory.
  const directory = await mkdtemp(join(tmpdir(), 'skein-'))
  const path = join(directory, 'pair')
  const server = createServer(socket => socket.on('error', () => undefined))
  try {
    await once(server.listen(path), 'listening')
    const near = connect(path).on('error', () => undefined)
    const [[far]] = await Promise.all([once(server, 'connection'), once(near, 'connect')])
    return [near, far as Socket]
  } finally {
    server.close()
    await rm(directory, { recursive: true, force: true })
  }
}
