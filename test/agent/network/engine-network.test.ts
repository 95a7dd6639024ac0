// Goal: the engine has exactly one correct network for each overlay, whatever its initial state.
// Method: use an in-memory engine.
import t from 'tap'
import type Dockerode from 'dockerode'
import {
  dockerNetworkEngine,
  ensureEngineNetworks,
  removeStaleEngineNetworks,
  type EngineNetwork,
} from '../../../agent/network/engine-network.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { planNetworks, type NetworkPlan } from '../../../agent/network/plan/plan.ts'
import { aState, aTable } from './builders.ts'
import { EngineModel } from './engine-model.ts'

const plans = (...tables: Parameters<typeof aState>[0]): readonly NetworkPlan[] =>
  planNetworks(aState(tables), 1500).networks
const ensure = async (engine: EngineModel, networks: readonly NetworkPlan[]) =>
  ensureEngineNetworks(engine, await engine.list(), networks)

const namesOf = (names: ReadonlyMap<string, ReadonlyMap<string, string>>): readonly string[] =>
  [...names.values()].flatMap(own => [...own.values()])

t.test('an overlay becomes a bridge network whose address range is only the gateway', async t => {
  const engine = new EngineModel()
  const networks = plans(aTable(5, ['h1'], { internal: true }))
  const { made, names } = await ensure(engine, networks)
  t.same([made, namesOf(names)], [1, ['n5']])
  t.match(engine.created, [
    {
      Name: 'n5',
      Driver: 'bridge',
      Internal: true,
      EnableIPv6: false,
      Options: {
        'com.docker.network.bridge.name': 'ovb1005',
        'com.docker.network.driver.mtu': '1450',
        'com.docker.network.bridge.gateway_mode_ipv4': 'nat-unprotected',
      },
      IPAM: {
        Config: [{ Subnet: '10.5.0.0/24', Gateway: '10.5.0.254', IPRange: '10.5.0.254/32' }],
      },
      Labels: { 'io.skein.network.id': 'network-5', 'io.skein.vni': '4101' },
    },
  ])
  t.match(await ensure(engine, networks), { made: 0 }, 'a correct network is left unchanged')
})

t.test('adds a suffix if the network name is in use', async t => {
  const engine = new EngineModel()
  engine.add({ name: 'n5' })
  const { names } = await ensure(
    engine,
    plans(aTable(5, ['h1']), aTable(6, ['h1'], { name: 'host' })),
  )
  t.strictSame(namesOf(names), ['n5.network-', 'host.network-'])
})

t.test('two overlays with the same name get different engine networks', async t => {
  const engine = new EngineModel()
  const { names, failures } = await ensure(
    engine,
    plans(
      aTable(5, ['h1'], { name: 'x' }),
      aTable(6, ['h1'], { name: 'x', networkId: 'other-network' }),
    ),
  )
  t.equal(failures.size, 0)
  t.strictSame(namesOf(names), ['x', 'x.other-ne'])
})

t.test('an outdated network is replaced when unused, and reported when in use', async t => {
  const engine = new EngineModel()
  await ensure(engine, plans(aTable(5, ['h1'])))
  const wider = plans(aTable(5, ['h1'], { mtu: 1500 }))
  const id = [...engine.networks.values()].find(network => network.name === 'n5')?.id ?? ''
  engine.inUse.add(id)
  const { failures } = await ensure(engine, wider)
  t.match(failures.get('network-5'), {
    code: 'FailedPrecondition',
    message:
      /^network n5: .* the existing engine network n5 has MTU 1450 instead of 1500 and is in use/,
  })
  engine.inUse.clear()
  const retried = await ensure(engine, wider)
  t.strictSame([retried.made, retried.failures], [1, new Map()])
  t.notOk(engine.networks.has(id))
})

t.test(
  'removes the networks of deleted overlays unless they are in use, and leaves other networks unchanged',
  async t => {
    const engine = new EngineModel()
    const label = (id: string, vni: string): Partial<EngineNetwork> => ({
      name: id,
      labels: { 'io.skein.network.id': id, 'io.skein.vni': vni },
    })
    const [gone, held, stays] = [
      engine.add(label('gone', '5001')),
      engine.add(label('held', '5002')),
      engine.add(label('stays', '5003')),
    ]
    engine.inUse.add(held)
    const users = engine.add({ name: 'theirs' })
    const result = await removeStaleEngineNetworks(engine, await engine.list(), new Set(['stays']))
    t.strictSame([...result.heldVnis], [5002])
    t.strictSame([...result.removed], [gone])
    t.ok(engine.networks.has(users))
    t.ok(engine.networks.has(stays))
    t.equal(engine.networks.size, 6)
  },
)

t.test(
  'creates the network without the gateway mode if the engine does not support it',
  async t => {
    const MODE = 'com.docker.network.bridge.gateway_mode_ipv4'
    const asked: (Record<string, string> | undefined)[] = []
    const docker = {
      createNetwork: async ({ Options: options }: Dockerode.NetworkCreateOptions) => {
        asked.push(options)
        if (options?.[MODE])
          throw new Error(`failed to parse ${MODE} value: (unknown gateway mode)`)
        return { id: 'made' }
      },
    } as unknown as Dockerode
    const engine = dockerNetworkEngine(docker, systemClock)
    t.equal(
      await engine.create({ Name: 'n5', Options: { a: 'b', [MODE]: 'nat-unprotected' } }),
      'made',
    )
    t.strictSame(asked, [{ a: 'b', [MODE]: 'nat-unprotected' }, { a: 'b' }])
    const full = { createNetwork: () => Promise.reject(new Error('no space')) }
    await t.rejects(
      dockerNetworkEngine(full as unknown as Dockerode, systemClock).create({ Name: 'n5' }),
      /no space/,
    )
  },
)
