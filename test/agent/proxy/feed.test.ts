// Goal: the proxy gets a new state only when it has changed, and a revision counts as applied only
// once the proxy has it in force.
// Method: pass assignments to a ProxyFeed whose proxy records its updates.
import t from 'tap'
import { ProxyFeed } from '../../../agent/proxy/feed.ts'
import type { ProxyState } from '../../../agent/proxy/types.ts'
import { ALL_REACHABLE } from '../../../agent/reachability/monitor.ts'
import { type AgentEndpointTables, NO_TABLES } from '../../../agent/tables/tables.ts'
import { type InitOf, make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'

const PROXY = {
  frame: { serves: true },
  routes: [{ id: 'a.test' }, { id: 'b.test' }],
  digest: 'd1',
}

function ingress(...taskIds: string[]): AgentEndpointTables {
  const endpoints = taskIds.map(taskId => ({ taskId }))
  const table = make(v1.NetworkTable, { networkId: 'in', ingress: true, endpoints })
  return { ...NO_TABLES, networks: new Map([['in', table]]) }
}

function setUp() {
  const proxy = { states: [] as ProxyState[], applied: 0 }
  const feed = new ProxyFeed({
    update: state => void proxy.states.push(state),
    appliedRevision: () => proxy.applied,
  })
  const apply = (init: InitOf<typeof v1.Assignments>, tables: AgentEndpointTables): void =>
    feed.apply(make(v1.Assignments, init), tables, ALL_REACHABLE)
  return { proxy, feed, apply }
}

t.test('a node that serves no routes tells its proxy so once', async t => {
  const { proxy, apply } = setUp()
  apply({ complete: true, revision: 1 }, ingress('t1'))
  apply({ revision: 2 }, ingress('t1', 't2'))
  t.same(
    proxy.states.map(({ table }) => table.frame.serves),
    [false],
  )
})

t.test('a complete set replaces the table, and keeps the entries that it repeats', async t => {
  const { proxy, feed, apply } = setUp()
  const tables = ingress('t1')
  apply({ complete: true, revision: 1, proxy: PROXY }, tables)
  apply({ complete: true, revision: 1, proxy: PROXY }, tables)
  t.same([proxy.states.length, feed.digest], [1, 'd1'])
  apply({ complete: true, revision: 1, proxy: { ...PROXY, routes: [{ id: 'b.test' }] } }, tables)
  const [before, after] = proxy.states.map(({ table }) => table.routes)
  t.same([...(after?.keys() ?? [])], ['b.test'])
  t.equal(after?.get('b.test'), before?.get('b.test'))
  apply({ complete: true, revision: 1 }, tables)
  t.same([proxy.states.at(-1)?.table.routes.size, feed.digest], [0, ''])
})

t.test('progress follows the proxy, and starts again with each session', async t => {
  const { proxy, feed, apply } = setUp()
  apply({ complete: true, revision: 1, proxy: PROXY }, ingress('t1'))
  t.same(feed.progress(), { revision: undefined, behind: true })
  proxy.applied = 1
  const tables = ingress()
  apply({ revision: 2 }, tables)
  apply({ revision: 3 }, tables)
  t.same(feed.progress(), { revision: 1, behind: true })
  proxy.applied = 2
  t.same(feed.progress(), { revision: 3, behind: false })
  feed.sessionOpened()
  t.equal(feed.progress().revision, undefined)
})
