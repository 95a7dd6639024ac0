// Goal: a UDP flow is balanced again when it leads to the wrong place, and only then.
// Method: run a node's network layer against a model kernel, and read its conntrack commands.
import t, { type Test } from 'tap'
import { EndpointState, type NetworkTable, PortProtocol } from '../../../proto/index.ts'
import { aState, aTask, ingress } from './builders.ts'
import { World } from './world.ts'

const { ENDPOINT_READY, ENDPOINT_STARTING, ENDPOINT_UNREPLACED } = EndpointState

function aNode(t: Test) {
  const w = new World()
  t.teardown(() => w.networks.stop())
  const deletions = async (table: NetworkTable): Promise<readonly string[]> => {
    const before = w.kernel.ran.length
    w.networks.update(aState([table], before + 1))
    await w.pass(70_000)
    return w.kernel.ran.slice(before).filter(line => line.startsWith('conntrack -D'))
  }
  return { w, deletions }
}

t.test('flows leave a stopping task once another task can take them', async t => {
  const { deletions } = aNode(t)
  const table = (...states: readonly EndpointState[]) =>
    ingress({
      endpoints: states.map((state, at) =>
        aTask(`t${at}`, `10.7.0.${at + 2}`, 'h2', { serviceId: 'web', state }),
      ),
    })
  t.same(await deletions(table(ENDPOINT_READY, ENDPOINT_READY)), [])
  t.same(await deletions(table(ENDPOINT_UNREPLACED, ENDPOINT_STARTING)), [])
  t.same(await deletions(table(ENDPOINT_UNREPLACED, ENDPOINT_READY)), [
    'conntrack -D -p udp --dst-nat --reply-src 10.7.0.2',
  ])
})

t.test('flows that began while their port had no rule are deleted', async t => {
  const { w, deletions } = aNode(t)
  const flow = (to: string, port: number): string =>
    `udp      17 28 src=192.0.2.9 dst=${to} sport=5 dport=${port} [UNREPLIED] src=${to} dst=192.0.2.9 sport=${port} dport=5 mark=0 use=1\n`
  w.kernel.flows = flow('192.0.2.1', 514) + flow('192.0.2.1', 123) + flow('192.0.2.77', 514)
  const ports = [{ target: 514, published: 514, protocol: PortProtocol.UDP }]
  const published = (state: EndpointState) =>
    ingress({
      services: [{ serviceId: 'web', name: 'web', ports }],
      endpoints: [aTask('t', '10.7.0.2', 'h2', { serviceId: 'web', state })],
    })
  const expected = ['conntrack -D -p udp --dport 514 --reply-src 192.0.2.1']
  t.same(await deletions(ingress({ endpoints: [] })), [])
  t.same(await deletions(published(ENDPOINT_STARTING)), [], 'a sender would recreate its entry')
  t.same(await deletions(published(ENDPOINT_READY)), expected, 'when the first task is ready')
  t.same(await deletions(published(ENDPOINT_READY)), [], 'only once')
  w.kernel.table = undefined
  t.same(await deletions(published(ENDPOINT_READY)), expected, 'after the rules were flushed')

  w.networks.update(aState([published(ENDPOINT_STARTING)], 1_000))
  await w.pass(30)
  t.same(await deletions(published(ENDPOINT_READY)), expected, 'after a short gap')
})
