// Goal: applying the diff between the kernel and the tables makes them match, whatever the initial
// kernel state.
// Method: put a model kernel into random states, using random tables and changes made by other
// programs.
import t from 'tap'
import * as fc from 'fast-check'
import { applyKernel, batchFailures, readKernel } from '../../../agent/network/kernel/apply.ts'
import { changeCount, diffKernel } from '../../../agent/network/kernel/diff.ts'
import { planNetworks, type NetworkPlan } from '../../../agent/network/plan/plan.ts'
import { aState, aTable, aTask } from './builders.ts'
import { KernelModel } from './kernel-model.ts'

const plans = (...args: Parameters<typeof aState>): readonly NetworkPlan[] =>
  planNetworks(aState(...args), 1500).networks

async function converge(
  kernel: KernelModel,
  networks: readonly NetworkPlan[],
  rounds = 2,
): Promise<number> {
  for (let i = 0; i < rounds; i++)
    await applyKernel(kernel, diffKernel(await readKernel(kernel, networks), networks))
  return changeCount(diffKernel(await readKernel(kernel, networks), networks))
}

const node = fc.constantFrom('h1', 'h2', 'h3')
const table = fc
  .record({
    k: fc.integer({ min: 1, max: 3 }),
    nodes: fc.uniqueArray(node, { minLength: 1 }),
    mtu: fc.constantFrom(0, 1300),
    virtualIp: fc.constantFrom('', 'vip'),
    tasks: fc.uniqueArray(fc.tuple(fc.integer({ min: 2, max: 9 }), node), {
      selector: ([host]) => host,
    }),
  })
  .map(({ k, nodes, mtu, virtualIp, tasks }) =>
    aTable(k, nodes, {
      mtu,
      services: [{ serviceId: 's', virtualIp: virtualIp && `10.${k}.0.99` }],
      endpoints: tasks.map(([host, on]) => aTask(`t${host}`, `10.${k}.0.${host}`, on)),
    }),
  )
const tables = fc.uniqueArray(table, { selector: ({ networkId }) => networkId })
/** External changes caused by operators, engines and reboots. */
const externalChanges = fc.array(
  fc.constantFrom<(kernel: KernelModel, networks: readonly NetworkPlan[]) => Promise<unknown>>(
    (k, n) =>
      batch(
        k,
        'ip',
        n.map(({ vxlan }) => `link del ${vxlan}`),
      ),
    (k, n) =>
      batch(
        k,
        'ip',
        n.map(({ bridge }) => `link del ${bridge}`),
      ),
    (k, n) =>
      batch(
        k,
        'ip',
        n.map(({ bridge }) => `link set ${bridge} address 02:00:00:00:00:77`),
      ),
    (k, n) =>
      batch(
        k,
        'ip',
        n.map(({ bridge }) => `addr replace 10.200.0.1/24 dev ${bridge}`),
      ),
    (k, n) =>
      batch(
        k,
        'ip',
        n.map(
          ({ bridge }) =>
            `neigh replace 10.200.0.9 lladdr 02:00:00:00:00:09 dev ${bridge} nud permanent`,
        ),
      ),
    (k, n) =>
      batch(
        k,
        'bridge',
        n.map(({ vxlan }) => `link set dev ${vxlan} learning on neigh_suppress off`),
      ),
    (k, n) =>
      batch(
        k,
        'bridge',
        n.map(({ vxlan }) => `fdb replace 00:00:00:00:00:00 dev ${vxlan} dst 192.0.2.9 self`),
      ),
    (k, n) =>
      batch(
        k,
        'bridge',
        n.map(
          ({ vxlan }) => `fdb replace 02:42:0a:01:00:02 dev ${vxlan} dst 192.0.2.9 self static`,
        ),
      ),
    async k => k.fdbMaster.clear(),
    async k => k.neighbours.clear(),
    async k => k.addresses.delete('ovb1001'),
    async k =>
      k.links.set('ovx1002', {
        ...(k.links.get('ovx1002') ?? veth('ovb1002')),
        kind: 'vxlan',
        vxlan: { id: 4098, local: '192.0.2.99', port: 4789, learning: true, ttl: 0 },
      }),
    async k => k.links.set('vethabc', veth('ovb1001')),
    async k => [...k.sysctls.keys()].forEach(key => k.sysctls.set(key, '0')),
  ),
  { maxLength: 4 },
)

const veth = (master: string) => ({
  kind: 'veth',
  mac: '5e:00:00:00:00:02',
  up: true,
  mtu: 1450,
  master,
  nfCall: 0,
  port: { learning: true, neigh_suppress: false, hairpin: false },
})

function batch(kernel: KernelModel, tool: string, lines: readonly string[]): Promise<unknown> {
  return kernel.run([tool, '-force', '-batch', '-'], lines.join('\n'))
}

t.test('every state converges to the tables, and then does not change', async t => {
  await fc.assert(
    fc.property(tables, tables, externalChanges, async (before, after, acts) => {
      const kernel = new KernelModel()
      await converge(kernel, plans(before))
      for (const act of acts) await act(kernel, plans(before))
      const left = await converge(kernel, plans(after))
      return left === 0
    }),
    { numRuns: 300 },
  )
  t.pass('300 random histories')
})

