// Goal: a deploy is atomic and idempotent, and removing a stack removes all of its objects.
// Method: call the Control handlers on an in-memory store, while running the cleanup loop for
// objects that a stack no longer declares.
import t from 'tap'
import { Registry } from 'prom-client'
import { loopDeps } from '../../../manager/controller/loop.ts'
import { removeUnused } from '../../../manager/workloads/stack/lifecycle/leaving.ts'
import { stackReconciler } from '../../../manager/workloads/stack/lifecycle/reconciler.ts'
import { make, type InitOf } from '../../../proto/codec.ts'
import {
  MountType,
  StackChange,
  TaskState,
  v1,
  type DeployStackRequest,
} from '../../../proto/index.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { ANONYMOUS_LABEL, STACK_LABEL } from '../../../services/compose/stack.ts'
import { aSpec, aTask, bench, caller, type Bench } from './fixture.ts'

type Init = InitOf<(typeof v1)['DeployStackRequest']>

const request = (init: Init = {}): DeployStackRequest =>
  make(v1.DeployStackRequest, { name: 'shop', ...init })

const conf = (text: string, name = 'shop_conf') => ({
  name,
  spec: { annotations: { name }, data: Buffer.from(text) },
})
const secret = conf
const network = (name: string) => ({ name, spec: { annotations: { name }, driver: 'overlay' } })
const service = (name: string, parts: { config?: string; secret?: string; network?: string }) =>
  aSpec(name, {
    task: {
      networks: parts.network === undefined ? [] : [{ target: parts.network }],
      container: {
        image: 'nginx:1',
        configs:
          parts.config === undefined ? [] : [{ configName: parts.config, file: { name: '/c' } }],
        secrets:
          parts.secret === undefined ? [] : [{ secretName: parts.secret, file: { name: 's' } }],
      },
    },
  })

const whole = (text = 'one'): Init => ({
  networks: [network('shop_default')],
  configs: [conf(text)],
  secrets: [secret('pw', 'shop_pw')],
  services: [
    service('shop_web', { config: 'shop_conf', secret: 'shop_pw', network: 'shop_default' }),
  ],
})

const names = ({ store }: Bench, kind: 'service' | 'network' | 'secret' | 'config' | 'stack') =>
  store.view(tx => tx.list(kind).map(each => each.spec?.annotations?.name ?? '')).toSorted()

type Steps = InitOf<(typeof v1)['DeployStackResponse']>['steps']

/** Maps the name of each stack object to its planned action. */
const changes = (steps: Steps): Record<string, string> =>
  Object.fromEntries(
    (steps ?? []).map(step => [step.name ?? '', StackChange[step.change ?? 0] ?? '']),
  )

/** A retained revision keeps its secrets and configs. */
const forgetRevisions = ({ store }: Bench): Promise<void> =>
  store.update(tx => tx.list('revision').forEach(({ id }) => tx.delete('revision', id)))

t.test('a stack is written in one transaction, and unchanged the second time', async t => {
  const b = await bench()
  const before = b.store.version
  const answer = await b.control.deployStack(request(whole()), caller)
  t.equal(b.store.version, before + 1)
  t.same(changes(answer.steps), {
    shop_default: 'ADD',
    shop_conf: 'ADD',
    shop_pw: 'ADD',
    shop_web: 'ADD',
  })
  const [web] = b.store.view(tx => tx.list('service'))
  const [net] = b.store.view(tx => tx.list('network'))
  t.match(web, {
    spec: {
      annotations: { labels: { [STACK_LABEL]: 'shop' } },
      task: {
        networks: [{ target: net?.id }],
        container: { configs: [{ configName: 'shop_conf' }] },
      },
    },
  })
  t.match(
    b.store.view(tx => tx.list('stack')),
    [{ spec: { services: ['shop_web'], networks: ['shop_default'], secrets: ['shop_pw'] } }],
  )
  const version = b.store.version
  const again = await b.control.deployStack(request(whole()), caller)
  t.equal(b.store.version, version)
  t.match(
    again.services,
    [{ id: web?.id }],
    'the response lists unchanged services so that the client can wait for them',
  )
  t.same(new Set(Object.values(changes(again.steps))), new Set(['KEEP']))
})

