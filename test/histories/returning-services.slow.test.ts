// Goal: a rollback that re-creates a service gives its replicas their anonymous volumes back.
// Method: run the real CLI against simulated nodes, whose volumes each hold one value.
import t, { type Test } from 'tap'
import { Exit } from '../../cli/failure.ts'
import { make } from '../../proto/codec.ts'
import { CredentialKind, type Task, v1 } from '../../proto/index.ts'
import { isServing } from '../../services/task/task.ts'
import { addBadReleases } from '../manual/situations/releases.ts'
import { aCluster } from './cluster.ts'

t.setTimeout(600_000)

const WATCHED_MS = 70_000
const WEB = { image: 'site:1', volumes: ['media:/media', '/anon'] }
const IDLE = { image: 'idle:1' }

const file = (services: object, more: object = {}) => ({
  'compose.yml': JSON.stringify({ services, volumes: { media: {}, media2: {} }, ...more }),
})

/** Deploys `web`, whose replicas then store "first 0", "first 1" and so on. */
async function deployed(t: Test, web: object = WEB, more: object = {}) {
  const cluster = await aCluster(t)
  addBadReleases(cluster)
  for (const node of cluster.nodes) node.backups.repositories = new Map()
  const tasksOf = (service: string): Task[] =>
    cluster.store
      .view(tx => tx.list('task'))
      .filter(task => task.serviceName === `app_${service}` && isServing(task))
      .toSorted((a, b) => a.slot - b.slot || a.nodeId.localeCompare(b.nodeId))
  const placesOf = (service: string) =>
    tasksOf(service).flatMap(({ nodeId, status }) => {
      const volume = status?.anonymousVolumes?.names['/anon'] ?? ''
      return cluster.nodes.flatMap(({ id, disk }) => (id === nodeId ? { id, disk, volume } : []))
    })
  const skein = (line: string) => cluster.skein(...line.split(' '))
  const app = {
    cluster,
    tasksOf,
    placesOf,
    skein,
    async succeed(line: string): Promise<string> {
      const { exit, output } = await skein(line)
      t.equal(exit, 0, line, { output })
      await cluster.run(WATCHED_MS)
      return output
    },
    async deploy(services: object, ...flags: string[]) {
      const result = await cluster.deploy(file(services, more), '--prune', ...flags)
      await cluster.run(WATCHED_MS)
      return result
    },
    write(service: string, value: string): void {
      for (const [at, { disk, volume }] of placesOf(service).entries())
        disk.contents.set(volume, `${value} ${at}`)
    },
    read: (service: string) =>
      placesOf(service).map(({ disk, volume }) => disk.contents.get(volume) ?? ''),
    listed: async () => (await skein('volume ls --set-aside --format {{.From}}')).output,
  }
  await app.deploy({ web })
  app.write('web', 'first')
  const [place] = placesOf('web')
  if (!place) throw new Error('web does not run')
  return { ...app, place }
}

t.test('undoing a rollback with data returns the volumes of a renamed service', async t => {
  const app = await deployed(t, WEB, { 'x-skein': { checkpoint: true } })
  await app.deploy({ site: { image: 'site:2', volumes: ['media2:/media', '/anon'] } })
  app.write('site', 'second')
  let output = await app.succeed('stack rollback --with-data --yes app')
  t.strictSame(app.read('web'), ['first 0'])
  t.notMatch(output, /empty anonymous/)
  app.write('web', 'third')
  const undo = () => app.succeed(`${/stack rollback --checkpoint \w+/.exec(output)?.[0]} --yes app`)
  output = await undo()
  t.strictSame(app.read('site'), ['second 0'])
  t.match(output, /gets back its anonymous volumes: app_site\.1:\/anon on n\d/)
  t.notMatch(await app.listed(), /app_site/)
  await undo()
  t.strictSame(app.read('web'), ['third 0'], 'the undo can be undone')
})

t.test("a limited user's failed atomic deploy returns the old service with its data", async t => {
  const app = await deployed(t)
  await app.cluster.store.update(tx => {
    const annotations = { name: 'app' }
    const role = { annotations, rights: ['view', 'deploy'], stacks: ['app'] }
    const spec = { annotations, roles: ['app'], kind: CredentialKind.TOKEN }
    tx.create('role', make(v1.Role, { id: 'app', spec: role }))
    tx.create('credential', make(v1.Credential, { id: 'app', spec }))
  })
  app.cluster.credentialId = 'app'
  const { exit, output } = await app.deploy({ site: { ...WEB, image: 'site:crashes' } }, '--atomic')
  t.equal(exit, Exit.ROLLED_BACK)
  t.match(output, /rollback brings them back/)
  t.strictSame(app.read('web'), ['first 0'], output)
  t.notMatch(await app.listed(), /app_web/)
  await app.succeed('service rm app_web')
  await app.succeed('stack rollback --to 1 app')
  t.strictSame(app.read('web'), ['first 0'], 'and so does a rollback after `service rm`')
})

