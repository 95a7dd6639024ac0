// Goal: no workload gets Skein's ports, and a limited role gets neither SSH's nor the proxy's.
// Method: publish ports with the tokens of several roles, on nodes that report their listeners.
import t, { type Test } from 'tap'
import { violators } from '../../../../manager/workloads/orchestrator/unfit.ts'
import { make } from '../../../../proto/codec.ts'
import { NodeState, PortProtocol, PublishMode, TaskState, v1 } from '../../../../proto/index.ts'
import { aSpec } from '../../../manager/api/fixture.ts'
import { startTeams } from './teams.ts'
import { convertOldShapes } from '../../../../manager/upgrade/shapes.ts'

const RESERVED = { code: 'InvalidArgument', message: /is reserved for/ }
const DENIED = { code: 'PermissionDenied' }
const task = { container: { image: 'web:1' } }
const NODE = make(v1.Node, {
  id: 'n1',
  status: { state: NodeState.NODE_READY },
  description: {
    listeners: { 'api-listen': '0.0.0.0:8443', 'metrics-listen': '192.0.2.1:30000' },
    sshPorts: [2222, 30001],
  },
})

const service = (published: number, more: object = {}) => ({
  spec: aSpec(`shop_${published}`, { endpoint: { ports: [{ target: 80, published, ...more }] } }),
})
const container = (published: number) => ({
  spec: { annotations: { name: 'shop_c' }, task, ports: [{ target: 80, published }] },
})

async function aCluster(t: Test) {
  const teams = await startTeams(t)
  await teams.store.update(tx => tx.create('node', NODE))
  return teams
}

t.test("Skein's ports are reserved as the nodes have configured them", async t => {
  const { admin, store } = await aCluster(t)
  for (const mode of [PublishMode.INGRESS, PublishMode.HOST, PublishMode.LOCAL])
    await t.rejects(admin.call('createService', service(8443, { mode })), RESERVED)
  const udp = { protocol: PortProtocol.UDP }
  for (const port of [4790, 4791, 51840])
    await t.rejects(admin.call('createService', service(port, udp)), RESERVED)
  await t.rejects(admin.call('createContainer', container(8443)), RESERVED)
  const spec = { ...store.view(tx => tx.cluster().spec), proxy: { httpsPort: 8443 } }
  await t.rejects(admin.call('updateCluster', { spec }), RESERVED)
  t.match(await admin.call('createContainer', container(0)), {
    container: { spec: { ports: [{ published: 30002 }] } },
  })
  for (const free of [service(2443), service(8443, udp), service(30000, { hostIp: '192.0.2.2' })])
    await t.resolves(admin.call('createService', free))

  const description = { apiAddress: '192.0.2.3:2400' }
  await store.update(tx => tx.create('node', make(v1.Node, { id: 'old', description })))
  await convertOldShapes(store, 0)
  for (const port of [2400, 2443, 2378])
    await t.rejects(
      admin.call('createContainer', {
        spec: { ...container(port).spec, annotations: { name: 'other' } },
      }),
      RESERVED,
    )
  await t.resolves(
    admin.call('updateService', { id: 'shop_2443', ...service(2443, { target: 81 }) }),
  )
})

t.test("a limited role cannot take the host's or the proxy's ports", async t => {
  const { admin, shop, userOf } = await aCluster(t)
  for (const port of [22, 2222, 80, 443]) {
    await t.rejects(shop.call('createService', service(port)), DENIED)
    await t.rejects(shop.call('createContainer', container(port)), DENIED)
  }
  await t.rejects(shop.call('createService', service(53, { mode: PublishMode.HOST })), DENIED)
  await t.resolves(shop.call('createService', service(53)))
  const body = { HostConfig: { PortBindings: { '80/tcp': [{ HostPort: '8443' }] } } }
  const spec = { ...container(0).spec, engineConfig: Buffer.from(JSON.stringify(body)) }
  await t.rejects(shop.call('createContainer', { spec }), DENIED)
  await t.resolves((await userOf('deployer')).call('createService', service(443)))

  await admin.call('updateService', {
    id: 'shop_53',
    spec: { ...service(53).spec, endpoint: service(22).spec.endpoint },
  })
  const changed = { ...service(53).spec, endpoint: service(22, { target: 81 }).spec.endpoint }
  await t.resolves(shop.call('updateService', { id: 'shop_53', spec: changed }))
})

t.test('a task that has bound a reserved port has to leave its node', async t => {
  const tasks = [PublishMode.HOST, PublishMode.INGRESS].map(mode =>
    make(v1.Task, {
      nodeId: 'n1',
      desiredState: TaskState.RUNNING,
      status: { state: TaskState.RUNNING },
      endpoint: { ports: [{ published: 8443, mode }] },
    }),
  )
  t.same(
    violators(NODE, tasks, () => undefined),
    [tasks[0]],
  )
})