t.test('one invalid object causes the whole stack to be rejected', async t => {
  const b = await bench()
  const refused = async (more: Init, code: string, message: RegExp) => {
    const version = b.store.version
    const init = { ...whole(), ...more }
    await t.rejects(b.control.deployStack(request(init), caller), { code, message })
    t.equal(b.store.version, version, 'nothing was written')
  }
  await refused(
    { services: [...(whole().services ?? []), service('shop_db', { network: 'missing' })] },
    'NotFound',
    /service shop_db: network missing not found/,
  )
  await refused(
    { configs: [{ name: 'there' }] },
    'NotFound',
    /config "there" is declared as external/,
  )
  await b.store.update(tx =>
    tx.create(
      'node',
      make(v1.Node, {
        id: 'n1',
        description: { hostname: 'h1', engine: { ownNetworks: ['proxy'] } },
      }),
    ),
  )
  await refused(
    { networks: [{ name: 'proxy' }] },
    'NotFound',
    /network "proxy" is declared as external, but could not be found \(the network with this name on h1 is local to the Docker Engine\); create it first: skein network create proxy/,
  )
  await refused({ services: [aSpec('no name')] }, 'InvalidArgument', /invalid name/)
  await refused(
    { networks: [network('a'), network('A')] },
    'InvalidArgument',
    /network A is declared twice/,
  )
  await refused({ name: '' }, 'InvalidArgument', /stack: a name is required/)
  const published = (name: string) =>
    aSpec(name, { endpoint: { ports: [{ published: 80, target: 80 }] } })
  await refused({ services: [published('shop_a'), published('shop_b')] }, 'InvalidArgument', /80/)
})

t.test('does not take over objects that belong to another stack or to no stack', async t => {
  const b = await bench()
  await b.control.createService({ spec: aSpec('shop_web') }, caller)
  await t.rejects(b.control.deployStack(request(whole()), caller), {
    code: 'AlreadyExists',
    message: /service shop_web: already exists and does not belong to a stack/,
  })
  await b.control.deployStack(
    request({ ...whole(), name: 'other', services: [aSpec('o_a')] }),
    caller,
  )
  await t.rejects(
    b.control.deployStack(request({ ...whole(), services: [aSpec('s_a')] }), caller),
    {
      message:
        /network shop_default: already exists and belongs to stack other; declare it as external/,
    },
  )
})

t.test('a dry run reports the same steps and writes nothing', async t => {
  const b = await bench()
  const version = b.store.version
  const rehearsed = await b.control.deployStack(request({ ...whole(), dryRun: true }), caller)
  t.equal(b.store.version, version)
  const done = await b.control.deployStack(request(whole()), caller)
  t.same(rehearsed.steps, done.steps)
})

t.test(
  'an oversized deploy reports the sizes, changes nothing, and succeeds when split into stages',
  async t => {
    const b = await bench()
    const env = ['A', 'B', 'C', 'D'].map(name => `${name}=${'x'.repeat(100 * 1024)}`)
    const services = ['a', 'b', 'c', 'd', 'e'].map(name =>
      aSpec(`shop_${name}`, { task: { container: { image: 'nginx:1', env } } }),
    )
    const { version } = b.store
    const refusal = {
      code: 'ResourceExhausted',
      message:
        /^stack shop: the deploy is too large \(20\d{5} bytes of changes; the limit is 1572864\), so nothing was changed\. The largest objects are service shop_a \(40\d{4}\), /,
    }
    for (const dryRun of [true, false])
      await t.rejects(b.control.deployStack(request({ services, dryRun }), caller), refusal)
    t.equal(b.store.version, version)
    await b.control.deployStack(request({ services: services.slice(0, 3) }), caller)
    await b.control.deployStack(request({ services }), caller)
    t.equal(names(b, 'service').length, 5)
    t.match(
      b.store.view(tx => tx.list('stack')),
      [{ spec: { services: names(b, 'service') } }],
    )
  },
)

t.test(
  'changed content creates a new version for the services, and the old version is retained while in use',
  async t => {
    const b = await bench()
    await b.control.deployStack(request(whole('one')), caller)
    const [web] = b.store.view(tx => tx.list('service'))
    const container = web?.spec?.task?.container
    await b.store.update(tx =>
      tx.create('task', aTask('t1', { serviceId: web?.id ?? '', spec: web?.spec?.task ?? null })),
    )
    const { steps } = await b.control.deployStack(request(whole('two')), caller)
    t.match(changes(steps), { shop_conf: 'NEW_VERSION', shop_web: 'CHANGE', shop_pw: 'KEEP' })
    const moved = b.store.view(tx => tx.list('service'))[0]?.spec?.task?.container?.configs[0]
    t.not(moved?.configId, container?.configs[0]?.configId)
    t.match(moved?.configName, /^shop_conf-[0-9a-f]{8}$/)
    await forgetRevisions(b)
    await b.store.update(tx => removeUnused(tx))
    t.equal(names(b, 'config').length, 2, 'a task and the previous spec still use the old version')
    await b.store.update(tx => tx.delete('task', 't1'))
    await b.store.update(tx => removeUnused(tx))
    t.equal(names(b, 'config').length, 2, 'rolling back still needs it')
    const later = { ...whole('two'), services: [aSpec('shop_web')] }
    await b.control.deployStack(request(later), caller)
    await b.control.deployStack(
      request({ ...later, services: [aSpec('shop_web', { replicated: { replicas: 2 } })] }),
      caller,
    )
    await forgetRevisions(b)
    await b.store.update(tx => removeUnused(tx))
    t.same(names(b, 'config'), [moved?.configName])
    const version = b.store.version
    await b.store.update(tx => removeUnused(tx))
    t.equal(b.store.version, version, 'a second pass changes nothing')
    t.match(
      changes((await b.control.deployStack(request(whole('two')), caller)).steps),
      { shop_conf: 'KEEP' },
      'the version is found again by its content',
    )
  },
)

