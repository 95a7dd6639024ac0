// Goal: scaling a service never stops the scheduled backups of its volume, and errors about a
// volume with data on several nodes name the remedy.
// Method: deploy and update services through the API of an in-memory manager with two nodes.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'
import { stackConsole } from '../../../compose/round-trip.ts'
import { ROOT } from '../../../daemon/api/https/fixture.ts'
import { aNode } from '../../api/fixture.ts'
import { addBackupSecret, BACKUP_SECRET } from '../../../support/backup-secret.ts'

const BACKUP = `backup: { to: s3://b/x, every: 1m, secret: ${BACKUP_SECRET} }`
const SETTLE = /skein volume settle shop_data --node/
const id = 'shop_data'

/** @param homes the node that has the data of each slot */
async function setUp(t: Test, homes: readonly string[], image = 'db:1') {
  const manager = await stackConsole(t)
  const { store, control } = manager
  const deploy = (settings: string, policy = BACKUP) =>
    manager.deployAs(
      'admin',
      `name: shop
services: { db: { image: '${image}', volumes: ['data:/data'], deploy: { ${settings} } } }
volumes: { data: { x-skein: { ${policy} } } }
secrets: { ${BACKUP_SECRET}: { external: true } }`,
    )
  await addBackupSecret(store)
  await deploy('')
  await store.update(tx => {
    tx.create('node', aNode('n2'))
    const copies = homes.map((nodeId, at) =>
      make(v1.VolumeCopy, { nodeId, owner: `shop_db.${at + 1}` }),
    )
    tx.update('volume', { ...tx.resolve('volume', id), copies })
  })
  const scale = (replicas: number) => {
    const { spec, meta } = store.view(tx => tx.resolve('service', 'shop_db'))
    const request = {
      id: 'shop_db',
      specVersion: meta?.specVersion ?? 0,
      spec: { ...spec, replicated: { replicas } },
    }
    return control.updateService(make(v1.UpdateServiceRequest, request as never), ROOT)
  }
  return { store, control, deploy, scale }
}

t.test('a second replica is rejected until the replicas share one copy', async t => {
  const { control, deploy, scale } = await setUp(t, ['m1'])
  const spread = 'placement: { preferences: [{ spread: node.labels.zone }] }'
  await deploy(spread)
  await t.rejects(scale(2), SETTLE)
  await t.rejects(deploy(`replicas: 2, ${spread}`), SETTLE)
  await t.resolves(scale(0))
  await t.resolves(scale(1))
  await control.settleVolume({ id, nodeId: 'm1' }, ROOT)
  await t.resolves(scale(2))
})

t.test('a second replica is accepted on the same node, or without backups', async t => {
  const { deploy } = await setUp(t, ['m1'])
  await t.resolves(deploy("replicas: 2, placement: { constraints: ['node.id==m1'] }"))
  await t.resolves(deploy('replicas: 3', ''))
})

t.test('errors about data on several nodes name volume settle', async t => {
  const { control, deploy } = await setUp(t, ['m1', 'n2'])
  const backUp = () => control.backupVolume(make(v1.BackupVolumeRequest, { id }), ROOT)
  await t.rejects(backUp(), SETTLE)
  await t.rejects(control.restoreVolume(make(v1.RestoreVolumeRequest, { id }), ROOT), SETTLE)
  await t.rejects(deploy('', `${BACKUP}, failover: {}`), SETTLE)
  await t.resolves(deploy(''))
  await control.settleVolume({ id, nodeId: 'm1' }, ROOT)
  await t.resolves(backUp())
})

t.test('databases that have their own copies cannot be made to share one', async t => {
  const { control, deploy, scale } = await setUp(t, ['m1', 'n2'], 'redis:7')
  const settle = () => control.settleVolume({ id, nodeId: 'm1' }, ROOT)
  await deploy('replicas: 2', '')
  const request = make(v1.BackupVolumeRequest, { id })
  await t.rejects(control.backupVolume(request, ROOT), /^(?!.*settle).*per_slot/)
  await t.rejects(settle(), /replicas of shop_db each have their own copy.*scale the service to 1/)
  await scale(1)
  await t.resolves(settle())
})

t.test('a copy cannot be chosen while a database writes to another one', async t => {
  const { store, control } = await setUp(t, ['m1', 'n2'], 'redis:7')
  await store.update(tx => {
    const { id: serviceId, spec } = tx.resolve('service', 'shop_db')
    const slot = { id: 't1', serviceId, serviceName: 'shop_db', slot: 1, nodeId: 'n2' }
    const state = TaskState.RUNNING
    const task = make(v1.Task, { ...slot, desiredState: state, status: { state } })
    tx.create('task', { ...task, spec: spec?.task ?? null })
  })
  await t.rejects(control.settleVolume({ id, nodeId: 'm1' }, ROOT), /shop_db.1 is using the copy/)
  await t.resolves(control.settleVolume({ id, nodeId: 'n2' }, ROOT))
})

t.test('a one-off command on the volume does not let a second replica pass', async t => {
  const { store, deploy, scale } = await setUp(t, ['m1'])
  await deploy('placement: { preferences: [{ spread: node.labels.zone }] }')
  await store.update(tx => {
    const { task } = tx.resolve('service', 'shop_db').spec ?? {}
    const spec = make(v1.ServiceSpec, { annotations: { name: 'run' }, replicatedJob: {} })
    const job = make(v1.Service, { id: 'run', oneOff: { slot: 1 } })
    tx.create('service', { ...job, spec: { ...spec, task: task ?? null } })
  })
  await t.rejects(scale(2), SETTLE)
})
