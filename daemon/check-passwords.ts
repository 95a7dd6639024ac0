// The password checker, which verifies basic auth passwords for HAProxy and outlives the daemon.
// Usage: check-passwords DIRECTORY [UID GID]
// Each connection carries one line with HASH:PASSWORD in base64. The response is a line with
// "match", "mismatch" or "error".
import { once } from 'node:events'
import { chownSync, existsSync, renameSync, statSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import pLimit from 'p-limit'
import { CONFIG_FILE, PASSWORD_SOCKET } from '../agent/proxy/haproxy/types.ts'
import { messageOf } from '../runtime/errors.ts'
import { passwordMatches } from './proxy/password-hashes.ts'

const MAX_CONNECTIONS = 64
const MAX_REQUEST_BYTES = 1_024
const IDLE_TIMEOUT_MS = 30_000
const POLL_MS = 500

/** Anyone can trigger checks, so together they use at most one core. */
const mutex = pLimit(1)

function serve(socket: Socket): void {
  let request = ''
  const close = (): void => void socket.destroy()
  socket.setTimeout(IDLE_TIMEOUT_MS, close).on('error', close)
  socket.on('data', (chunk: Buffer) => {
    request += chunk.toString('latin1')
    if (request.length > MAX_REQUEST_BYTES || mutex.pendingCount >= MAX_CONNECTIONS) close()
    else if (request.endsWith('\n'))
      mutex(check, Buffer.from(request, 'base64')).then(result => socket.end(`${result}\n`), close)
  })
}

async function check(request: Buffer): Promise<string> {
  const colon = request.indexOf(':')
  try {
    const hash = request.toString('latin1', 0, colon)
    return (await passwordMatches(request.subarray(colon + 1), hash)) ? 'match' : 'mismatch'
  } catch (error) {
    process.stderr.write(`failed to check a password: ${messageOf(error)}\n`)
    return 'error'
  }
}

const [dir = '.', uid, gid] = process.argv.slice(2)
const [path, temporary] = [join(dir, PASSWORD_SOCKET), join(dir, `passwords.${process.pid}`)]
const server = createServer(serve)
server.maxConnections = MAX_CONNECTIONS
process.umask(0o177)
await once(server.listen(temporary), 'listening')
const { ino } = statSync(temporary)
if (uid) chownSync(temporary, Number(uid), Number(gid))
// Takes over from the previous checker without a gap.
renameSync(temporary, path)
if (uid) {
  process.setgroups?.([])
  process.setgid?.(Number(gid))
  process.setuid?.(Number(uid))
}

// Exits after its last check once it has been replaced, or the proxy's files have been removed.
const timer = setInterval(() => {
  const hasProxy = existsSync(join(dir, CONFIG_FILE))
  if (hasProxy && statSync(path, { throwIfNoEntry: false })?.ino === ino) return
  clearInterval(timer)
  server.close()
}, POLL_MS)
