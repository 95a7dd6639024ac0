// Goal: a rollback replaces tasks in the update's order, unless the file gives it another one.
// Method: roll back on simulated nodes, and count the serving tasks after every change.
import t from 'tap'
import { isServing } from '../../services/task/task.ts'
import { aCluster, STACK } from './cluster.ts'

const START_FIRST = { update_config: { order: 'start-first' } }
const PUBLISHED = { ports: ['8080:80'], deploy: START_FIRST }
const SHARED = { volumes: ['files:/files'], 'x-skein': { volumes: { files: { shared: true } } } }
const OWN_ORDER = { deploy: { ...START_FIRST, rollback_config: { order: 'stop-first' } } }

for (const [name, keys, plan, fewest] of [
  ['a published port', {}, 'start-first; no interruption', 1],
  ['shared data', SHARED, 'start-first; no interruption', 1],
  ['an order of its own', OWN_ORDER, /stop-first, because .* \(rollback_config\.order\)/, 0],
] as const)
  t.test(name, async t => {
    const cluster = await aCluster(t)
    for (const version of [1, 2]) {
      const web = { image: `site:${version}`, ...PUBLISHED, ...keys }
      const file = JSON.stringify({ services: { web }, volumes: { files: {} } })
      t.match(await cluster.deploy({ 'compose.yml': file }), { exit: 0 })
      await cluster.run(70_000)
    }
    t.match((await cluster.skein('stack', 'rollback', '--dry-run', STACK)).output, plan)
    const counts: number[] = []
    t.teardown(
      cluster.store.watch(() => {
        counts.push(cluster.store.view(tx => tx.list('task')).filter(isServing).length)
      }),
    )
    t.match(await cluster.skein('stack', 'rollback', STACK), { exit: 0 })
    t.equal(Math.min(...counts), fewest)
  })
