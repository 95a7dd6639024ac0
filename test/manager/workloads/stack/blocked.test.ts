// Goal: the plan says which services cannot start with their data, and its commands resolve that.
// Method: deploy to in-memory agents with simulated disks, and run the moves that the plan gives.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  DependencyCondition,
  MountType,
  type ServiceSpecInit,
  v1,
} from '../../../../proto/index.ts'
import { aWorld, SECOND } from '../../world.ts'
import { drainCluster, LOCAL } from '../drain/cluster.ts'

const app = (name: string, volumes: readonly string[], host = ''): ServiceSpecInit => ({
  annotations: { name: `shop_${name}` },
  replicated: { replicas: 1 },
  task: {
    container: {
      image: 'app:1',
      mounts: volumes.map(each => ({
        type: MountType.VOLUME,
        source: `shop_${each}`,
        target: `/${each}`,
        volumeDriver: 'local',
      })),
    },
    placement: { constraints: host ? [`node.hostname == ${host}`] : [] },
  },
})

async function aShop(t: Test) {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const { control } = drainCluster(w)
  const deploy = async (services: ServiceSpecInit[], dryRun = false) => {
    const request = make(v1.DeployStackRequest, { name: 'shop', services, dryRun })
    const { steps } = make(v1.DeployStackResponse, await control.deployStack(request, LOCAL))
    if (!dryRun) await w.run(12 * SECOND)
    return Object.fromEntries(
      steps.flatMap(each => (each.blocked ? [[each.name, each.blocked]] : [])),
    )
  }
  const follow = async (blocked: Record<string, string>) => {
    const commands = new Set(
      Object.values(blocked)
        .join(' ')
        .match(/volume move \S+ --to \w+/g),
    )
    for (const [, , id, , toNode] of [...commands].map(each => each.split(' '))) {
      await control.moveVolume(make(v1.MoveVolumeRequest, { id, toNode }), LOCAL)
      await w.run(30 * SECOND)
    }
  }
  /** The node and the number of mounts of each service's running task. */
  const running = (): string =>
    ['shop_a', 'shop_b']
      .flatMap(name => w.running(w.store.view(tx => tx.resolve('service', name).id)))
      .map(({ nodeId, spec }) => `${nodeId}:${spec?.container?.mounts.length}`)
      .join()
  t.same(await deploy([app('a', ['a'], 'n1'), app('b', ['b'], 'n2')]), {})
  return { w, control, deploy, follow, running }
}

t.test('a service mounts the volume of a service on another node', async t => {
  const { deploy, follow, running } = await aShop(t)
  const next = [app('a', ['a'], 'n1'), app('b', ['b', 'a'])]
  const blocked = await deploy(next, true)
  t.same(blocked, {
    shop_b:
      'its volumes are on different nodes (shop_b on n2; shop_a on n1); after the deploy, run: skein volume move shop_b --to n1',
  })
  t.same(await deploy(next), blocked)
  t.same(await deploy(next, true), blocked, 'a later plan repeats it')
  t.equal(running(), 'n1:1,n2:1')
  await follow(blocked)
  t.equal(running(), 'n1:1,n1:2')
})

t.test('services on different nodes share a new volume', async t => {
  const { deploy, follow, running } = await aShop(t)
  const blocked = await deploy([app('a', ['a', 'new']), app('b', ['b', 'new'])])
  t.same(Object.keys(blocked).sort(), ['shop_a', 'shop_b'])
  t.match(running(), /^n1:\d,n2:\d$/)
  await follow(blocked)
  t.match(running(), /^(n\d):2,\1:2$/)
})

t.test('a new constraint excludes the node that has the data', async t => {
  const { deploy, follow, running } = await aShop(t)
  const blocked = await deploy([app('a', ['a'], 'n3'), app('b', ['b'], 'n2')])
  t.match(blocked['shop_a'], /shop_a on n1.*node.hostname == n3.*move shop_a --to n3$/)
  t.equal(running(), 'n1:1,n2:1')
  await follow(blocked)
  t.equal(running(), 'n3:1,n2:1')
})

t.test('gives no command if the constraints keep the services apart', async t => {
  const { deploy } = await aShop(t)
  const blocked = await deploy([app('a', ['a'], 'n1'), app('b', ['b', 'a'], 'n2')], true)
  t.match(blocked['shop_b'], /no volume move resolves this/)
})

t.test('a service with data joins the namespaces of a service on another node', async t => {
  const { deploy, follow, running } = await aShop(t)
  const b = app('b', ['b'])
  const container = { ...b.task?.container, networkMode: 'service:shop_a' }
  const blocked = await deploy([app('a', ['a'], 'n1'), { ...b, task: { container } }])
  t.same(blocked, {
    shop_b:
      'it cannot run where its volumes are (shop_b on n2): it joins the namespaces of shop_a, which runs on n1; after the deploy, run: skein volume move shop_b --to n1',
  })
  await follow(blocked)
  t.equal(running(), 'n1:1,n1:1')
})

t.test('a member keeps its volume if the member that it depends on would stop too', async t => {
  const { w, control, deploy, running } = await aShop(t)
  const member = (name: string, volumes: readonly string[]): ServiceSpecInit => ({
    ...app(name, volumes),
    annotations: { name: `shop_${name}`, labels: { 'skein.group': 'peers' } },
  })
  await deploy([member('a', []), member('b', ['b'])])
  const before = running()
  const dependsOn = [{ service: 'shop_a', condition: DependencyCondition.DEPENDENCY_STARTED }]
  const blocked = await deploy([member('a', ['b']), { ...member('b', []), rollout: { dependsOn } }])
  t.match(blocked['shop_a'], /2 members of group peers would be down.*service promote shop_b$/)
  await w.run(660 * SECOND)
  t.equal(running(), before)
  await control.decideRollout(make(v1.DecideRolloutRequest, { id: 'shop_b', promote: true }), LOCAL)
  await w.run(40 * SECOND)
  t.match(running(), /^n2:1,n\d:0$/)
})
