// Goal: nft accepts the generated tables.
// Method: check fixed and random tables with the real nft in a separate network namespace.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import * as fc from 'fast-check'
import {
  EndpointState,
  PortProtocol,
  PublishMode,
  type NetworkTable,
} from '../../../proto/index.ts'
import { aTable, aTask } from './builders.ts'
import { textsOf, web, vipTable, ingressTable } from './balance-fixture.ts'

t.test('nft accepts every table', async t => {
  const { ENDPOINT_DRAINING, ENDPOINT_READY, ENDPOINT_STARTING } = EndpointState
  const state = fc.constantFrom(ENDPOINT_DRAINING, ENDPOINT_READY, ENDPOINT_STARTING)
  const table = (k: number, ingress: boolean) =>
    fc
      .record({
        tasks: fc.array(fc.record({ state, node: fc.constantFrom('h1', 'h2') }), { maxLength: 4 }),
        protocol: fc.constantFrom(PortProtocol.TCP, PortProtocol.UDP, PortProtocol.SCTP),
        hostIp: fc.constantFrom('', '192.0.2.1'),
        mode: fc.constantFrom(PublishMode.INGRESS, PublishMode.LOCAL),
        clientIp: fc.constantFrom(0, 1, 2),
        nodes: fc.constantFrom(['h1'], ['h1', 'h2', 'h3']),
        vip: fc.boolean(),
      })
      .map(({ tasks, protocol, hostIp, mode, clientIp, nodes, vip }) =>
        aTable(k, nodes, {
          ingress,
          services: [
            {
              ...web,
              name: 'web',
              virtualIp: vip && !ingress ? `10.${k}.0.200` : '',
              ports: [{ target: 80, published: 8080, protocol, hostIp, mode, clientIp }],
            },
          ],
          endpoints: tasks.map((task, i) =>
            aTask(`t${i}`, `10.${k}.0.${i + 2}`, task.node, { ...web, state: task.state }),
          ),
        }),
      )
  const states = fc.tuple(table(5, false), table(6, false), table(7, true))
  const check = (tables: readonly NetworkTable[]): void => {
    const { ip, bridge } = textsOf(...tables)
    const { status, stderr } = spawnSync('unshare', ['-n', 'nft', '-c', '-f', '-'], {
      input: ip + bridge,
    })
    t.equal(status, 0, String(stderr).slice(0, 400))
  }
  check([vipTable, ingressTable])
  for (const sample of await fc.sample(states, { numRuns: 15, seed: 4790 })) check(sample)
})
