// Goal: renumbering changes nothing before it is valid and confirmed, and overlaps are reported.
// Method: run CLI commands over gRPC against the real control API with an in-memory store.
import t, { type Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { RolloutStage, TaskState, v1 } from '../../proto/index.ts'
import { realControl } from './real-control.ts'

async function aCluster(t: Test) {
  const { skein, store } = await realControl(t)
  await skein('service', 'create', '-d', '--name', 'web', '-p', '80:80', 'nginx:1')
  await store.update(tx => {
    const spec = { annotations: { name: 'ingress' }, ingress: true }
    const allocated = { subnet: '10.0.0.0/16', vni: 4097, encrypted: true }
    tx.create('network', make(v1.Network, { id: 'first', spec, ...allocated }))
    const description = { hostname: 'vpn', policyRoutes: ['10.0.5.0/24', '10.9.0.0/16'] }
    tx.create('node', make(v1.Node, { id: 'vpn', description }))
    for (const id of ['a', 'b', 'c']) tx.create('node', make(v1.Node, { id }))
    const serviceId = tx.resolve('service', 'web').id
    const networks = [{ networkId: 'first', address: '10.0.0.2' }]
    tx.create(
      'task',
      make(v1.Task, { id: 't', serviceId, networks, desiredState: TaskState.RUNNING }),
    )
  })
  return {
    skein,
    store,
    move: (...args: string[]) => skein('network', 'update', 'ingress', '--subnet', ...args),
    ingress: () => store.view(tx => tx.byName('network', 'ingress')[0]),
  }
}

t.test('an overlap names the route, the node and the remedy', async t => {
  const { skein } = await aCluster(t)
  for (const kind of ['node', 'network'])
    t.match(await skein(kind, 'ls'), {
      code: 0,
      stderr: /route 10.0.5.0\/24 on vpn, .* skein network update ingress --subnet CIDR/,
    })
})

t.test('nothing changes without a usable subnet and a confirmation', async t => {
  const { move, ingress } = await aCluster(t)
  for (const [subnet, reason] of Object.entries({
    '10.9.1.0/24': 'route 10.9.0.0/16 of node vpn',
    '10.0.1.0/24': 'overlaps with network ingress',
    '10.60.0.0/29': 'too small',
    '10.64.0.0/12': 'too large',
    '127.1.0.0/16': 'loopback',
  }))
    t.match((await move(subnet, '--yes')).stderr, reason)
  t.match(await move('10.60.0.0/16'), { code: 1, stdout: '  web (1 replica', stderr: '--yes' })
  t.equal(ingress()?.id, 'first')
})

t.test('a service that is being updated is listed before the confirmation', async t => {
  const { skein, store, move } = await aCluster(t)
  await skein('service', 'create', '-d', '--name', 'api', '-p', '81:80', 'nginx:1')
  await store.update(tx => {
    const api = tx.resolve('service', 'api')
    const rollout = make(v1.Rollout, { stage: RolloutStage.STAGE_UPDATING })
    tx.update('service', { ...api, rollout })
    const networks = [{ networkId: 'first', address: '10.0.0.3' }]
    const task = { id: 'u', serviceId: api.id, networks, desiredState: TaskState.RUNNING }
    tx.create('task', make(v1.Task, task))
  })
  t.match(await move('10.60.0.0/16'), {
    code: 1,
    stdout: /will not be restarted.*\n {2}service api, until you repeat this command/,
  })
})

t.test('a change keeps encryption, can be repeated, and must finish before the next', async t => {
  const { move, ingress } = await aCluster(t)
  for (let run = 0; run < 2; run++)
    t.match(await move('10.60.0.0/16', '--no-restart'), { code: 0, stdout: '  service web, until' })
  t.match(ingress(), { subnet: '10.60.0.0/16', encrypted: true })
  t.match((await move('10.61.0.0/16')).stderr, 'previous subnet 10.0.0.0/16 is still in use')
})
