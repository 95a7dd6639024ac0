// Goal: `stack clone` starts a stack on a copy of all its data without disturbing it, and
// `stack rm` deletes everything of the copy and nothing else.
// Method: run the real CLI on a simulated cluster, and compare the nodes' disks.
import t from 'tap'
import { StatusError } from '../../runtime/errors.ts'
import { isServing } from '../../services/task/task.ts'
import { aShop, shopFile } from './checkpoint-fixture.ts'
import {
  addToken,
  clone,
  COPY,
  inventory,
  run,
  seenByCopy,
  shopData,
  stagingVolumes,
} from './clone-fixture.ts'
import { aCluster, type SimulatedCluster, STACK } from './cluster.ts'
import type { SimulatedNode } from './node.ts'

/** A failure shows the command's output. */
const OK = { exit: 0, output: /^(?![^]*Error: )/ }

const deploy = (cluster: SimulatedCluster, file: object, more = {}) =>
  cluster.deploy({ 'compose.yml': JSON.stringify(file), ...more })

const databaseNode = ({ nodes }: SimulatedCluster) => nodes[1] as SimulatedNode

function failStep(
  cluster: SimulatedCluster,
  failing: string,
  error: StatusError | undefined,
): void {
  const { checkpoints } = databaseNode(cluster)
  checkpoints.onStep = step => {
    if (step === failing && error) throw error
  }
}

const BUSY = new StatusError('Unavailable', 'the node is busy')