t.test('an empty kernel converges in one round without failures', async t => {
  await fc.assert(
    fc.property(tables, async wanted => {
      const kernel = new KernelModel()
      const networks = plans(wanted)
      const failures = await applyKernel(
        kernel,
        diffKernel(await readKernel(kernel, networks), networks),
      )
      // A device's settings can be read only after the device has been created.
      return failures.length === 0 && (await converge(kernel, networks, 0)) === 0
    }),
    { numRuns: 100 },
  )
  t.pass('100 random tables')
})

t.test('moving an address changes exactly one forwarding entry', async t => {
  const kernel = new KernelModel()
  const on = (where: string) =>
    plans([aTable(1, ['h1', 'h2', 'h3'], { endpoints: [aTask('a', '10.1.0.2', where)] })])
  await converge(kernel, on('h2'))
  const { ip, bridge, sysctls } = diffKernel(await readKernel(kernel, on('h3')), on('h3'))
  t.strictSame(
    [...ip, ...bridge, ...sysctls].map(change => 'text' in change && change.text),
    ['fdb replace 02:42:0a:01:00:02 dev ovx1001 dst 192.0.2.3 self static'],
  )
  t.end()
})

t.test('a VXLAN device that only lost neighbour suppression is repaired', async t => {
  const kernel = new KernelModel()
  const networks = plans([aTable(1, ['h1', 'h2'])])
  await converge(kernel, networks)
  await batch(kernel, 'bridge', ['link set dev ovx1001 neigh_suppress off'])
  const { ip, bridge } = diffKernel(await readKernel(kernel, networks), networks)
  t.strictSame(
    [...ip, ...bridge].map(line => line.text),
    ['link set dev ovx1001 learning off neigh_suppress on'],
  )
})

t.test(
  'deletes only Skein’s devices of removed networks, and keeps those still in use',
  async t => {
    const kernel = new KernelModel()
    for (const name of ['docker0', 'br-1234', 'ovn0', 'ovbridge', 'vxlan1', 'ovs-system'])
      kernel.links.set(name, { ...veth(''), kind: 'bridge' })
    await converge(kernel, plans([aTable(1, ['h1']), aTable(2, ['h1'])]))
    const have = await readKernel(kernel, [])
    t.strictSame(
      diffKernel(have, [])
        .ip.map(line => line.text)
        .sort(),
      ['link del ovb1001', 'link del ovb1002', 'link del ovx1001', 'link del ovx1002'],
    )
    t.strictSame(
      diffKernel(have, [], new Set(['ovb1001', 'ovx1001']))
        .ip.map(line => line.text)
        .sort(),
      ['link del ovb1002', 'link del ovx1002'],
    )
  },
)

t.test('a failure in a batch is reported for its network', t => {
  const lines = [
    { networkId: 'a', text: 'link del ovb1' },
    { networkId: 'b', text: 'link add ovb2 type bridge' },
  ]
  t.strictSame(batchFailures('ip', lines, 'RTNETLINK answers: File exists\nCommand failed -:2\n'), [
    { networkId: 'b', message: 'ip link add ovb2 type bridge: RTNETLINK answers: File exists' },
  ])
  t.match(batchFailures('ip', lines, 'cannot open netlink'), [
    { networkId: '', message: /cannot open netlink/ },
  ])
  t.end()
})

t.test(
  'tracks idle connections for two hours, or for the host’s limit if that is longer',
  async t => {
    const kernel = new KernelModel()
    const key = (state: string): string => `net.netfilter.nf_conntrack_tcp_timeout_${state}`
    kernel.sysctls.set(key('established'), '432000').set(key('close_wait'), '60')
    kernel.sysctls.set(key('time_wait'), '120')
    const networks = plans([aTable(1, ['h1'])])
    t.equal(await converge(kernel, networks), 0)
    t.equal(kernel.sysctls.get(key('established')), '432000')
    t.equal(kernel.sysctls.get(key('close_wait')), '7440')
    t.equal(
      kernel.sysctls.get(key('time_wait')),
      '2',
      'closed connections are tracked for only a few seconds',
    )
    kernel.sysctls.set(key('established'), '600')
    t.equal(await converge(kernel, networks), 0)
    t.equal(kernel.sysctls.get(key('established')), '7440')
  },
)

t.test('announces the new MAC address of an engine-created bridge to its containers', async t => {
  const kernel = new KernelModel()
  const networks = plans([aTable(1, ['h1'])])
  const bridge = networks[0]?.bridge ?? ''
  const settings = async () => diffKernel(await readKernel(kernel, networks), networks).sysctls
  t.notOk(
    (await settings()).some(({ key }) => key.endsWith('arp_notify')),
    'no announcement is needed if no container has cached the address',
  )
  await batch(kernel, 'ip', [`link add ${bridge} type bridge`])
  const [first] = (await settings()).filter(({ key }) => key.endsWith('arp_notify'))
  t.match(first, { key: `net.ipv4.conf.${bridge}.arp_notify`, value: '1', isFirst: true })
  t.equal(await converge(kernel, networks), 0)
})
