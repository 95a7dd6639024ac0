// Goal: the --before command runs in a predictable container, a hung command does not block its
// volume and concurrency slot forever, and a restore does not adopt a volume that mounts a host
// path.
// Method: on a simulated clock, run a command that never exits, with fakes for restic and the
// engine.
import t from 'tap'
import { once } from 'node:events'
import { type ServerResponse, createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import Dockerode from 'dockerode'
import type { BackupDeps } from '../../../agent/volumes/backup.ts'
import { runBefore } from '../../../agent/volumes/before-command.ts'
import { restoreVolume } from '../../../agent/volumes/restore.ts'
import { dockerVolumes } from '../../../agent/volumes/engine-volumes.ts'
import type { SpaceDeps } from '../../../agent/volumes/space.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'

t.test(
  'runs the command in a container that writes to the volume, or in the specified service',
  async t => {
    const users = [
      { id: 'c1', name: 'agent.1', service: 'agent', isWriter: false },
      { id: 'c2', name: 'db.2', service: 'db', isWriter: true },
      { id: 'c3', name: 'db.1', service: 'db', isWriter: true },
      { id: 'c4', name: 'tool', service: '', isWriter: true },
    ]
    const chosen = async (settings: object, containerIds: string[] = []): Promise<string> => {
      let found = ''
      const volumes = { running: async () => users, exec: async (id: string) => (found = id) }
      const order = make(v1.BackupOrder, { backup: { before: 'sync', ...settings }, containerIds })
      const deps = { clock: new SimClock(), volumes } as unknown as BackupDeps
      await runBefore(deps, 'data', order, new AbortController().signal)
      return found
    }
    t.equal(await chosen({}), 'c3')
    t.equal(await chosen({ beforeService: 'agent' }), 'c1')
    t.equal(await chosen({ beforeService: 'tool' }), 'c4')
    t.equal(
      await chosen({ confined: true }, ['c1']),
      'c1',
      'uses a read-only container if there is no writer',
    )
    await t.rejects(chosen({ confined: true, beforeService: 'db' }, ['c1']), {
      code: 'FailedPrecondition',
      message: 'cannot run the --before command: no container of db is running with volume data',
    })
  },
)

async function hanging() {
  const [clock, order] = [new SimClock(), new AbortController()]
  const volumes = {
    running: async () => [{ id: 'c1', name: 'db', service: '' }],
    exec: () => new Promise(() => undefined),
  }
  const deps = { clock, volumes } as unknown as BackupDeps
  const backup = make(v1.BackupOrder, { backup: { repository: '/backups', before: 'pg_dump' } })
  const failure = runBefore(deps, 'db', backup, order.signal).catch((error: unknown) => error)
  await new Promise(setImmediate)
  const outcome = (): Promise<unknown> =>
    Promise.race([failure, new Promise(resolve => setImmediate(resolve, 'still running'))])
  return { clock, order, outcome }
}

t.test('abandons the command when the backup is cancelled', async t => {
  const { order, outcome } = await hanging()
  order.abort()
  t.match(await outcome(), { code: 'Cancelled' })
})

t.test('the command is abandoned after 24 hours', async t => {
  const { clock, outcome } = await hanging()
  clock.advance(23 * 3_600_000)
  t.equal(await outcome(), 'still running')
  clock.advance(3_600_000)
  t.match(await outcome(), { code: 'DeadlineExceeded', message: /the --before command/ })
})

t.test('abandoning a command closes its connection to the engine', async t => {
  const engine = createServer(({ url = '' }, response) => {
    if (url.includes('/start')) return void engine.emit('started', response.writeHead(200))
    response.setHeader('Content-Type', 'application/json')
    response.end(JSON.stringify({ Id: 'e1', ExitCode: 0 }))
  })
  await once(engine.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => engine.close())
  const { port } = engine.address() as AddressInfo
  const volumes = dockerVolumes(new Dockerode({ protocol: 'http', host: '127.0.0.1', port }))
  const start = async () => {
    const abandoned = new AbortController()
    const running = volumes.exec('c1', 'pg_dump', abandoned.signal)
    const [response] = (await once(engine, 'started')) as [ServerResponse]
    await new Promise(resolve => response.write('dumping', resolve))
    return { abandoned, running, response }
  }
  const finished = await start()
  finished.response.end()
  await t.resolves(finished.running)
  finished.abandoned.abort()
  const { abandoned, running, response } = await start()
  abandoned.abort()
  await Promise.all([t.rejects(running), once(response, 'close')])
})

t.test(
  'a restore rejects an existing engine volume of the same name that mounts a host path',
  async t => {
    const deps = {
      commands: { run: async () => ({ code: 0, stdout: '[{"id":"ab"}]', stderr: '' }) },
      volumes: { inspect: async () => ({ driver: 'local', options: { device: '/etc' } }) },
    } as unknown as BackupDeps & SpaceDeps
    const order = make(v1.RestoreOrder, { restore: { repository: '/backups' } })
    const { signal } = new AbortController()
    await t.rejects(restoreVolume(deps, { volume: 'db', moveId: 'm' }, order, signal), {
      code: 'FailedPrecondition',
      message: /is a mount of a device/,
    })
  },
)