t.test('copies named volumes, relative paths and anonymous volumes', async t => {
  const shop = await aShop(t)
  const { cluster } = shop
  const checkpoint = await shop.take()
  shop.write('two')
  const tasks = (): string[] =>
    cluster.store
      .view(tx => tx.list('task'))
      .flatMap(task => (isServing(task) && task.serviceName.startsWith(STACK) ? task.id : []))
  const [before, running] = [inventory(cluster), tasks()]

  const plan = await clone(cluster, '--dry-run')
  t.match(plan.output, 'data as it is now: app_db on n2; ./uploads on n1; app_web:/index on n1')
  t.match(plan.output, /paused briefly/)
  const report = JSON.parse(
    (await clone(cluster, '--dry-run --format json')).output.replace(/^[^{]*/, ''),
  )
  t.match(report, { Source: STACK, Revision: 1, Backup: null, Copied: { length: 3 } })
  t.same(inventory(cluster), before, 'a dry run changes nothing')

  t.match(await clone(cluster), { exit: 0, output: /trial is up, and sealed/ })
  t.same(seenByCopy(cluster), shopData('two'))
  t.same([shop.read(), tasks()], [['two', 'two', 'two'], running])
  t.match((await shop.list()).checkpoints, { length: 1, 0: { id: checkpoint.id } })
  t.match((await run(cluster, 'stack ls')).output, /^app +2 +deployed\ntrial +2 +sealed$/m)
  t.match(await clone(cluster), { exit: 1, output: /stack trial already exists/ })

  t.match(await run(cluster, `stack rm ${COPY}`), { exit: 0, output: /Removing volume trial_db/ })
  t.same(inventory(cluster), before)
  t.same(shop.read(), ['two', 'two', 'two'])
})

t.test("prints each task's progress only with --verbose", async t => {
  for (const flags of ['', '--verbose']) {
    const { output } = await clone((await aShop(t)).cluster, flags)
    t.equal(/trial_db\.1 running on/.test(output), flags !== '', output)
    if (flags === '') t.ok(output.trimEnd().split('\n').length <= 10, 'at most 10 lines')
  }
})

t.test('starts without a delay of its own', async t => {
  const { cluster } = await aShop(t)
  await cluster.during(cluster.api.control.cloneStack({ source: STACK, name: COPY }))
  await cluster.run(500)
  t.same(seenByCopy(cluster), shopData('one'))
})

t.test('removes what the copy has moved, set aside and checkpointed', async t => {
  const shop = await aShop(t)
  const { cluster } = shop
  const before = inventory(cluster)
  t.match(await clone(cluster), OK)
  cluster.write(shopFile(2))
  t.match(await run(cluster, `stack checkpoint ${COPY}`), OK)
  t.match(await run(cluster, `deploy --name ${COPY} -f ${cluster.project}/compose.yml`), OK)
  t.same(seenByCopy(cluster), shopData('one'), 'a deploy keeps the data')
  t.match(await run(cluster, `stack rollback --with-data --yes ${COPY}`), OK)
  t.match(await run(cluster, `stack checkpoint ${COPY}`), OK)
  const uploads = inventory(cluster).find(line => /^volume trial_.*uploads[^.]*$/.test(line))
  t.match(await run(cluster, `volume move ${uploads?.slice(7)} --to n3 --keep`), OK)
  t.match(await run(cluster, `stack rm ${COPY}`), OK)
  await cluster.run(1_000)
  t.same(inventory(cluster), before)
  t.same(shop.read(), ['one', 'one', 'one'])
})

t.test('gives each replica and each global task its own data', async t => {
  const cluster = await aCluster(t)
  const services = {
    queue: {
      image: 'q:1',
      volumes: ['queue:/queue'],
      deploy: { replicas: 2 },
      'x-skein': { volumes: { queue: { shared: false } } },
    },
    agent: { image: 'a:1', volumes: ['state:/state'], deploy: { mode: 'global' } },
    mail: { image: 'm:1', volumes: ['spool:/spool'] },
  }
  const volumes = { queue: {}, state: {}, spool: {} }
  t.match(await deploy(cluster, { services, volumes }), OK)
  await cluster.run(70_000)
  const expected: Record<string, string> = {}
  for (const { serviceName, slot, nodeId } of cluster.store.view(tx => tx.list('task'))) {
    if (serviceName === 'app_mail') continue
    const [service, volume] = slot ? [`queue.${slot}`, 'queue'] : [`agent.${nodeId}`, 'state']
    cluster.nodes.find(({ id }) => id === nodeId)?.disk.contents.set(`app_${volume}`, service)
    expected[`trial_${service}:/${volume}`] = service
  }
  const before = inventory(cluster)
  t.match(await clone(cluster, '--without mail'), OK)
  t.same(seenByCopy(cluster), expected)
  t.notMatch(inventory(cluster).join(), /trial_(spool|mail)/)
  t.match(await run(cluster, `stack rm ${COPY}`), OK)
  t.same(inventory(cluster), before)
})

t.test("copies the project's directory, and lists what the file excludes", async t => {
  const cluster = await aCluster(t)
  const app = { image: 'app:1', volumes: ['.:/app', 'cache:/cache'] }
  const checkpoint = { exclude: ['cache'] }
  const file = { services: { app }, volumes: { cache: {} }, 'x-skein': { checkpoint } }
  t.match(await deploy(cluster, file), OK)
  await cluster.run(70_000)
  cluster.clientDisk.contents.set(cluster.project, 'code').set('app_cache', 'warm')
  t.match(await clone(cluster), {
    exit: 0,
    output: /starts empty: app_cache \(excluded from checkpoints; to copy it, add --with-excluded/,
  })
  t.same(seenByCopy(cluster), { 'trial_app.1:/app': 'code', 'trial_app.1:/cache': '' })
  t.match(await run(cluster, `stack rm ${COPY}`), OK)
  t.notMatch((await clone(cluster, '--with-excluded')).output, /starts empty/)
  t.same(seenByCopy(cluster), { 'trial_app.1:/app': 'code', 'trial_app.1:/cache': 'warm' })
})

t.test('a copy that fails leaves nothing, and the command has the reason', async t => {
  const { cluster } = await aShop(t)
  const before = inventory(cluster)
  for (const step of ['MEASURE', 'TAKE', 'PLACE']) {
    failStep(cluster, step, new StatusError('ResourceExhausted', 'not enough disk space'))
    t.match(await clone(cluster), { exit: 1, output: /node n2: not enough disk space/ }, step)
    await cluster.run(2_000)
    t.same(inventory(cluster), before, step)
  }
})

t.test("never uses or deletes a volume that is not the copy's", async t => {
  const { cluster } = await aShop(t)
  const { disk } = databaseNode(cluster)
  failStep(cluster, 'TAKE', BUSY)
  t.match(await clone(cluster, '--detach'), OK)
  disk.volume('trial_db').isWritten = true
  disk.contents.set('trial_db', 'theirs')
  failStep(cluster, 'TAKE', undefined)
  await cluster.run(5_000)
  t.notMatch((await run(cluster, 'stack ls')).output, COPY)
  t.match(await clone(cluster), { exit: 1, output: /still exist; .* skein volume rm trial_db$/m })
  t.same(disk.contents.get('trial_db'), 'theirs')
})

t.test('whatever the source does takes precedence', async t => {
  const shop = await aShop(t)
  const { cluster } = shop
  const actions = {
    'was deployed meanwhile': () => cluster.deploy(shopFile(2)),
    'a move or restore of ./uploads began': async () => {
      const volume = inventory(cluster).find(line => /^volume app_.*uploads/.test(line))
      return run(cluster, `volume move ${volume?.slice(7)} --to n3`)
    },
    'was removed meanwhile': () => run(cluster, `stack rm ${STACK}`),
  }
  for (const [reason, act] of Object.entries(actions)) {
    const { checkpoints } = databaseNode(cluster)
    // The node accepts the copy's request, and never completes it.
    const serve = checkpoints.serve.bind(checkpoints)
    checkpoints.serve = (request, stream) => {
      if (!request.volume?.checkpoint?.yields) serve(request, stream)
    }
    t.match(await clone(cluster, '--detach'), OK, reason)
    t.match((await run(cluster, 'stack ls')).output, /trial +0 +sealed, copying/)
    t.match(await run(cluster, `deploy --name ${COPY} -f ${cluster.project}/compose.yml`), {
      exit: 1,
      output: /still being copied/,
    })
    t.match(await act(), OK, reason)
    await cluster.run(70_000)
    const { events } = await cluster.during(cluster.api.control.listEvents({}))
    t.match(events.findLast(({ action }) => action === 'clone-failed')?.message, reason)
    t.notMatch(inventory(cluster).join(), COPY)
    t.same(stagingVolumes(cluster), [])
  }
})

t.test('the removal waits for a node that is down, and says so', async t => {
  const { cluster } = await aShop(t)
  const before = inventory(cluster)
  t.match(await clone(cluster), OK)
  t.match(await run(cluster, `stack stop ${COPY}`), OK)
  databaseNode(cluster).cut()
  await cluster.run(120_000)
  t.match(await run(cluster, `stack rm ${COPY} --timeout 20s`), {
    exit: 3,
    output: /its volumes \(node n2 is not available\)/,
  })
  t.match(await clone(cluster), { exit: 1, output: /being removed with its data/ })
  databaseNode(cluster).connect()
  await cluster.run(30_000)
  t.same(inventory(cluster), before)
})

t.test('rejects a copy for which a node lacks the memory', async t => {
  const cluster = await aCluster(t)
  const resources = { reservations: { memory: '150g' } }
  const services = {
    db: { image: 'store:1', volumes: ['db:/db'], deploy: { resources } },
    worker: { image: 'worker:1', deploy: { resources } },
  }
  t.match(await deploy(cluster, { services, volumes: { db: {} } }), OK)
  const shortage = /the copy needs 161.1GB of memory on n\d, but only 113.8GB is free/
  t.match(await clone(cluster), { exit: 1, output: shortage })
  t.match(await clone(cluster, '--force --dry-run'), { exit: 0, output: shortage })
  t.match(await clone(cluster, '--without db'), OK, 'a service without data goes to another node')
})

t.test('a plan is carried out only while it holds', async t => {
  const { cluster } = await aShop(t)
  const send = (more: object) =>
    cluster.during(cluster.api.control.cloneStack({ source: STACK, name: COPY, ...more }))
  const { planToken } = await send({ dryRun: true })
  t.match(await run(cluster, 'service update --image site:2 app_web'), OK)
  await cluster.run(70_000)
  await t.rejects(send({ planToken }), /has changed since it was shown/)
  t.match(await clone(cluster), OK)
  const image = cluster.store.view(tx => tx.resolve('service', 'trial_web').spec?.task?.container)
  t.match(image?.image, 'site:2', 'the copy has the changes made outside of deploys')
})

t.test("requires the permissions for the source's data and secrets", async t => {
  const cluster = await aCluster(t)
  const db = { image: 'store:1', environment: ['PASSWORD=x'], volumes: ['db:/db', '/wal'] }
  const web = { image: 'site:1', volumes: ['./uploads:/uploads'] }
  t.match(await deploy(cluster, { services: { db, web }, volumes: { db: {} } }), OK)
  await cluster.run(70_000)
  const own = 'view deploy exec secrets'
  const denied = [
    [{ trial: own }, /stack app not found/],
    [{ trial: own, app: 'view secrets' }, /"deploy" permission on app/],
    [{ trial: own, app: 'view deploy' }, /"secrets" permission on app/],
    [{ trial: 'view', app: own }, /"deploy" permission on trial/],
    [{ trial: own, app: own }, /copying .\/uploads with host access .* "host" permission/],
  ] as const
  const before = inventory(cluster)
  for (const [index, [grants, output]] of denied.entries()) {
    await addToken(cluster, (cluster.credentialId = `user${index}`), grants)
    t.match(await clone(cluster), { exit: 1, output })
  }
  t.match(await clone(cluster, '--without web'), OK)
  t.match(await run(cluster, `stack rm ${COPY}`), OK)
  t.same(inventory(cluster), before)

  for (const { checkpoints } of cluster.nodes)
    checkpoints.onStep = step => {
      if (step === 'TAKE' && cluster.store.view(tx => tx.get('role', 'user4-app'))) throw BUSY
    }
  t.match(await clone(cluster, '--without web --detach'), OK)
  await cluster.store.update(tx => tx.delete('role', 'user4-app'))
  await cluster.run(10_000)
  t.same(inventory(cluster), before, 'a permission that is revoked meanwhile ends the copy')
})
