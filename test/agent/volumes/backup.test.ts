// Goal: a backup whose --before command hangs does not keep its volume and its slot forever.
// Method: a command that never exits, on a simulated clock; restic is a stand-in.
import t, { type Test } from 'tap'
import { type BackupDeps, backupVolume } from '../../../agent/volumes/backup.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'

async function hanging(t: Test) {
  const [clock, order] = [new SimClock(), new AbortController()]
  const deps = {
    clock,
    commands: { run: async () => ({ code: 0, stdout: '', stderr: '' }) },
    volumes: {
      inspect: async () => ({ name: 'db', driver: 'local', path: t.testdir(), options: {} }),
      runInUser: () => new Promise(() => undefined),
    },
  } as unknown as BackupDeps
  const backup = make(v1.BackupOrder, { backup: { repository: '/backups', before: 'pg_dump' } })
  const failure = backupVolume(deps, 'db', backup, order.signal, () => undefined).catch(
    (error: unknown) => error,
  )
  await new Promise(setImmediate)
  const outcome = (): Promise<unknown> =>
    Promise.race([failure, new Promise(resolve => setImmediate(resolve, 'still running'))])
  return { clock, order, outcome }
}

t.test('the command is abandoned when the order is cancelled', async t => {
  const { order, outcome } = await hanging(t)
  order.abort()
  t.match(await outcome(), { code: 'Cancelled' })
})

t.test('the command is abandoned after 24 hours', async t => {
  const { clock, outcome } = await hanging(t)
  clock.advance(23 * 3_600_000)
  t.equal(await outcome(), 'still running')
  clock.advance(3_600_000)
  t.match(await outcome(), { code: 'DeadlineExceeded', message: /pg_dump/ })
})