for (const deploy of [{ replicas: 3 }, { mode: 'global' }])
  t.test(`each task gets its own volume back: ${JSON.stringify(deploy)}`, async t => {
    const app = await deployed(t, { image: 'site:1', volumes: ['/anon'], deploy })
    const before = app.read('web')
    t.ok(before.length > 1)
    await app.deploy({ idle: IDLE })
    await app.succeed('stack rollback app')
    t.strictSame([app.read('web'), await app.listed()], [before, ''])
  })

t.test('the service waits for the node that has its volume', async t => {
  const app = await deployed(t, { image: 'site:1', volumes: ['/anon'] })
  await app.deploy({ idle: IDLE })
  const agent = app.cluster.agent(app.place.id)
  agent.silent = true
  agent.cut()
  await app.cluster.run(WATCHED_MS)
  await app.succeed('stack rollback --detach app')
  t.strictSame(app.read('web'), [])
  agent.silent = false
  app.cluster.connect(app.place.id)
  await app.cluster.run(WATCHED_MS)
  t.strictSame(app.read('web'), ['first 0'])
})

t.test('the service waits for a volume that has vanished from its host', async t => {
  const app = await deployed(t)
  await app.deploy({ idle: IDLE })
  app.place.disk.volumes.delete(app.place.volume)
  await app.succeed('stack rollback --detach app')
  t.strictSame(app.read('web'), [])
})

t.test('the plan reports a volume that the user has removed', async t => {
  const app = await deployed(t)
  await app.deploy({ idle: IDLE })
  await app.cluster.during(app.cluster.api.control.removeVolume({ id: app.place.volume }))
  const output = await app.succeed('stack rollback app')
  t.match(output, /starts with empty anonymous volumes.*removed.*app_web\.1:\/anon/)
  t.strictSame(app.read('web'), [''])
})

t.test('a deploy starts with new volumes, and each revision keeps its own', async t => {
  const app = await deployed(t)
  await app.deploy({ idle: IDLE })
  const { output } = await app.deploy({ web: WEB })
  t.match(output, `skein volume restore --set-aside ${app.place.volume}`)
  t.strictSame(app.read('web'), [''])
  app.write('web', 'second')
  for (const [revision, value] of [
    [1, 'first 0'],
    [3, 'second 0'],
    [1, 'first 0'],
  ] as const) {
    await app.deploy({ idle: IDLE })
    await app.succeed(`stack rollback --to ${revision} app`)
    t.strictSame(app.read('web'), [value])
  }
})

t.test("the plan's command gives a renamed service the files", async t => {
  const app = await deployed(t)
  const { output } = await app.deploy({ site: WEB })
  t.match(output, 'skein volume restore --set-aside VOLUME --into SERVICE.SLOT:PATH')
  await app.succeed(`volume restore --set-aside ${app.place.volume} --into app_site.1:/anon`)
  t.strictSame(app.read('site'), ['first 0'])
})

t.test('a new stack does not get the volumes of a removed one', async t => {
  const app = await deployed(t)
  await app.deploy({ idle: IDLE })
  await app.succeed('stack rm --detach app')
  await app.deploy({ web: WEB })
  app.write('web', 'second')
  await app.deploy({ idle: IDLE })
  await app.succeed('stack rollback --to 1 app')
  t.strictSame(app.read('web'), ['second 0'])
})

t.test('a volume that is mounted by name gets no second writer', async t => {
  const app = await deployed(t, { image: 'site:1', volumes: ['/anon'] })
  const { volume } = app.place
  const site = { image: 'site:2', volumes: ['old:/anon'] }
  const volumes = { old: { name: volume, external: true } }
  await app.deploy({ idle: IDLE })
  await app.succeed(`service create --name other --mount src=${volume},dst=/old idle:1`)
  t.match(await app.skein('stack rollback app'), { exit: 1, output: /other\.1 writes to/ })
  await app.succeed('service rm other')
  await app.cluster.deploy(file({ site }, { volumes }), '--prune')
  await app.cluster.run(WATCHED_MS)
  const output = await app.succeed('stack rollback --to 1 app')
  t.match(output, `takes over volume ${volume} from app_site`)
  t.strictSame(app.read('web'), ['first 0'])
})
