// Goal: `stack restore --into` gives another stack a backup's data, says what it cannot pair, and
// never changes the source.
// Method: run the real CLI on a simulated cluster whose nodes share a bucket, and read the disks.
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { toStatusError } from '../../runtime/errors.ts'
import { requirePlannedSource } from '../../services/backup/restore-source.ts'
import { isServing } from '../../services/task/task.ts'
import { addBackupSecret, BACKUP_SECRET } from '../support/backup-secret.ts'
import { shopFile, WATCHED_MS } from './checkpoint-fixture.ts'
import {
  aBackedUpShop,
  addToken,
  clone,
  COPY,
  inventory,
  run,
  seenByCopy,
  shopData,
} from './clone-fixture.ts'
import { aCluster, type ClusterOptions, type SimulatedCluster, STACK } from './cluster.ts'
import type { Repositories } from './node-backups.ts'

/** A failure shows the command's output. */
const OK = { exit: 0, output: /^(?![^]*Error: )/ }

const restore = (cluster: SimulatedCluster, flags = '--yes') =>
  run(cluster, `stack restore ${STACK} --into ${COPY} ${flags}`)

async function aClusterWithBucket(t: Test, options: ClusterOptions): Promise<SimulatedCluster> {
  const cluster = await aCluster(t, options)
  const repositories: Repositories = new Map()
  for (const { backups } of cluster.nodes) backups.repositories = repositories
  await cluster.during(addBackupSecret(cluster.store))
  return cluster
}

/** Deploys the other stack, by default from a directory of its own. */
async function deployOther(cluster: SimulatedCluster, text = '', directory = 'other') {
  const path = join(directory, 'compose.yml')
  cluster.write({ [path]: text || shopFile(2)['compose.yml'] })
  const result = await run(cluster, `deploy --name ${COPY} -f ${join(cluster.project, path)}`)
  await cluster.run(WATCHED_MS)
  return result
}

function tasksOf({ store }: SimulatedCluster, stack: string): readonly string[] {
  return store
    .view(tx => tx.list('task'))
    .filter(task => isServing(task) && task.serviceName.startsWith(`${stack}_`))
    .map(({ id, spec }) => `${spec?.container?.image.split('@')[0]} ${id}`)
    .toSorted()
}

t.test('replaces all three kinds of data, and keeps the code and the source', async t => {
  const shop = await aBackedUpShop(t)
  const { cluster } = shop
  t.match(await deployOther(cluster), OK)
  cluster.nodes[1]?.disk.contents.set(`${COPY}_db`, 'sample')
  shop.write('two')
  const source = () => [
    shop.read(),
    tasksOf(cluster, STACK),
    JSON.stringify([...(cluster.nodes[0]?.backups.repositories ?? [])]),
    cluster.store.view(tx => tx.resolve('stack', STACK).checkpoints),
  ]
  const before = source()

  const { output } = await restore(cluster, '--at 1ms')
  t.match(output, 'trial_db on n2, with app_db of app')
  t.match(output, /trial is not sealed\. .*database passwords and queued work/)
  t.notMatch(output, /No counterpart|Not in this backup/)
  t.match(output, /skein stack restore --snapshot \w{8} --into trial app/)
  t.equal(seenByCopy(cluster)['trial_db.1:/db'], 'sample', 'nothing changes without confirmation')

  const restored = await restore(cluster)
  t.match(restored, OK)
  t.same(seenByCopy(cluster), shopData('one'))
  t.match(tasksOf(cluster, COPY), [/^site:2 /, /^store:1 /])
  t.same(source(), before)

  await cluster.run(WATCHED_MS)
  const id = /as checkpoint (\w+)/.exec(restored.output)?.[1]
  t.match(await run(cluster, `stack rollback --checkpoint ${id} --yes ${COPY}`), OK)
  t.equal(seenByCopy(cluster)['trial_db.1:/db'], 'sample', 'the replaced data comes back')
})

t.test('refreshes a sealed copy, whose removal still leaves nothing', async t => {
  const shop = await aBackedUpShop(t)
  const { cluster } = shop
  const before = inventory(cluster)
  t.match(await clone(cluster), OK)
  for (const [value, flags] of [
    ['two', '--yes'],
    ['three', '--yes --discard-replaced'],
  ] as const) {
    await cluster.run(WATCHED_MS)
    shop.write(value)
    t.match(await run(cluster, `stack backup ${STACK}`), OK)
    const result = await restore(cluster, flags)
    t.match(result, OK)
    t.notMatch(result.output, 'not sealed')
    t.same(seenByCopy(cluster), shopData(value))
  }
  t.equal(cluster.store.view(tx => tx.resolve('stack', COPY)).checkpoints.length, 1)
  t.match(await run(cluster, `stack rm ${COPY}`), OK)
  await cluster.run(WATCHED_MS)
  t.same(inventory(cluster), before)
  t.same(shop.read(), ['three', 'three', 'three'])
})

