// Goal: a drill sends nothing, says that it is a drill, and cannot be mixed up with production.
// Method: run nodes on real files and ports of 127.0.0.1, with a local heartbeat receiver.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import t from 'tap'
import { backupOf } from '../../daemon/api/local/backup.ts'
import type { SkeinNode } from '../../daemon/node/node.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import {
  aConfig,
  aDaemon,
  clock,
  leads,
  startFirstManager,
  startJoinedNode,
  until,
} from './node-fixture.ts'

const LOCAL = { nodeId: '', role: 'local', address: '' } as const
const HERE = { advertiseAddress: '127.0.0.1', dataPathAddress: '' }

function managerOf(node: SkeinNode) {
  const manager = node.membership?.managing?.manager
  if (!manager) throw new Error('the node is not a manager')
  return manager
}
const controlOf = (node: SkeinNode) => managerOf(node).handlers().Control
const backUp = (node: SkeinNode) => buffer(backupOf(managerOf(node), { stale: false, clock }))

t.test('a drill stays isolated across a restart', { timeout: 180_000 }, async t => {
  let heartbeats = 0
  const receiver = createServer((_, response) => response.end(String(++heartbeats)))
  await once(receiver.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => receiver.close())
  const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`
  const { manager: production } = await startFirstManager(t)
  const spec = make(v1.AlertChannelSpec, {
    annotations: { name: 'beat' },
    type: 'heartbeat',
    url,
    allowHttp: true,
  })
  await controlOf(production).createAlertChannel({ spec, replace: false }, LOCAL)
  await until(() => heartbeats > 0, "production's heartbeat")
  const { worker } = await controlOf(production).getJoinTokens({}, LOCAL)
  const file = await backUp(production)
  await production.stop()
  heartbeats = 0

  const config = await aConfig(t)
  const { node: first } = aDaemon(t, config)
  await t.rejects(first.restore(file, { ...HERE, drill: true, node: 'h1' }), /on another host/)
  await first.restore(file, { ...HERE, drill: true })
  await first.stop()
  const { node: drill } = aDaemon(t, config)
  await drill.start()
  await until(leads(drill), 'leadership')
  const control = controlOf(drill)
  t.ok((await managerOf(drill).problems()).some(({ code }) => code === 'drill'))
  t.match(await control.testAlertChannel({ id: 'beat' }, LOCAL), {
    delivered: false,
    response: /--drill/,
  })
  await t.rejects(control.backupCluster(make(v1.BackupClusterRequest, {}), LOCAL), /--drill/)
  await t.rejects(
    control.backupVolume(make(v1.BackupVolumeRequest, { id: 'db' }), LOCAL),
    /--drill/,
  )
  await t.rejects(startJoinedNode(t, config.listen, worker ?? ''), /token/)
  await startJoinedNode(t, config.listen, (await control.getJoinTokens({}, LOCAL)).worker ?? '')
  t.equal(heartbeats, 0)

  const { node: recovery } = aDaemon(t, await aConfig(t))
  await t.rejects(recovery.restore(await backUp(drill), HERE), /backup of a drill/)
  await recovery.restore(file, HERE)
  await until(() => heartbeats > 0, "the recovered cluster's heartbeat")
  t.equal(
    managerOf(recovery).store.view(tx => tx.cluster().restores.length),
    1,
  )
})
