// Goal: connections to an unreachable endpoint are kept over a pause, and reset when it is lost.
// Method: compare network states, and record the commands and SYN packets that follow.
import t from 'tap'
import { newlyStranded, StrandedConnections } from '../../../../agent/network/paths/stranded.ts'
import type { NetworkState } from '../../../../agent/network/types.ts'
import type { UnreachableEndpoint } from '../../../../agent/reachability/types.ts'
import { make } from '../../../../proto/codec.ts'
import { EndpointState, v1 } from '../../../../proto/index.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { advance } from '../../builders.ts'

const address = '10.1.0.2'

function state(
  taskIds: string[],
  reach?: UnreachableEndpoint['reach'],
  isAvoided = true,
): NetworkState {
  const endpoints = taskIds.map(taskId => ({
    taskId,
    address,
    state: EndpointState.ENDPOINT_READY,
  }))
  return {
    nodeId: 'n1',
    address: '192.0.2.1',
    revision: 1,
    peers: new Map(),
    networks: new Map([['blue', make(v1.NetworkTable, { endpoints })]]),
    unreachable: reach ? [{ networkId: 'blue', taskId: 'a', address, reach, isAvoided }] : [],
  }
}

t.test('decides what happens to the connections of an endpoint', async t => {
  const change = (before: NetworkState, after: NetworkState): string =>
    Object.entries(newlyStranded(before, after))
      .flatMap(([name, addresses]) => (addresses.size > 0 ? name : []))
      .join()
  const [fine, away, lost] = [state(['a']), state(['a'], 'unreachable'), state(['a'], 'lost')]
  t.equal(change(fine, away), 'avoided')
  t.equal(change(away, fine), '')
  t.equal(change(away, lost), 'lost')
  t.equal(change(lost, lost), '')
  t.equal(change(state(['a'], 'lost', false), lost), 'avoided', 'a replacement has become ready')
  t.equal(change(away, state([])), 'lost')
  t.equal(change(fine, state([])), '')
  t.equal(change(away, state(['b'])), '', 'the address belongs to another task now')
})

t.test('ends connections once the kernel avoids their endpoint', async t => {
  const clock = new SimClock()
  const done: string[] = []
  const stdout = [
    'tcp      6 431 ESTABLISHED src=198.51.100.7 dst=192.0.2.1 sport=4000 dport=8080 src=10.1.0.2',
    'tcp      6 431 ESTABLISHED src=198.51.100.7 dst=192.0.2.1 sport=4000 dport=8443 src=10.1.0.2',
    'tcp      6 100 SYN_SENT src=198.51.100.7 dst=192.0.2.1 sport=4001 dport=8080 src=10.1.0.2',
  ].join('\n')
  const connections = new StrandedConnections({
    clock,
    random: seededRandom(1),
    log: silentLog,
    commands: {
      run: async (argv, input) => {
        if (argv[1] === '-D') done.push(`delete ${argv[5]}`)
        if (input) done.push(/elements = \{ (.*?) \}/.exec(input)?.[1] ?? 'remove table')
        return { code: 0, stdout, stderr: '' }
      },
    },
    sendSyn: (to, port) => {
      done.push(`SYN ${to}:${port}`)
      return () => done.push('close')
    },
  })
  const run = async (generation: number): Promise<string[]> => {
    connections.programmed(generation)
    await advance(clock, 5_000, 100)
    return done.splice(0)
  }
  connections.add({ avoided: new Set([address]), lost: new Set() }, 2)
  t.strictSame(await run(1), [])
  t.strictSame(await run(2), ['delete SYN_SENT'])
  connections.add({ avoided: new Set(), lost: new Set([address]) }, 3)
  const reset = (port: number): string[] => [
    `198.51.100.7 . 4000 : 192.0.2.1 . ${port}`,
    'SYN 198.51.100.7:4000',
    'close',
    'remove table',
  ]
  t.strictSame(await run(3), [
    'delete ESTABLISHED',
    'delete SYN_SENT',
    ...reset(8443),
    ...reset(8080),
  ])
})