t.test('pairs explicit names, and lists what has no counterpart', async t => {
  const cluster = await aClusterWithBucket(t, { nodes: [{}], isRemote: true })
  const [node] = cluster.nodes
  const file = (database: string, own: string, files: string): string => `services:
  db: { image: "store:1", volumes: ["db:/db", "files:${files}", "${own}:/${own}", ".:/app"] }
volumes:
  db: { name: ${database} }
  files: { name: "\${COMPOSE_PROJECT_NAME}-files" }
  ${own}: {}`
  t.match(await cluster.deploy({ 'compose.yml': file('live', 'audit', '/files') }), OK)
  t.match(await deployOther(cluster, file('sandbox', 'cache', '/moved')), OK)
  for (const name of ['live', 'app-files', 'app_audit', 'trial_cache'])
    node?.disk.contents.set(name, `data of ${name}`)
  const backup = `stack backup --to s3://backups --secret ${BACKUP_SECRET} ${STACK}`
  t.match(await run(cluster, backup), OK)

  const result = await restore(cluster)
  t.match(result, OK)
  t.match(result.output, 'No counterpart in trial: app_audit. ')
  t.match(result.output, 'Not in this backup: trial_cache. ')
  t.match(result.output, "Not restored: . (the project's own files)")
  t.has(seenByCopy(cluster), {
    'trial_db.1:/db': 'data of live',
    'trial_db.1:/moved': 'data of app-files',
    'trial_db.1:/cache': 'data of trial_cache',
  })
})

t.test("rejects a target that has the source's directory or volume", async t => {
  const text = shopFile(1)['compose.yml']
  const external = text.replace('db: {}', 'db: { external: true, name: app_db }')
  for (const [file, directory, shared] of [
    [text, '.', /shares data with app: directory \S+\/uploads;/],
    [external.replace('store:1', 'reader:1'), 'other', /shares data with app: volume app_db;/],
  ] as const) {
    const shop = await aBackedUpShop(t)
    await deployOther(shop.cluster, file, directory)
    shop.write('two')
    t.match(await restore(shop.cluster, '--yes --force'), { exit: 1, output: shared })
    t.same(shop.read(), ['two', 'two', 'two'])
  }
})

t.test('requires two stacks, permissions on both, and a plan that still holds', async t => {
  const shop = await aBackedUpShop(t)
  const { cluster } = shop
  shop.write('two')
  const into = (name: string) => cluster.skein('stack', 'restore', STACK, '--into', name, '--yes')
  t.match((await into('')).output, 'requires the names of both stacks')
  t.match(await into(STACK), { exit: 1, output: /cannot be copied into itself/ })
  t.match(await into(COPY), { exit: 1, output: /stack trial not found; deploy it first/ })
  t.match(await deployOther(cluster, 'services: { cache: { image: "cache:1" } }'), OK)
  t.match(await into(COPY), { exit: 1, output: /trial has no counterpart of the data/ })

  const request = { name: COPY, source: STACK }
  const { control } = cluster.api
  t.match(await deployOther(cluster), OK)
  const { planToken } = await cluster.during(control.restoreStack({ ...request, dryRun: true }))
  t.match(await run(cluster, `stack backup ${STACK}`), OK)
  const stale = control.restoreStack({ ...request, planToken }).catch(toStatusError)
  t.match(await cluster.during(stale), { reason: 'stale-plan' })

  for (const [index, grants] of [
    { app: 'view', trial: 'view deploy' },
    { app: 'view deploy', trial: 'view' },
  ].entries()) {
    await addToken(cluster, (cluster.credentialId = `user${index}`), grants)
    t.match(await into(COPY), { exit: 1, output: /permission denied.*"deploy"/ })
  }
  t.same([shop.read(), seenByCopy(cluster)['trial_db.1:/db']], [['two', 'two', 'two'], ''])
})

t.test('a limited user can restore from a backup target into another stack', async t => {
  const cluster = await aClusterWithBucket(t, { isRemote: true })
  const target = `--to s3://backups --secret ${BACKUP_SECRET} --stack ${STACK} offsite`
  t.match(await run(cluster, `backup-target create ${target}`), OK)
  t.match(await cluster.deploy(shopFile(1)), OK)
  t.match(await deployOther(cluster), OK)
  cluster.nodes[1]?.disk.contents.set(`${STACK}_db`, 'one')
  t.match(await run(cluster, `stack backup --to offsite ${STACK}`), OK)
  const grants = { app: 'view deploy', trial: 'view deploy' }
  await addToken(cluster, (cluster.credentialId = 'both'), grants)
  t.match(await restore(cluster), OK)
  t.equal(seenByCopy(cluster)['trial_db.1:/db'], 'one')
})

t.test('a client rejects the plan of a manager that has ignored the source', async t => {
  t.throws(() => requirePlannedSource(STACK, make(v1.RestoreStackResponse, {})), /skein upgrade/)
})
