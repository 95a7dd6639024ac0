// Goal: over SSH, gRPC and the Docker API share one ssh process and behave as they do locally, and
// every failure names its cause.
// Method: a script in place of ssh logs its arguments and runs the built `skein dial-stdio` on this
// machine, against a fake daemon. test/e2e/laptop.slow.test.ts uses a real SSH server.
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { connect } from '../../cli/connection.ts'
import { sshDaemon } from '../../cli/ssh/endpoint.ts'
import { systemClock } from '../../runtime/clock.ts'
import { systemRandom } from '../../runtime/random.ts'
import { FakeDaemon } from './fake-daemon.ts'

const CLI = resolve(import.meta.dirname, '../../dist/cli/main.js')
const DIAL = `for last; do :; done; echo Welcome; exec ${process.execPath} ${CLI} dial-stdio "$last"`
/** More than the flow control window. */
const LARGE = Buffer.alloc(6 * 2 ** 20, 'skein')
const interrupt = new AbortController().signal
const deps = { clock: systemClock, random: systemRandom, interrupt }

const failureOf = (host: string): Promise<unknown> =>
  connect(host, deps).catch((error: unknown) => error)

/** Makes `script` the only program in the PATH, under the name ssh. */
function withSsh(t: Test, script: string): { dir: string; logins: () => readonly string[] } {
  const dir = mkdtempSync(join(tmpdir(), 'skein-ssh-'))
  const path = process.env['PATH']
  const content = `#!/bin/sh\necho "$$ $*" >> ${dir}/log\n${script}\n`
  writeFileSync(join(dir, 'ssh'), content, { mode: 0o700 })
  process.env['PATH'] = dir
  t.teardown(() => {
    process.env['PATH'] = path
    rmSync(dir, { recursive: true })
  })
  return { dir, logins: () => readFileSync(join(dir, 'log'), 'utf8').trim().split('\n') }
}

async function serve(t: Test, dir: string): Promise<void> {
  const daemon = new FakeDaemon()
  await daemon.listen(join(dir, 'control.sock'))
  const docker = createServer((_request, response) => response.end(LARGE))
  docker.on('upgrade', (_request, socket: Socket) => {
    socket.write('HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n')
    let bytes = 0
    socket
      .on('data', chunk => (bytes += chunk.length))
      .on('end', () => socket.end(`${bytes} bytes`))
  })
  await once(docker.listen(join(dir, 'skein.sock')), 'listening')
  t.teardown(() => {
    docker.close()
    return daemon.close()
  })
}

t.test('one login serves all calls, and a lost connection is replaced', async t => {
  const { dir, logins } = withSsh(t, DIAL)
  await serve(t, dir)
  const api = await connect(`ssh://ann@corp@[fd00::1]:2222${dir}/control.sock`, deps)
  t.teardown(() => api.close())
  t.equal(api.dockerHost, `ssh://ann@corp@[fd00::1]:2222${dir}/skein.sock`)
  t.match(await api.local.info({}), { version: '0.1.0' })
  const bodies = await Promise.all([1, 2].map(async () => buffer(await api.docker('GET', '/'))))
  t.ok(bodies.every(body => body.equals(LARGE)))
  const [first = '', ...more] = logins()
  t.match(first, ` -l ann@corp -p 2222 -- fd00::1 skein dial-stdio ${dir}/control.sock`)
  t.strictSame(more, [])

  const response = await api.docker('GET', '/')
  process.kill(Number.parseInt(first))
  await t.rejects(buffer(response), 'a truncated response is an error')
  t.match(await api.local.info({}), { version: '0.1.0' })
  t.equal(logins().length, 2)
})

t.test('a response arrives after the end of the input', async t => {
  const { dir } = withSsh(t, DIAL)
  await serve(t, dir)
  const { send, close } = await sshDaemon(`ssh://h1${dir}/control.sock`, systemClock, interrupt)
  t.teardown(() => close?.())
  const request = send({ method: 'POST', headers: { connection: 'Upgrade', upgrade: 'tcp' } }).end()
  const [, socket] = (await once(request, 'upgrade')) as [unknown, Socket]
  t.equal(await text(socket.end(LARGE)), '6291456 bytes')
})

for (const [title, script, expected] of [
  [
    'a rejected key',
    'echo "Permission denied (publickey)." >&2; exit 255',
    { why: ['Permission denied (publickey).'], next: [/log in with: ssh ann@h1$/] },
  ],
  ['a host without Skein', 'skein', { why: [/not found/], next: [/install Skein on h1/] }],
  ['a stopped daemon', DIAL, { why: [/daemon at \/nowhere/, /does not exist/] }],
] as const)
  t.test(`explains ${title}`, async t => {
    withSsh(t, script)
    t.match(await failureOf('ssh://ann@h1/nowhere'), expected)
  })

t.test('explains a missing ssh client, and stops waiting at Ctrl-C', async t => {
  const { dir } = withSsh(t, 'read line')
  const waiting = connect('ssh://h1', { ...deps, interrupt: AbortSignal.timeout(50) })
  await t.rejects(waiting, { name: 'TimeoutError' })
  rmSync(join(dir, 'ssh'))
  t.match(await failureOf('ssh://h1'), { why: ['ssh is not installed'] })
})
