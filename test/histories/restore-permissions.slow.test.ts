// Goal: a user who may restore a stack can undo that restore, and gains nothing else by it.
// Method: run the real CLI with the token of a role that is limited to one stack.
import t, { type Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { CredentialKind, v1 } from '../../proto/index.ts'
import { aCluster, type SimulatedCluster, STACK } from './cluster.ts'

const DENIED = { exit: 1, output: /permission denied|not found/ }

/** Creates a role and a token, whose ID is the role's name. */
function addToken(cluster: SimulatedCluster, name: string, rights: string[], stack: string) {
  const annotations = { name }
  const token = { annotations, roles: [name], kind: CredentialKind.TOKEN }
  return cluster.store.update(tx => {
    tx.create('role', make(v1.Role, { id: name, spec: { annotations, rights, stacks: [stack] } }))
    tx.create('credential', make(v1.Credential, { id: name, spec: token }))
  })
}

/** An administrator deploys and backs up "old". A limited user then restores it over "new". */
async function aRestoredStack(t: Test, db: object = {}) {
  const cluster = await aCluster(t, { nodes: [{}] })
  for (const { backups } of cluster.nodes) backups.repositories = new Map()
  const { control } = cluster.api
  const data = Buffer.from('RESTIC_PASSWORD=secret')
  const spec = make(v1.SecretSpec, { annotations: { name: 'restic' }, data })
  await cluster.during(control.createSecret({ spec }))
  const target = { name: 'nightly', repository: '/mnt/nas', secret: 'restic', stacks: [STACK] }
  await cluster.during(control.createBackupTarget(target))
  await addToken(cluster, 'deployer', ['view', 'deploy'], STACK)
  const deploy = async (more: object) => {
    const services = { db: { image: 'db:1', volumes: ['db:/db', '/wal'], ...more } }
    const file = { services, volumes: { db: {} } }
    t.match(await cluster.deploy({ 'compose.yml': JSON.stringify(file) }), { exit: 0 })
    await cluster.run(70_000)
  }
  await deploy(db)
  const { slots = [] } = cluster.store.view(tx => tx.resolve('service', 'app_db').keptVolumes) ?? {}
  const { nodeId, volumes = {} } = slots[0] ?? {}
  const contents = cluster.nodes.find(({ id }) => id === nodeId)?.disk.contents
  const keys = ['app_db', ...Object.values(volumes)]
  const write = (value: string): void => keys.forEach(key => contents?.set(key, value))
  const read = () => keys.map(key => contents?.get(key))
  write('old')
  t.match(await cluster.skein('stack', 'backup', '--to', 'nightly', STACK), { exit: 0 })
  write('new')
  cluster.credentialId = 'deployer'
  const { output } = await cluster.skein('stack', 'restore', '--yes', STACK)
  t.same(read(), ['old', 'old'])
  const undo = /To undo this restore: skein (.*)/.exec(output)?.[1]?.split(' ') ?? []
  return { cluster, deploy, read, undo: () => cluster.skein(...undo, '--yes') }
}

t.test('only a user who may deploy the stack can undo its restore', async t => {
  const { cluster, read, undo } = await aRestoredStack(t)
  await addToken(cluster, 'reader', ['view'], STACK)
  await addToken(cluster, 'neighbor', ['view', 'deploy'], 'other')
  for (cluster.credentialId of ['reader', 'neighbor']) t.match(await undo(), DENIED)
  t.same(read(), ['old', 'old'])
  cluster.credentialId = 'deployer'
  t.match(await undo(), { exit: 0 })
  t.same(read(), ['new', 'new'])
})

t.test('the restore of a stack with host access can be undone too', async t => {
  const { read, undo } = await aRestoredStack(t, { privileged: true })
  t.match(await undo(), { exit: 0 })
  t.same(read(), ['new', 'new'])
})

t.test('the undo does not bring back host access that has been removed since', async t => {
  const { cluster, deploy, undo } = await aRestoredStack(t, { privileged: true })
  cluster.credentialId = ''
  await deploy({})
  cluster.credentialId = 'deployer'
  t.match(await undo(), { exit: 1, output: /requires the "host" permission/ })
  const { spec } = cluster.store.view(tx => tx.resolve('service', 'app_db'))
  t.equal(spec?.task?.container?.privileged, false)
})
