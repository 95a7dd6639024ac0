// Goal: a stack's backups stay listed and restorable after its volumes or services are renamed.
// Method: run the real CLI against simulated nodes that share their repositories.
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { addBackupSecret, BACKUP_SECRET } from '../support/backup-secret.ts'
import { clone, COPY, run, seenByCopy } from './clone-fixture.ts'
import { aCluster, STACK } from './cluster.ts'
import type { Repositories } from './node-backups.ts'
import { newId } from '../../runtime/random.ts'

t.setTimeout(300_000)

const OK = { exit: 0, output: /^(?![^]*Error: )/ }
const BUCKET = 's3://backups'
const FIRST = ['data:/data', 'cache:/cache', '/index']
const RENAMED = ['data:/data', 'cache2:/cache', '/index']

function fileOf(to: string | undefined, mounts: readonly string[], service = 'a'): string {
  const names = mounts.flatMap(mount => /^\w+/.exec(mount)?.[0] ?? [])
  const backup = to && { to, every: '240h', ...(to === BUCKET && { secret: BACKUP_SECRET }) }
  return JSON.stringify({
    'x-skein': { backup },
    services: { [service]: { image: 'site:1', volumes: mounts } },
    volumes: Object.fromEntries(names.map(name => [name, {}])),
    secrets: { [BACKUP_SECRET]: { external: true } },
  })
}

async function aStack(t: Test, to: string, repositories: Repositories = new Map()) {
  const cluster = await aCluster(t)
  // All simulated clusters have the same seed, but a new one must not repeat the IDs of another.
  for (const snapshots of repositories.values()) snapshots.forEach(() => newId(cluster.random))
  for (const { backups } of cluster.nodes) backups.repositories = repositories
  await cluster.during(addBackupSecret(cluster.store))
  const stack = (line: string) => run(cluster, `stack ${line} ${STACK}`)
  return {
    cluster,
    repositories,
    stack,
    async deploy(mounts: readonly string[], service?: string): Promise<void> {
      const files = { 'compose.yml': fileOf(to, mounts, service) }
      t.match(await cluster.deploy(files, '--prune', '--force'), OK)
      await cluster.run(70_000)
    },
    write(value: string): void {
      for (const { disk } of cluster.nodes)
        for (const name of disk.volumes.keys()) disk.contents.set(name, value)
    },
    read: (name: string): string =>
      cluster.nodes.flatMap(({ disk }) => disk.contents.get(name) ?? []).join(),
    /** Returns the ID of the new set. */
    async backUp(): Promise<string> {
      t.match(await stack('backup'), OK)
      return /^\w{8}$/m.exec((await stack('backups -q')).output)?.[0] ?? ''
    },
  }
}

/** The set has "one", and the volumes have "two". */
async function backedUp(t: Test, to: string) {
  const app = await aStack(t, to)
  await app.deploy(FIRST)
  app.write('one')
  const id = await app.backUp()
  app.write('two')
  return { ...app, id }
}

const seen = (value: string): Record<string, string> =>
  Object.fromEntries(['data', 'cache', 'index'].map(each => [`${COPY}_a.1:/${each}`, value]))

for (const to of ['cluster', '/mnt/nas', BUCKET]) {
  t.test(`${to}: a set from before a volume was renamed is restored`, async t => {
    const { id, ...app } = await backedUp(t, to)
    await app.deploy(RENAMED)
    app.write('two')
    await app.backUp()
    t.match((await app.stack('backups')).output, new RegExp(`${id} .* app_cache2\\n`))
    t.match(await app.stack(`restore --yes --snapshot ${id}`), {
      exit: 0,
      output: /no longer uses or backs up app_cache, so that data is not restored/,
    })
    t.same(['app_data', 'app_cache', 'app_cache2'].map(app.read), ['one', 'two', 'two'])
  })

  t.test(`${to}: a set that has none of the current data is cloned`, async t => {
    const { id, cluster, ...app } = await backedUp(t, to)
    const backedUpMs = cluster.clock.now()
    await cluster.run(10_000)
    await app.deploy(['data2:/data', '/index'], 'b')
    t.match((await app.stack('backups')).output, new RegExp(`${id} .* app_data2, app_b:/index\\n`))
    t.match(await app.stack(`restore --yes --snapshot ${id}`), {
      exit: 1,
      output: `skein stack clone --snapshot ${id} app NAME`,
    })
    t.match(await clone(cluster, `--at ${cluster.clock.now() - backedUpMs - 5_000}ms`), OK)
    t.same(seenByCopy(cluster), seen('one'))
  })
}

t.test('another stack gets the volumes that the source no longer uses', async t => {
  const { id, cluster, ...app } = await backedUp(t, 'cluster')
  await app.deploy(RENAMED, 'b')
  cluster.write({ 'other/compose.yml': fileOf(undefined, FIRST) })
  const path = join(cluster.project, 'other/compose.yml')
  t.match(await run(cluster, `deploy --name ${COPY} -f ${path}`), OK)
  await cluster.run(70_000)
  t.match(await app.stack(`restore --yes --snapshot ${id} --into ${COPY}`), OK)
  t.same(seenByCopy(cluster), seen('one'))
})

t.test('a new cluster, which never had the earlier volume, restores the set', async t => {
  const { id, repositories } = await backedUp(t, BUCKET)
  const app = await aStack(t, BUCKET, repositories)
  await app.cluster.run(3_600_000)
  await app.deploy(RENAMED)
  t.match(await app.stack(`restore --yes --snapshot ${id}`), OK)
  t.equal(app.read('app_data'), 'one')
})

t.test('an expired set is not listed because an unused volume still has it', async t => {
  const { id, repositories, ...app } = await backedUp(t, '/mnt/nas')
  await app.deploy(RENAMED)
  const newer = await app.backUp()
  for (const [key, snapshots] of repositories)
    if (key !== '/mnt/nas/app_cache')
      repositories.set(
        key,
        snapshots.filter(({ setId }) => !setId.startsWith(id)),
      )
  const isListed = async (): Promise<readonly boolean[]> => {
    const { output } = await app.stack('backups')
    return [output.includes(newer), output.includes(id)]
  }
  t.same(await isListed(), [true, false])
  await app.deploy(['other:/data'], 'b')
  t.same(await isListed(), [true, false])
})
