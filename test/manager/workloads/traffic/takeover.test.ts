// Goal: a pruned service's name works while it is used, and its data has one writer at all times.
// Method: run the leader's loops with in-memory agents, and resolve names as nodes do.
import t, { type Test } from 'tap'
import { NetworkNames } from '../../../../agent/network/dns/names.ts'
import { make } from '../../../../proto/codec.ts'
import {
  EndpointMode,
  MountType,
  PublishMode,
  type ServiceSpecInit,
  type StreamFrame,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { tablesAt } from '../../fake-agent.ts'
import { SECOND } from '../../world.ts'
import { aSite, spec } from './site.ts'
import { retirementFinding } from '../../../../services/status/updates.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'

const networks = [{ target: 'net' }]
const mount = { type: MountType.VOLUME, source: 'data', target: '/d' }
const DATA = { task: { networks, container: { mounts: [mount] } } }
const PLAIN = { task: { networks } }
const HOST_PORT = {
  endpoint: { ports: [{ published: 5432, target: 5432, mode: PublishMode.HOST }] },
}
const web = (image: string, host: string) =>
  spec('web', image, { task: { networks, container: { env: [`URL=db://${host}/shop`] } } })

async function aShop(t: Test, db: ServiceSpecInit) {
  const site = await aSite(t)
  const { control, agent } = site
  const named = (name: string) => ({ spec: { annotations: { name } } })
  await control.createVolume(make(v1.CreateVolumeRequest, named('data')), caller)
  await control.createNetwork(make(v1.CreateNetworkRequest, named('net')), caller)
  // A failure is excused while the node of a dependency does not respond.
  agent.onStream = ({ id: streamId }) => {
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    site.w.dispatcher.attachStream({ nodeId: 'n1' }, make(v1.StreamFrame, { streamId }), theirs)
    ours.end(new StatusError('ResourceExhausted', 'busy'))
  }
  const report = agent.report.bind(agent)
  agent.report = (task, state, ...rest) => {
    const isPulling = task.spec?.container?.image === 'typo' && state <= TaskState.RUNNING
    return report(task, isPulling ? TaskState.PREPARING : state, ...rest)
  }
  await site.deploy(web('v1', 'db'), spec('db', 'v1', db))
  /** Returns the services that the name leads to. */
  const resolve = (name: string): string => {
    const table = [...tablesAt(agent).networks.values()].find(each => each.name === 'net')
    const names = table && new NetworkNames(table, [])
    const addresses = names?.addresses(name, { includes: () => true, hasAliases: true }) ?? []
    return addresses.map(address => names?.nameOf(address)?.split('.')[0]).join()
  }
  return { ...site, resolve }
}

for (const [kind, shape, owner] of [
  ['data', DATA, 'pg'],
  ['data and no virtual IP', { ...DATA, endpoint: { mode: EndpointMode.DNSRR } }, 'pg'],
  ['no data', PLAIN, 'db'],
] as const)
  t.test(`the name of a service with ${kind} works until no revision uses it`, async t => {
    const { deploy, resolve, run, images, service } = await aShop(t, shape)
    await deploy(web('bad', 'pg'), spec('pg', 'v1', shape))
    await run(120 * SECOND)
    t.same([images('web'), images(owner), resolve('db')], [['v1'], ['v1'], owner])
    await deploy(web('v2', 'pg'), spec('pg', 'v1', shape))
    t.equal(resolve('db'), owner, 'while the client may still fall back')
    await run(70 * SECOND)
    t.same([resolve('db'), service('db'), service('pg').predecessors], ['', undefined, []])
  })

for (const [kind, shape, owner] of [
  ['data', DATA, 'pg'],
  ['no data', PLAIN, 'db'],
] as const)
  t.test(`only depends_on keeps the name of a service with ${kind} beyond ten minutes`, async t => {
    for (const dependsOn of [[], [{ service: 'db' }]]) {
      const { deploy, resolve, w } = await aShop(t, shape)
      await deploy({ ...web('v1', 'db'), rollout: { dependsOn } }, spec('db', 'v1', shape))
      await deploy(web('bad', 'pg'), spec('pg', 'v1', shape))
      await w.run(540 * SECOND)
      t.equal(resolve('db'), owner)
      await w.run(70 * SECOND)
      t.equal(resolve('db'), dependsOn.length > 0 ? owner : '')
    }
  })

t.test('a service that is kept for its name hands over its route', async t => {
  const routed = { ...PLAIN, routes: [{ host: 'a.test', port: 80 }] }
  const { deploy, resolve, served, service } = await aShop(t, routed)
  await deploy(web('bad', 'pg'), spec('pg', 'v2', routed))
  t.same([served(), resolve('db')], [{ 'a.test': 'v2:80' }, 'db'])
  t.match(service('db').retirement?.waitsFor, /web/)
})

t.test('a service is removed if its clients keep the name, or are removed too', async t => {
  for (const rest of [web('v2', 'db'), spec('other', 'v1')]) {
    const { deploy, service } = await aShop(t, DATA)
    await deploy(rest)
    t.equal(service('db'), undefined)
  }
})

for (const [kind, shape] of Object.entries({
  'a volume': DATA,
  'an alias': { task: { ...DATA.task, networks: [{ target: 'net', aliases: ['sql'] }] } },
  'an exclusive volume': {
    task: { networks, container: { mounts: [{ ...mount, volumeExclusive: true }] } },
  },
  'a host port': { ...PLAIN, ...HOST_PORT },
  'a task on each node': { ...DATA, ...HOST_PORT, global: {} },
  'three replicas': {
    task: { ...DATA.task, placement: { preferences: [{ spread: 'node.labels.zone' }] } },
    replicated: { replicas: 3 },
    annotations: { labels: { 'skein.group.max-unavailable': '3' } },
  },
}))
  t.test(`a renamed service with ${kind} runs until its successor can start`, async t => {
    const { deploy, service, resolve, agent, run, w } = await aShop(t, shape)
    const { id } = service('db')
    const running = () => w.running(id).map(task => task.id)
    const tasks = running()
    const { warnings } = await deploy(spec('pg', 'typo', shape))
    t.match(warnings?.join(), /db: keeps serving until pg/)
    t.same(running(), tasks)
    if (kind === 'an alias') t.equal(resolve('sql'), 'db')
    const placement = { constraints: ['node.hostname==none'] }
    await deploy(spec('pg', 'v1', { ...shape, task: { ...shape.task, placement } }))
    t.same(running(), tasks, 'while the successor fits nowhere')
    t.match(retirementFinding(service('db'), w.clock.now())?.message, /until pg can start/)
    const oldAtStart: number[] = []
    agent.outcome = () => {
      const old = w.store.view(tx => tx.tasksOfService(id))
      oldAtStart.push(old.filter(task => task.status?.state === TaskState.RUNNING).length)
      return TaskState.RUNNING
    }
    await deploy(spec('pg', 'v1', shape))
    await run(30 * SECOND)
    t.same(
      oldAtStart,
      tasks.map(() => 0),
    )
    if (kind === 'an alias') t.equal(resolve('sql'), 'pg')
  })

t.test('undoing a rename that could not start leaves the old task alone', async t => {
  const { deploy, service, w } = await aShop(t, DATA)
  const tasks = w.running(service('db').id)
  await deploy(spec('pg', 'typo', DATA))
  await deploy(spec('db', 'v1', DATA))
  t.same([w.running(service('db').id), service('pg')], [tasks, undefined])
})

t.test('successors that depend on each other both start', async t => {
  const { deploy, images } = await aShop(t, DATA)
  const rollout = { dependsOn: [{ service: 'pg' }] }
  await deploy(spec('pg', 'v1', DATA), spec('dump', 'v1', { ...DATA, rollout }))
  t.same([images('pg'), images('dump')], [['v1'], ['v1']])
})

t.test("a successor that crashes does not run the old service's revision", async t => {
  const { deploy, images, agent, run } = await aShop(t, DATA)
  agent.outcome = task =>
    task.spec?.container?.env.includes('TYPO=1') ? TaskState.FAILED : TaskState.RUNNING
  await deploy(
    spec('pg', 'v1', { task: { networks, container: { mounts: [mount], env: ['TYPO=1'] } } }),
  )
  await run(20 * SECOND)
  t.same(images('pg'), [])
})
