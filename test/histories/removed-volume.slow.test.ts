// Goal: a removed volume is restored from other nodes by its name, while they keep its backups.
// Method: run the real CLI and leader against simulated nodes that share their repositories.
import t, { type Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { CredentialKind, v1 } from '../../proto/index.ts'
import { UNUSED_BACKUP_DAYS } from '../../services/backup/holders.ts'
import { aCluster, STACK } from './cluster.ts'
import type { Repositories } from './node-backups.ts'

const FILE = {
  'compose.yml': `x-skein: { backup: { to: cluster, every: 1h } }
services: { db: { image: "store:1", volumes: ["db:/db"] } }
volumes: { db: {} }`,
}
const RESTORE = ['volume', 'restore', 'app_db', '--from', 'removed']

/** A user who may only deploy the stack removes it, and its volume with the content "one". */
async function aRemovedVolume(t: Test) {
  const cluster = await aCluster(t)
  const repositories: Repositories = new Map()
  for (const node of cluster.nodes) node.backups.repositories = repositories
  await cluster.store.update(tx => {
    for (const name of [STACK, 'other']) {
      const [annotations, rights] = [{ name }, ['view', 'deploy']]
      const token = { annotations, roles: [name], kind: CredentialKind.TOKEN }
      tx.create('role', make(v1.Role, { id: name, spec: { annotations, rights, stacks: [name] } }))
      tx.create('credential', make(v1.Credential, { id: name, spec: token }))
    }
  })
  const volume = (name = 'app_db') => cluster.store.view(tx => tx.resolve('volume', name))
  const diskOf = (name: string) =>
    cluster.nodes.find(({ id }) => id === volume(name).copies[0]?.nodeId)?.disk
  const deploy = async (content: string): Promise<void> => {
    t.match(await cluster.deploy(FILE), { exit: 0 })
    await cluster.run(20_000)
    diskOf('app_db')?.contents.set('app_db', content)
    t.match(await cluster.skein('stack', 'backup', STACK), { exit: 0 })
  }
  const remove = async (): Promise<void> => {
    t.match(await cluster.skein('stack', 'rm', STACK), { exit: 0 })
    await cluster.run(20_000)
    diskOf('app_db')?.volumes.delete('app_db')
    diskOf('app_db')?.contents.delete('app_db')
    await cluster.during(cluster.api.control.removeVolume({ id: 'app_db' }))
  }
  await deploy('one')
  const { id } = volume()
  cluster.credentialId = STACK
  await remove()
  const read = (name = 'app_db') => diskOf(name)?.contents.get(name)
  return { cluster, id, deploy, remove, read, volume }
}

t.test('only a user who may deploy its stack lists and restores it', async t => {
  const { cluster, read, volume } = await aRemovedVolume(t)
  const list = ['volume', 'backups', '-q', 'app_db', '--from', 'removed']
  cluster.credentialId = 'other'
  for (const command of [list, [...RESTORE, '--as', 'other_db']])
    t.match(await cluster.skein(...command), { exit: 1, output: 'no removed volume app_db' })
  cluster.credentialId = STACK
  t.match(await cluster.skein(...list), { exit: 0, output: /^\w{8}$/m })
  t.match(await cluster.skein('volume', 'restore', 'app_db'), { exit: 1, output: '--from removed' })
  t.match(await cluster.skein('volume', 'restore', 'app_db', '--from', 'cluster'), { exit: 0 })
  t.equal(read(), 'one')
  t.equal(volume().owner, STACK)
})

t.test('a new volume with the same name does not hide it', async t => {
  const { cluster, deploy, read } = await aRemovedVolume(t)
  await deploy('two')
  t.match(await cluster.skein(...RESTORE, '--as', 'app_old'), { exit: 0 })
  t.same([read(), read('app_old')], ['two', 'one'])
  t.match(await cluster.skein(...RESTORE), { exit: 0, output: 'the replaced data is kept' })
  t.equal(read(), 'one')
})

t.test('of several removed volumes with one name, the last one is the default', async t => {
  const { cluster, id, deploy, remove, read } = await aRemovedVolume(t)
  await deploy('two')
  await remove()
  t.match(await cluster.skein(...RESTORE), { exit: 0, output: id }, 'the earlier one is listed')
  t.match(await cluster.skein(...RESTORE.with(2, id), '--as', 'app_first'), { exit: 0 })
  t.same([read(), read('app_first')], ['two', 'one'])
})

t.test('it cannot be restored while its holder is down, or after its backups expire', async t => {
  const { cluster } = await aRemovedVolume(t)
  const [removed] = cluster.store.view(tx => tx.cluster().removedVolumes?.volumes ?? [])
  const [holderId = ''] = removed?.holderIds ?? []
  cluster.agent(holderId).cut()
  await cluster.run(60_000)
  t.match(await cluster.skein(...RESTORE), { exit: 1, output: `not available: ${holderId}` })
  const removedAtMs = cluster.clock.now() - UNUSED_BACKUP_DAYS * 24 * 3_600_000
  const removedVolumes = { volumes: [make(v1.RemovedVolume, { ...removed, removedAtMs })] }
  await cluster.during(
    cluster.store.update(tx => tx.update('cluster', { ...tx.cluster(), removedVolumes })),
  )
  t.match(await cluster.skein(...RESTORE), { exit: 1, output: 'no removed volume app_db' })
})
