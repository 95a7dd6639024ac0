// Goal: an invalid command line fails before anything is changed, with a suggested correction and
// the usage exit code.
// Method: run CLI commands against the real control API with an in-memory store, then inspect the
// store.
import t from 'tap'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '../../cli/connection.ts'
import { systemClock } from '../../runtime/clock.ts'
import { seededRandom } from '../../runtime/random.ts'
import { realControl } from './real-control.ts'

t.test('reports an unknown command or option and suggests the closest match', async t => {
  const { skein } = await realControl(t)
  const wrong = async (line: string, stderr: RegExp) =>
    t.match(await skein(...line.split(' ')), { code: 125, stderr }, line)
  await wrong(
    'srvice ls',
    /unknown command: skein srvice\n {2}next {3}did you mean: skein service\n {9}skein --help/,
  )
  await wrong(
    'service lss',
    /unknown command: skein service lss\n {2}next {3}did you mean: skein service ls\n/,
  )
  await wrong('stack restart shop', /did you mean: skein restart\n/)
  await wrong('stop shop', /did you mean: skein stack stop\n/)
  await wrong('service list extra', /too many arguments[^\n]*\n {2}next {3}skein service ls --help/)
  await wrong(
    'service create',
    /missing required argument 'image'\n {2}next {3}skein service create --help/,
  )
  await wrong(
    'service create --repliacs 2 img:1',
    /unknown option '--repliacs'\n {2}next {3}Did you mean --replicas\?\n {9}skein service create --help/,
  )
  await wrong(
    'node ls --filter role=boss',
    /invalid filter "role=boss"\n {2}next {3}valid values for role: manager, worker/,
  )
  await wrong('service ls --filter mode=some', /valid values for mode: replicated, global/)
  await wrong('ps --filter desired-state=asleep', /valid values for desired-state: ready, running/)
})

t.test('help works in every usual form', async t => {
  const { skein } = await realControl(t)
  t.match(await skein('help'), { code: 0, stdout: /Usage: skein / })
  t.match(await skein('help', 'service'), { code: 0, stdout: /Usage: skein service / })
  t.match(await skein('help', 'service', 'ls'), {
    code: 0,
    stdout: /Usage: skein service ls|--no-trunc/,
  })
})

t.test('rejects an invalid value before changing anything', async t => {
  const { skein, store } = await realControl(t)
  const before = store.version
  for (const line of [
    'service create --timeout banana img:1',
    'swarm ca --rotate --timeout banana',
    'service create --replicas 99999999999999 img:1',
    'service create --replicas 4294967296 img:1',
  ])
    t.match(await skein(...line.split(' ')), { code: 125 }, line)
  t.match(await skein(...'service create --replicas 100001 img:1'.split(' ')), {
    code: 1,
    stderr: /replicas: a service can have at most 100000 tasks, got 100001/,
  })
  t.equal(store.version, before)
  t.match(await skein('service', 'create', '-d', '--name', 'web', 'img:1'), { code: 0 })
  t.match(await skein('service', 'scale', 'web=999999999'), { code: 1, stderr: /at most 100000/ })
})

t.test('text supplied by other users cannot move the cursor', async t => {
  const { skein } = await realControl(t)
  await skein('service', 'create', '-d', '--name', 'web', '--label', 'a=\u001b[2Jx\ny', 'img:1')
  t.match(await skein('service', 'inspect', '--pretty', 'web'), { stdout: /a: \\x1b\[2Jx\\ny\n/ })
})

t.test('distinguishes an unresponsive daemon from one that is not running', async t => {
  const dir = mkdtempSync(join(tmpdir(), 'skein-mute-'))
  const path = join(dir, 's')
  const sockets: Socket[] = []
  const mute = createServer(socket => void sockets.push(socket))
  await new Promise<void>(resolve => mute.listen(path, resolve))
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
    mute.close()
    rmSync(dir, { recursive: true })
  })
  const interrupt = new AbortController().signal
  const deps = { clock: systemClock, random: seededRandom(1), interrupt, readTimeoutMs: 200 }
  const api = await connect(`unix://${path}`, deps)
  t.teardown(() => api.close())
  await t.rejects(api.control.listServices({}), {
    code: 'DeadlineExceeded',
    message:
      /the daemon did not respond within 0.2 s; it may be suspended, or this machine may be overloaded/,
  })
  await t.rejects(connect(`unix://${join(dir, 'none')}`, deps), {
    message: /cannot connect to the Skein daemon at .*none/,
  })
})
