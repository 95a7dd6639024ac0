// Goal: the key-value service in `example/` loses no acknowledged write when its leaders are
// killed, and accepts a fourth member.
// Method: run real processes with TLS. Set EXAMPLE=/somewhere/kv.mjs to run an installed copy, or
// NODE=/somewhere/node to use another Node binary.
import 'reflect-metadata'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import * as x509 from '@peculiar/x509'
import { build } from 'esbuild'
import t from 'tap'

const source = fileURLToPath(new URL('../example/kv.mjs', import.meta.url))
/** The timeout is generous because processes are slow on a busy machine. */
const LIMIT_MS = 120_000

interface Service {
  readonly url: string
  readonly process: ChildProcess
}

t.test('acknowledged writes survive killed leaders', { timeout: 600_000 }, async t => {
  const dir = t.testdir()
  await certify(dir)
  const program = process.env['EXAMPLE'] ?? (await bundled(dir))
  const ports = await freePorts(8)
  const addressOf = (id: number): string => `127.0.0.1:${ports[id]}`
  const running = new Map<number, Service>()
  t.teardown(() => {
    for (const service of running.values()) service.process.kill('SIGKILL')
  })
  const start = (id: number, members: readonly number[], ...more: readonly string[]): void => {
    const list = members.map(member => `${member}=${addressOf(member)}`)
    const args = [program, `${id}`, `${ports[id + 4]}`, ...list]
    const child = spawn(
      process.env['NODE'] ?? process.execPath,
      [...args, '--tls', dir, '--dir', dir, ...more],
      {
        env: { ...process.env, NODE_OPTIONS: '' },
        stdio: ['ignore', 'ignore', 'pipe'],
      },
    )
    child.stderr.resume()
    running.set(id, { url: `http://127.0.0.1:${ports[id + 4]}`, process: child })
  }
  const founders = [1, 2, 3]
  for (const id of founders) start(id, founders)

  let written = 0
  const write = async (id: number): Promise<void> => {
    const key = `k${++written}`
    await ask(running.get(id)?.url, `keys/${key}`, 'PUT', `value ${key}`)
  }
  for (const id of founders) await write(id)
  const killed = await leaderOf(running)
  running.get(killed)?.process.kill('SIGKILL')
  for (const id of founders) if (id !== killed) await write(id)
  start(killed, founders)
  await write(killed)

  start(4, [4], '--join')
  const leader = await leaderOf(running)
  await ask(running.get(leader)?.url, 'members/4', 'PUT', addressOf(4))
  for (const { url } of running.values())
    for (let n = 1; n <= written; n++) t.equal(await ask(url, `keys/k${n}`), `value k${n}`)

  for (const service of running.values()) {
    service.process.kill('SIGTERM')
    const [code] = (await once(service.process, 'exit')) as [number | null]
    t.equal(code, 0, 'it ends when asked to')
  }
})

/** Asks member 1 for the current leader, retrying until it reports one. */
async function leaderOf(running: ReadonlyMap<number, Service>): Promise<number> {
  for (;;) {
    const status = await ask(running.get(1)?.url, 'members')
    const { leader } = JSON.parse(status) as { leader?: number }
    if (leader !== undefined) return leader
    await sleep(20)
  }
}

/** Retries the request until it succeeds. All requests are idempotent. */
async function ask(url = '', path: string, method = 'GET', body?: string): Promise<string> {
  const endMs = performance.now() + LIMIT_MS
  for (;;) {
    try {
      const response = await fetch(`${url}/${path}`, {
        method,
        ...(body !== undefined && { body }),
      })
      const text = await response.text()
      if (response.ok) return text
      if (performance.now() > endMs)
        throw new Error(`${method} ${path}: ${response.status} ${text}`)
    } catch (error) {
      if (performance.now() > endMs) throw error
    }
    await sleep(20)
  }
}

/**
 * Bundles the example into one file of plain JavaScript, which starts much faster than the sources.
 */
async function bundled(dir: string): Promise<string> {
  const outfile = `${dir}/kv.mjs`
  await build({
    entryPoints: [source],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    conditions: ['development'],
  })
  return outfile
}

/** Creates one self-signed certificate for all members. */
async function certify(dir: string): Promise<void> {
  const signingAlgorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' }
  const keys = await crypto.subtle.generateKey(signingAlgorithm, true, ['sign', 'verify'])
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: 'CN=members',
    keys,
    signingAlgorithm,
    extensions: [new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: 'members' }])],
  })
  const key = await crypto.subtle.exportKey('pkcs8', keys.privateKey)
  await writeFile(`${dir}/key.pem`, x509.PemConverter.encode(key, 'PRIVATE KEY'))
  for (const name of ['cert', 'ca'])
    await writeFile(`${dir}/${name}.pem`, certificate.toString('pem'))
}

async function freePorts(count: number): Promise<readonly number[]> {
  const servers = Array.from({ length: count + 1 }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map(server => once(server, 'listening')))
  const ports = servers.map(server => (server.address() as { port: number }).port)
  await Promise.all(servers.map(server => new Promise(resolve => server.close(resolve))))
  return ports
}
