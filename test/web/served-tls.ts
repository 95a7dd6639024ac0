import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, connect } from 'node:net'
import { pipeline } from 'node:stream'
import { createServer } from 'node:tls'
import type { Test } from 'tap'

const SELF_SIGNED = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=console -keyout -'

/** Terminates TLS for a local HTTP port until the test ends, and returns the TLS port. */
export async function serveTls(t: Test, port: number): Promise<number> {
  const pem = execFileSync('openssl', SELF_SIGNED.split(' '), { stdio: 'pipe' })
  const server = createServer({ key: pem, cert: pem }, socket =>
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => undefined),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  return (server.address() as AddressInfo).port
}
