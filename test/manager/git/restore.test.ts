// Goal: the links of a restored cluster neither deploy nor report until a user resumes them.
// Method: back up the store during an attempt, and give the restored link to a new leader.
import t from 'tap'
import { restoredState } from '../../../manager/cluster-backup/restore/state.ts'
import { decodeSnapshot, encodeSnapshot } from '../../../manager/state/store/snapshot.ts'
import { make } from '../../../proto/codec.ts'
import { type GitLink, v1 } from '../../../proto/index.ts'
import { caller } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, SHOP, web } from './fixture.ts'

t.test('a restored link waits to be resumed, and then repeats its attempt', async t => {
  const s = await aLinkedStack(t)
  const { store, clock } = s.w
  await s.push('c1', [web('v1')], 0)
  await s.link({ status: 'gitea' }, { secrets: { token: 'git-token' } })
  await s.run(15 * SECOND)
  s.server.statusCode = 503
  const finishBuild = s.startBuild()
  await s.push('c2', [web('v2')], 2 * SECOND)
  t.match((await s.status()).link, { reports: { length: 1 } }, 'a commit status is queued')

  const { tables, version, events } = decodeSnapshot(await encodeSnapshot(store.captureSnapshot()))
  const backup = { tables, version, events, cluster: make(v1.Cluster, {}) }
  const restored = await restoredState(backup, make(v1.Node, { id: 'n2' }), {
    id: 'r1',
    atMs: clock.now(),
  })
  const [link] = decodeSnapshot(restored).tables.of('link').list()
  await store.update(tx => tx.update('link', link as GitLink))
  await s.changeLeader()
  finishBuild()
  Object.assign(s.server, { statusCode: 201, statuses: [] })
  await s.run(120 * SECOND)
  t.same([s.image(), await s.attempt(), s.server.statuses], ['v1', '2 c2 GIT_CANCELLED', []])
  t.match((await s.status()).link, { paused: 'the cluster was restored from a backup' })

  await s.control.resumeGit(SHOP, caller)
  await s.run(20 * SECOND)
  t.same([s.image(), s.server.statuses], ['v2', ['c2 pending', 'c2 success']])
})
