// Goal: a node reports all verified snapshots of a set before it prunes any repository.
// Method: back up two volumes with a fake restic, and record the order of the steps.
import t from 'tap'
import { type BackupDeps, backupVolumes } from '../../../agent/volumes/backup.ts'
import { Restic } from '../../../agent/volumes/restic/restic.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'

t.test('reports come between marking and pruning', async t => {
  const steps: string[] = []
  t.capture(Restic.prototype, 'open', async () => [])
  t.capture(Restic.prototype, 'read', async () => ({ snapshot: 's' }))
  t.capture(Restic.prototype, 'verify', async () => '')
  t.capture(Restic.prototype, 'accept', async () => {
    steps.push('mark')
    return { summary: { snapshot: 's' }, prune: async () => steps.push('prune') }
  })
  const deps = {
    clock: new SimClock(),
    caches: { use: (work: (acquire: () => void) => unknown) => work(() => undefined) },
    volumes: {
      running: async () => [],
      inspect: async () => ({ driver: 'local', options: {}, isHostPath: true }),
    },
  } as unknown as BackupDeps
  const order = make(v1.BackupOrder, { backup: { repository: '/backups' } })
  const set = { id: 'set', members: ['data', 'wal'].map(volume => ({ volume, order })) }
  await backupVolumes(
    deps,
    set,
    new AbortController().signal,
    () => undefined,
    ({ volume, snapshot }) => steps.push(`${volume}: ${snapshot}`),
  )
  t.same(steps, ['mark', 'mark', 'data: s', 'wal: s', 'prune', 'prune'])
})
