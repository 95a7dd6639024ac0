// Goal: the oracle reports a failed or misdirected call between two serving containers only.
// Method: evaluate written-out calls.
import t from 'tap'
import type { App } from '../plan.ts'
import type { Container } from './episode.ts'
import { checkCalls } from './peers.ts'

const container = (app: string, toMs: number) =>
  ({ name: app, hostname: app, app, healthy: [{ fromMs: 0, toMs }] }) as Container

function violations(response: string, serverStopsMs = Infinity) {
  const source = container('web', Infinity)
  const call = {
    source,
    peer: { id: 'db', name: 'db' } as App,
    response,
    fromMs: 20_000,
    toMs: 20_100,
  }
  return checkCalls([call], [source, container('db', serverStopsMs)]).map(({ check }) => check)
}

t.test('a name must lead to its service while that is serving', async t => {
  t.strictSame(violations('db'), [])
  t.strictSame(violations('bad address'), ['peer-unreachable'])
  t.strictSame(violations('another-stack'), ['peer-unreachable'])
  t.strictSame(violations('bad address', 21_000), [])
})
