// Goal: the daemon runs HAProxy detached and unprivileged, and explains failures.
// Method: real HAProxy 2.6 and 3.0 on loopback. The systemd unit is covered by e2e/packages.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { CONFIG_FILE, MASTER_SOCKET } from '../../../agent/proxy/haproxy/types.ts'
import { HostHaproxy } from '../../../daemon/proxy/process.ts'
import { HAPROXY_VERSIONS, haproxyBinary } from '../../lab/haproxy.ts'
import { waitFor } from '../../lab/wait.ts'
import { setUp } from './process-fixture.ts'

async function configure(haproxy: HostHaproxy, port: number): Promise<void> {
  const found = await haproxy.inspect()
  if (found.kind !== 'usable') throw new Error(found.problem)
  const { dir, user } = found.host
  const config = `global
  maxconn 10
  ${user ? `uid ${user.uid}\n  gid ${user.gid}` : ''}
frontend web
  mode http
  timeout client 1m
  bind 127.0.0.1:${port}
  http-request return status 200 content-type text/plain lf-string %pid
`
  writeFileSync(join(dir, CONFIG_FILE), config)
}

async function holdPort(): Promise<{ port: number; release: () => Promise<unknown> }> {
  const server = createServer()
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  return { port, release: () => new Promise(resolve => server.close(resolve)) }
}

const workerPid = async (port: number): Promise<string> =>
  (await fetch(`http://127.0.0.1:${port}`, { headers: { connection: 'close' } })).text()

for (const version of HAPROXY_VERSIONS)
  await t.test(`HAProxy ${version} starts once, reloads and stops`, async t => {
    const program = await haproxyBinary(version, line => t.comment(line))
    const { haproxy, dir } = setUp(t, program)
    const { port, release } = await holdPort()
    await configure(haproxy, port)
    await haproxy.check(join(dir, CONFIG_FILE))
    await t.rejects(haproxy.start(), new RegExp(`port ${port} is in use by .*pid ${process.pid}`))
    await release()

    await haproxy.start()
    const first = await workerPid(port)
    t.notMatch(readFileSync(`/proc/${first}/status`, 'utf8'), /^Uid:\s+0\s/m, 'not root')
    await haproxy.start()
    t.equal(await workerPid(port), first, 'a second start changes nothing')

    const other = setUp(t, program).haproxy
    await configure(other, port)
    await t.rejects(other.start(), /is in use by/, 'the port is not shared with another HAProxy')

    await text(connect(join(dir, MASTER_SOCKET)).end('reload\n')).catch(() => '')
    const isReloaded = async (): Promise<boolean> =>
      (await workerPid(port).catch(() => first)) !== first
    t.ok(await waitFor(isReloaded, 30_000), 'a new worker takes over the port')

    await haproxy.stop()
    await t.rejects(workerPid(port))
    t.strictSame(readdirSync(dir), [])
  })

await t.test('reports an invalid configuration in the words of HAProxy', async t => {
  const { haproxy, dir } = setUp(t, await haproxyBinary('2.6', line => t.comment(line)))
  await haproxy.inspect()
  writeFileSync(join(dir, CONFIG_FILE), 'global\n  nonsense\n')
  await t.rejects(haproxy.check(join(dir, CONFIG_FILE)), /unknown keyword 'nonsense'/)
})