t.test(
  'a version name reveals nothing about the content to anyone who does not have the key',
  async t => {
    const seen = new Set<string>()
    for (const _ of [1, 2]) {
      const b = await bench()
      await b.control.deployStack(
        request({ ...whole(), secrets: [secret('a', 'shop_pw')] }),
        caller,
      )
      await b.control.deployStack(
        request({ ...whole(), secrets: [secret('b', 'shop_pw')] }),
        caller,
      )
      for (const name of names(b, 'secret')) seen.add(name)
    }
    t.equal(seen.size, 3, 'two clusters derive different names from the same content')
  },
)

t.test(
  'prune removes every kind of object, and without prune, leftover objects are reported',
  async t => {
    const b = await bench()
    await b.control.deployStack(request(whole()), caller)
    const less = { services: [aSpec('shop_api')] }
    const kept = await b.control.deployStack(request(less), caller)
    t.match(changes(kept.steps), {
      shop_web: 'LEFT_OVER',
      shop_default: 'LEFT_OVER',
      shop_conf: 'LEFT_OVER',
      shop_pw: 'LEFT_OVER',
    })
    t.same(names(b, 'service'), ['shop_api', 'shop_web'])
    const pruned = await b.control.deployStack(request({ ...less, prune: true }), caller)
    t.match(changes(pruned.steps), { shop_web: 'TAKE_OUT', shop_pw: 'TAKE_OUT' })
    await forgetRevisions(b)
    await b.store.update(tx => removeUnused(tx))
    t.same(names(b, 'service'), ['shop_api'])
    t.same([...names(b, 'network'), ...names(b, 'secret'), ...names(b, 'config')], [])
  },
)

t.test('a new service can take over the port of a pruned service', async t => {
  const b = await bench()
  const published = (name: string) =>
    aSpec(name, { endpoint: { ports: [{ published: 80, target: 80 }] } })
  await b.control.deployStack(request({ services: [published('shop_old')] }), caller)
  await b.control.deployStack(request({ services: [published('shop_new')], prune: true }), caller)
  t.same(names(b, 'service'), ['shop_new'])
})

t.test("changes to a network's settings are never silently ignored", async t => {
  const b = await bench()
  await b.control.deployStack(request(whole()), caller)
  const changed = {
    name: 'shop_default',
    spec: { ...network('shop_default').spec, attachable: true },
  }
  await b.control.deployStack(request({ ...whole(), networks: [changed] }), caller)
  const { network: stored } = await b.control.getNetwork({ id: 'shop_default' }, caller)
  t.equal(stored?.spec?.attachable, true)
})

t.test(
  'a network with added subnets still matches its file, and a file can request more',
  async t => {
    const b = await bench()
    const asked = (...subnets: string[]) => ({
      ...whole(),
      networks: [
        {
          name: 'shop_default',
          spec: { ...network('shop_default').spec, ipam: subnets.map(subnet => ({ subnet })) },
        },
      ],
    })
    const deployed = async (...subnets: string[]) => {
      await b.control.deployStack(request(asked(...subnets)), caller)
      const { network: made } = await b.control.getNetwork({ id: 'shop_default' }, caller)
      return made?.spec?.ipam?.map(({ subnet }) => subnet)
    }
    await deployed('10.1.0.0/24')
    await b.store.update(tx => {
      const [made] = tx.byName('network', 'shop_default')
      if (made) tx.update('network', { ...made, subnet: '10.1.0.0/24', vni: 4097 })
    })
    const subnets = [make(v1.IpamConfig, { subnet: '10.2.0.0/24' })]
    await b.control.addSubnets({ network: 'shop_default', subnets }, caller)
    t.same(await deployed('10.1.0.0/24'), ['10.1.0.0/24', '10.2.0.0/24'])
    t.same(await deployed(), ['10.1.0.0/24', '10.2.0.0/24'])
    t.same(await deployed('10.1.0.0/24', '10.3.0.0/24'), [
      '10.1.0.0/24',
      '10.2.0.0/24',
      '10.3.0.0/24',
    ])
    t.same(await deployed('10.4.0.0/24'), ['10.4.0.0/24', '10.2.0.0/24'])
  },
)

