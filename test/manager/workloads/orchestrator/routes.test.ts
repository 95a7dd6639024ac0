// Goal: routed tasks are on the ingress network, and are replaced only if their ports change.
// Method: run the leader's loops with in-memory agents under virtual time.
import t from 'tap'
import { ingressNetwork } from '../../../../manager/allocator/ingress.ts'
import { make } from '../../../../proto/codec.ts'
import { TaskState, UpdateFailureAction, v1 } from '../../../../proto/index.ts'
import { pauseText } from '../../../../services/release/update.ts'
import { parseRoute } from '../../../../services/routes/syntax.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aCluster, MINUTE } from '../rollout/cluster.ts'

const routes = (...texts: readonly string[]) => ({ routes: texts.map(text => parseRoute(text)) })

t.test('only a change of ports replaces tasks', async t => {
  const { w, service, deploy } = await aCluster(t)
  const after = async (...texts: readonly string[]) => {
    await deploy('web', 'web:1', null, routes(...texts))
    await w.run(20 * SECOND)
    const [task, ...others] = w.running(service('web').id)
    t.same(others, [])
    return task!
  }
  const plain = await after()
  t.equal((await after('www.example,redirect=x.example')).id, plain.id)
  const ingress = w.store.view(ingressNetwork)
  t.equal(ingress?.gateways.length, 3, 'every node has an address')
  const first = await after('x.example:80')
  t.has(first, { routePorts: [80], networks: [{ networkId: ingress?.id }] })
  t.equal((await after('y.example:80,sticky', 'z.example:80')).id, first.id)
  const second = await after('y.example:81', 'z.example')
  t.same(second.routePorts, [0, 81])
  t.not(second.networks[0]?.address, first.networks[0]?.address)
  t.equal(w.store.view(tx => tx.get('task', first.id))?.leaving?.waitMs, 2 * SECOND)
  t.not(
    (await after('y.example:81')).networks[0]?.address,
    first.networks[0]?.address,
    'a released address is reused last',
  )
  t.same((await after()).networks, [])
})

t.test('a canary serves the new ports, and a hook serves none', async t => {
  const { w, service, deploy } = await aCluster(t)
  await deploy('web', 'web:1', null, routes('x.example:80'))
  const rollout = { before: { command: ['migrate'] }, canary: { tasks: 1, bakeMs: MINUTE } }
  await deploy('web', 'web:1', rollout, routes('x.example:81'))
  await w.run(10 * SECOND)
  t.same(
    w.running(service('web').id).map(task => task.routePorts),
    [[80], [81]],
  )
  t.same(
    w.tasks(service('web-before').id).map(task => task.routePorts),
    [[]],
  )
})

t.test('a routed container gives every node an address', async t => {
  const { w, control } = await aCluster(t)
  const spec = make(v1.StandaloneContainerSpec, {
    annotations: { name: 'box', labels: { 'skein.route': 'x.example' } },
    task: { container: { image: 'web:1' } },
  })
  const { container } = await control.createContainer({ spec, portRanges: [] }, caller)
  await w.run(SECOND)
  const ingress = w.store.view(ingressNetwork)
  t.equal(ingress?.gateways.length, 3)
  t.has(
    w.store.view(tx => tx.get('task', container?.taskId ?? '')),
    { routePorts: [0], networks: [{ networkId: ingress?.id }] },
  )
})

t.test('a failed update does not roll back to a route that another service has taken', async t => {
  const { w, service, deploy } = await aCluster(t, ['n1'])
  const update = { failureAction: UpdateFailureAction.FAILURE_ROLLBACK, monitorMs: MINUTE }
  await deploy('web', 'web:1', null, { ...routes('x.example'), update })
  await deploy('web', 'web:2', null, { ...routes('y.example'), update })
  await deploy('other', 'web:1', null, routes('x.example'))
  await w.run(5 * SECOND)
  for (const task of w.running(service('web').id)) w.agent('n1').report(task, TaskState.FAILED)
  await w.run(SECOND)
  t.match(pauseText(service('web')), /route x.example is already in use by service other/)
})
