// Goal: no backup looks complete while another mount hides part of its volume.
// Method: deploy through the real CLI to simulated nodes, whose image declares a VOLUME.
import t, { type Test } from 'tap'
import { backupGapWarnings } from '../../manager/data/volumes/backup/gaps.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { aCluster } from './cluster.ts'

const [OUTER, INNER] = ['/var/lib/postgresql', '/var/lib/postgresql/data']
const GAP = `do not contain ${INNER}, where service app_db has an anonymous volume`
const backup = { to: '/backups', every: '1h' }
const backedUp = { 'x-skein': { backup } }

async function aDatabase(t: Test) {
  const cluster = await aCluster(t)
  for (const node of cluster.nodes) {
    node.imageVolumes.set('postgres:17', [INNER])
    node.builtImages.add('postgres:17')
  }
  return {
    cluster,
    run: async (command: string) =>
      (await cluster.skein(...command.split(' '))).output.replaceAll(/\s+/g, ' '),
    deploy: async (volumes: readonly string[], more: object = {}) => {
      const db = { image: 'postgres:17', volumes, tmpfs: [`${OUTER}/run`] }
      const file = { services: { db }, volumes: { data: backedUp }, ...more }
      const { exit, output } = await cluster.deploy(
        { 'compose.yml': JSON.stringify(file) },
        '--force',
      )
      t.equal(exit, 0, output)
      await cluster.run(70_000)
      return output
    },
  }
}

t.test("an image's VOLUME is reported until either remedy is applied", async t => {
  const { deploy, run } = await aDatabase(t)
  t.match(await deploy([`data:${OUTER}`]), GAP)
  for (const command of ['backup', 'inspect']) {
    const output = await run(`volume ${command} app_data`)
    t.match(output, GAP, command)
    t.match(output, `change the mount to data:${INNER}`, command)
    t.notMatch(output, `${OUTER}/run`)
  }
  t.match(await run('status'), GAP)
  for (const [target, more] of [
    [OUTER, { 'x-skein': { backup } }],
    [INNER, {}],
  ] as const)
    t.notMatch((await deploy([`data:${target}`], more)) + (await run('status')), /do not contain/)
})

t.test('a named volume inside is a problem only without backups', async t => {
  const { deploy, run } = await aDatabase(t)
  const mounts = [`data:${OUTER}`, `inner:${INNER}`]
  const withInner = (inner: object) => deploy(mounts, { volumes: { data: backedUp, inner } })
  await withInner({})
  t.match(await run('status'), /has volume app_inner.*skein volume backup app_inner/)
  t.match(await withInner({ 'x-skein': { backup: { ...backup, every: '2h' } } }), /same instant/)
  t.notMatch(await run('status'), /do not contain/)
  t.notMatch(await withInner(backedUp), /do not contain/)
})

t.test('such a volume is not ready for failover', async t => {
  const { deploy, run } = await aDatabase(t)
  const data = { 'x-skein': { backup: { to: 'cluster', every: '1m' }, failover: { after: '2m' } } }
  await deploy([`data:${OUTER}`], { volumes: { data } })
  t.match(await run('volume ls'), new RegExp(`cannot fail over.*${GAP}`))
})

t.test('the mounts of a standalone container are checked too', async t => {
  const { cluster } = await aDatabase(t)
  const config = Buffer.from(JSON.stringify({ HostConfig: { Binds: [`data:${OUTER}`] } }))
  const status = { anonymousVolumes: { names: { [INNER]: 'abc' } } }
  const task = { id: 't', containerWorkloadId: 'c', nodeId: 'n1', engine: { config }, status }
  const volume = { spec: { annotations: { name: 'data' } }, copies: [{ nodeId: 'n1' }], backup: {} }
  const warnings = await cluster.store.update(tx => {
    tx.create('container', make(v1.StandaloneContainer, { id: 'c', taskId: 't' }))
    tx.create('task', make(v1.Task, task))
    return backupGapWarnings(tx, make(v1.Volume, volume))
  })
  t.match(warnings, [`recreate the container with -v abc:${INNER}`])
})