t.test(
  'removes services immediately, other objects after the last task, and the stack last',
  async t => {
    const b = await bench()
    const outside = { random: seededRandom(1), log: silentLog, registry: new Registry() }
    const deps = { ...b, ...outside, isReachable: async () => false }
    const keeper = stackReconciler(loopDeps(deps))
    keeper.start()
    t.teardown(() => keeper.stop())
    const settle = async (): Promise<void> => {
      for (let turns = 0; turns < 20; turns++) {
        b.clock.advance(60)
        await new Promise(resolve => setImmediate(resolve))
      }
    }
    await b.control.deployStack(request(whole()), caller)
    const [web] = b.store.view(tx => tx.list('service'))
    await b.store.update(tx =>
      tx.create('task', aTask('t1', { serviceId: web?.id ?? '', spec: web?.spec?.task ?? null })),
    )
    t.match(await b.control.removeStack({ name: 'shop' }, caller), {
      services: [{ id: web?.id }],
      networks: ['shop_default'],
      secrets: ['shop_pw'],
      configs: ['shop_conf'],
    })
    await settle()
    t.same(names(b, 'service'), [])
    t.same(names(b, 'network'), ['shop_default'], 'the task is still attached to the network')
    t.match(await b.control.listStacks({}, caller), { stacks: [{ stack: { removing: true } }] })
    await b.store.update(tx => {
      const task = tx.get('task', 't1')
      if (task)
        tx.update('task', { ...task, status: make(v1.TaskStatus, { state: TaskState.SHUTDOWN }) })
    })
    await settle()
    for (const kind of ['network', 'secret', 'config', 'stack'] as const) t.same(names(b, kind), [])
    await t.rejects(b.control.removeStack({ name: 'shop' }, caller), { code: 'NotFound' })
  },
)

t.test('a stack that is redeployed during its removal is not removed', async t => {
  const b = await bench()
  await b.control.deployStack(request(whole()), caller)
  await b.control.removeStack({ name: 'shop' }, caller)
  await b.control.deployStack(request(whole()), caller)
  await b.store.update(tx => removeUnused(tx))
  t.same(names(b, 'config'), ['shop_conf'])
  t.match(
    b.store.view(tx => tx.list('stack')),
    [{ removing: false, leaving: { length: 0 } }],
  )
})

t.test('a stack cannot be removed while one of its objects is used outside the stack', async t => {
  const b = await bench()
  await b.control.deployStack(request(whole()), caller)
  await b.control.createService({ spec: service('guest', { network: 'shop_default' }) }, caller)
  const version = b.store.version
  await t.rejects(b.control.removeStack({ name: 'shop' }, caller), {
    code: 'FailedPrecondition',
    message: /network shop_default is in use by service guest, which is not part of the stack/,
  })
  t.equal(b.store.version, version)
})

t.test('lists and removes stacks that exist only as labels', async t => {
  const b = await bench()
  const annotations = { name: 'old_web', labels: { [STACK_LABEL]: 'old' } }
  await b.control.createService({ spec: { ...aSpec('old_web'), annotations } }, caller)
  t.match(await b.control.listStacks({}, caller), {
    stacks: [{ stack: { id: '', spec: { annotations: { name: 'old' } } }, services: 1 }],
  })
  await b.control.removeStack({ name: 'old' }, caller)
  await b.store.update(tx => removeUnused(tx))
  t.same([...names(b, 'service'), ...names(b, 'stack')], [])
})

t.test('running tasks are not replaced only to share their anonymous volumes', async t => {
  const b = await bench()
  const anonymous = { type: MountType.VOLUME, target: '/data' }
  const volumeLabels = { [STACK_LABEL]: 'shop', [ANONYMOUS_LABEL]: 'shop_a' }
  const named = { ...anonymous, source: 'shop_a-1', volumeLabels }
  const deploy = async (image: string, ofA: object[], ofB: object[]) => {
    const services = [
      aSpec('shop_a', { task: { container: { image, mounts: ofA } } }),
      aSpec('shop_b', { task: { container: { image: 'b:1', mounts: ofB } } }),
    ]
    return b.control.deployStack(request({ services }), caller)
  }
  const first = await deploy('a:1', [anonymous], [])
  const serviceId = first.services?.[0]?.id ?? ''
  await b.store.update(tx => tx.create('task', aTask('t1', { serviceId })))
  const again = await deploy('a:1', [named], [named])
  t.same(changes(again.steps), { shop_a: 'KEEP', shop_b: 'KEEP' })
  t.match(again.warnings, [
    /shop_b: volume \/data of shop_a is not shared yet.*skein service rm shop_a/,
  ])
  const updated = await deploy('a:2', [named], [named])
  t.same(
    updated.services?.map(({ spec }) => spec?.task?.container?.mounts?.[0]?.source),
    ['shop_a-1', 'shop_a-1'],
  )
  t.same(updated.warnings, [])
})
