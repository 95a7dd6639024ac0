// Goal: an upgraded cluster uses the earlier release's log format until the upgrade is finished,
// and a manager rejects a newer log format and reports the required release.
// Method: call the Control handlers on an in-memory store and read the transactions from its log.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { aNode, bench, caller } from '../../api/fixture.ts'

const runs = (skeinVersion: string, logFormat: number) =>
  make(v1.NodeDescription, { skeinVersion, logFormat })

t.test('the format is raised only once all managers have the release', async t => {
  const { control, store } = await bench()
  await store.update(tx => {
    const m1 = tx.get('node', 'm1')
    if (m1) tx.update('node', { ...m1, description: runs('2.0.0', LOG_FORMAT) })
    const m2 = aNode('m2', { manager: true })
    tx.create('node', { ...m2, description: { ...runs('1.9.0', 0), hostname: 'h2' } })
    tx.create('node', { ...aNode('w1'), description: runs('1.9.0', 0) })
  })
  await t.rejects(control.finishUpgrade({}, caller), {
    code: 'FailedPrecondition',
    message: /older release: h2 \(1\.9\.0\); upgrade or demote/,
  })
  await store.update(tx => {
    const m2 = tx.get('node', 'm2')
    if (m2) tx.update('node', { ...m2, description: runs('2.0.0', LOG_FORMAT) })
  })
  t.same(await control.finishUpgrade({}, caller), { before: 0, logFormat: LOG_FORMAT })
  t.same(await control.finishUpgrade({}, caller), { before: LOG_FORMAT, logFormat: LOG_FORMAT })
  t.equal(
    store.view(tx => tx.cluster().logRelease),
    '2.0.0',
  )
})

t.test('a manager rejects the log of a later release', async t => {
  const { store } = await bench()
  const later = { logFormat: LOG_FORMAT + 1, logRelease: '7.8.9' }
  await t.rejects(
    store.update(tx => tx.update('cluster', { ...tx.cluster(), ...later })),
    {
      code: 'FailedPrecondition',
      message: /only supports up to \d+; install Skein 7\.8\.9 on this host/,
    },
  )
})
