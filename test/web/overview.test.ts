// Goal: the overview's tiles and the nodes' usage bars state what is true.
// Method: call the pure functions with typical, empty and unmeasured input.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { attentionFirst } from '../../web/model/attention.ts'
import { isBadNews } from '../../web/model/event-groups.ts'
import { fullnessOf } from '../../web/model/node-fullness.ts'
import { problemHref } from '../../web/model/problems.ts'
import { routeStates, tallyOf } from '../../web/model/tally.ts'
import { aNode } from '../manager/world.ts'

t.test('a tile shows the most severe state', async t => {
  t.same(tallyOf([], 'ready'), { total: 0, look: 'off', text: 'none yet' })
  t.match(tallyOf(['off'], 'running'), { look: 'off', text: 'none running' })
  t.match(tallyOf(['running', 'running'], 'ready'), { look: 'running', text: 'all ready' })
  t.match(tallyOf(['running', 'off'], 'ready'), { total: 2, text: '1 ready' })
  t.match(tallyOf(['running', 'waiting'], ''), { look: 'waiting', text: '1 needs attention' })
  t.match(tallyOf(['waiting', 'failed'], ''), { look: 'failed', text: '2 need attention' })
})

t.test('a route needs attention only if a problem is listed', async t => {
  const route = (id: string, state: string) => ({ id, host: id.charAt(0), state })
  const routes = [
    route('a', 'serving'),
    route('a/api', 'no task'),
    route('b', 'serving'),
    route('c', 'serving'),
    route('d', 'no task'),
  ]
  const problems = [
    { code: 'route-failing', severity: 'critical', kind: 'route', id: 'a/api' },
    { code: 'certificate-expiring', severity: 'warning', kind: 'certificate', id: 'c' },
  ]
  t.same(routeStates(routes, problems), ['running', 'failed', 'running', 'waiting', 'off'])
})

t.test('a problem links to the page of its object', async t => {
  const href = (kind: string, code = '') => problemHref(make(v1.Problem, { kind, code, id: 'x' }))
  t.same(
    [href('container'), href('route'), href('volume'), href('cluster', 'backup-failed')],
    ['#/containers/x', '#/routes', '#/volumes', '#/backups'],
  )
})

t.test('items that need attention come first, in their original order', async t => {
  const states = ['running', 'waiting', 'off', 'failed'] as const
  t.same(
    attentionFirst(states, state => state),
    ['waiting', 'failed', 'running', 'off'],
  )
})

t.test('failures stand out among the events', async t => {
  const actions = ['create', 'failed', 'shutdown', 'down', 'failover', 'backup-failed']
  t.same(
    actions.filter(action => isBadNews({ action })),
    ['failed', 'down', 'backup-failed'],
  )
})

t.test('a node’s bars show measured usage, and nothing for what was not measured', async t => {
  const resources = { nanoCpus: 4e9, memoryBytes: 8 * 2 ** 30 }
  const node = { ...aNode('h1'), description: make(v1.NodeDescription, { resources }) }
  const usage = { cpus: 1, memoryBytes: 6 * 2 ** 30, diskUsedBytes: 9e10, diskSizeBytes: 1e11 }
  t.same(fullnessOf(node, usage, 'CPU'), { share: 0.25, text: '1 of 4 CPUs' })
  t.same(fullnessOf(node, usage, 'Memory'), { share: 0.75, text: '6 GB of 8 GB' })
  t.same(fullnessOf(node, usage, 'Disk'), { share: 0.9, text: '90 GB of 100 GB' })
  t.equal(fullnessOf(node, undefined, 'CPU'), undefined)
  t.equal(fullnessOf(node, { ...usage, cpus: NaN }, 'CPU'), undefined)
  t.equal(fullnessOf(node, { ...usage, diskSizeBytes: 0 }, 'Disk'), undefined, 'an older agent')
})
