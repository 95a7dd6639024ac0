// Goal: a published port keeps serving when it leaves host mode, and after a reboot with a route
// that overlaps the ingress network.
// Method: run the network layer against the model kernel. A reboot keeps only the files.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { MemoryFs } from '../../../runtime/fs.ts'
import { aState, ingress } from './builders.ts'
import { World } from './world.ts'

t.test("the mesh takes over a port that a task's container still binds", async t => {
  const w = new World()
  const hostPorts = [make(v1.Port, { published: 8080 })]
  w.listening.add('8080/tcp')
  w.networks.update({ ...aState([ingress({ endpoints: [] })]), hostPorts })
  await w.pass(100)
  t.notMatch(w.kernel.table, '8080', 'not without a ready task')
  w.networks.update({ ...aState([ingress()], 2), hostPorts })
  await w.pass(100)
  t.match(w.kernel.table, 'port_tcp_8080')
  t.strictSame(w.networks.applied(), { revision: 2, problems: [] })
  w.listening.clear()
  w.networks.update(aState([ingress()], 3))
  await w.pass(100)
  t.same([...w.held], ['0.0.0.0:8080/tcp', ':::8080/tcp'])
  await w.networks.stop()
})

t.test('the ingress network returns after a reboot, unless it would cut off a node', async t => {
  const fs = new MemoryFs()
  const boot = async (routes: readonly string[], peer = '192.0.2.2'): Promise<boolean> => {
    const w = new World(fs)
    w.kernel.routes.push(...routes.map(dst => ({ dst, dev: 'eth0' })))
    const peers = new Map([['h2', make(v1.NodePeer, { nodeId: 'h2', address: peer })]])
    w.networks.update({ ...aState([ingress()]), peers })
    await w.pass(100)
    await w.networks.stop()
    return w.kernel.links.has('ovb1007')
  }
  t.same([await boot(['10.0.0.0/8']), await boot(['10.0.0.0/8'])], [false, false], 'never set up')
  t.equal(await boot([]), true)
  t.equal(await boot(['10.0.0.0/8']), true)
  t.equal(await boot(['10.0.0.0/8'], '10.7.0.77'), false)
})
