// Goal: without the agent, ports, virtual IPs and routes avoid a lost node until it returns.
// Method: let the agent program the model kernel and stop, and then fail the probes of one node.
import t from 'tap'
import { SavedBalancers } from '../../../../agent/network/paths/saved-balancers.ts'
import { NO_TRAFFIC } from '../../../../agent/reachability/types.ts'
import { EndpointState } from '../../../../proto/index.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aState, aTable, aTask, ingress } from '../builders.ts'
import { World } from '../world.ts'

const replicas = (k: number) =>
  [1, 2].map(n => aTask(`t${n}`, `10.${k}.0.${n}`, `h${n}`, { serviceId: 'web' }))

t.test('the balancers follow the probes', async t => {
  const w = new World()
  const services = [{ serviceId: 'web', name: 'web', virtualIp: '10.5.0.200' }]
  const tables = aState([
    ingress({ endpoints: replicas(7) }),
    aTable(5, ['h1', 'h2'], { services, endpoints: replicas(5) }),
  ])
  w.networks.update(tables)
  await w.pass(100)
  await w.networks.stop()
  let isLost = true
  let routed: readonly string[] = []
  new SavedBalancers({
    clock: w.clock,
    log: w.log,
    random: seededRandom(1),
    commands: w.kernel,
    nodeId: 'h1',
    tables,
    prober: {
      traffic: async () => ({ ...NO_TRAFFIC, sent: new Set(['192.0.2.2']) }),
      probe: async () => (isLost ? 'lost' : 'answered'),
      release: async () => undefined,
    },
    sendSyn: () => () => undefined,
    hostAddresses: () => [],
    async steerProxy(rows) {
      routed = rows.filter(row => row.state === EndpointState.ENDPOINT_READY).map(row => row.taskId)
    },
  }).start()
  const backends = () => w.kernel.table?.match(/(?<=numgen.* : )[\d.]+/g)?.toSorted()
  await w.pass(2_000)
  t.same([backends(), routed], [['10.5.0.1', '10.7.0.1'], ['t1']])
  isLost = false
  await w.pass(2_000)
  t.same([backends()?.length, routed], [4, ['t1', 't2']])
})
