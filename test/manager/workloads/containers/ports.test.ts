// Goal: a port that a container publishes is routed to it from every node while the container is
// running.
// Method: build the endpoint table of an ingress network with one container in several states.
import t from 'tap'
import { networkTable } from '../../nodes/dispatcher/network-table.ts'
import { taskOf } from '../../../../manager/workloads/containers/reconcile.ts'
import { make } from '../../../../proto/codec.ts'
import { EndpointState, PublishMode, TaskState, v1 } from '../../../../proto/index.ts'
import { bench } from '../../api/fixture.ts'

t.test("the table lists a container's port while it is running", async t => {
  const { store } = await bench()
  const network = make(v1.Network, { id: 'in', subnet: '10.0.0.0/16', spec: { ingress: true } })
  const ports = [make(v1.Port, { target: 80, published: 8080, mode: PublishMode.INGRESS })]
  const workload = make(v1.StandaloneContainer, {
    id: 'w',
    taskId: 't',
    spec: { annotations: { name: 'box' }, task: { container: { image: 'x' } }, ports },
  })
  await store.update(tx => tx.create('container', workload))
  const at = (state: string) => ({
    ...taskOf(workload, 't', 1),
    nodeId: 'm1',
    networks: [{ networkId: 'in', address: '10.0.0.7', mac: 'm', aliases: [], ipv6Address: '' }],
    status: make(v1.TaskStatus, {
      state: TaskState.RUNNING,
      container: { containerId: 'c'.repeat(64), state },
    }),
  })
  const table = (state: string) =>
    store.view(tx => networkTable(tx, network, { tasks: [at(state)], services: [] }))
  t.match(table('running'), {
    endpoints: [
      { serviceId: 'w', state: EndpointState.ENDPOINT_READY, ports: [{ published: 8080 }] },
    ],
    services: [{ serviceId: 'w', ports: [{ published: 8080, target: 80 }], virtualIp: '' }],
  })
  t.same(table('paused').services, table('running').services, 'a backup may pause it')
  for (const state of ['created', 'exited']) {
    t.same(table(state).services, [], state)
    t.match(table(state).endpoints, [{ state: EndpointState.ENDPOINT_STARTING }], state)
  }
})
