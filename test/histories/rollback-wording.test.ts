// Goal: messages about a rollback without data do not call it a restore.
// Method: fail and roll back a service without volumes on simulated nodes.
import t from 'tap'
import { TaskState } from '../../proto/index.ts'
import { aCluster, STACK } from './cluster.ts'

const file = (version: number) => ({
  'compose.yml': `services: { web: { image: "site:${version}" } }`,
})

t.test('the plan of a rollback says where its order comes from', async t => {
  const cluster = await aCluster(t)
  for (const version of [1, 2]) await cluster.deploy(file(version))
  const { output } = await cluster.skein('stack', 'rollback', '--dry-run', STACK)
  t.match(output, 'stop-first, because the earlier revision has that order')
})

t.test('an automatic rollback is reported as in progress', async t => {
  const cluster = await aCluster(t)
  await cluster.deploy(file(1))
  await cluster.run(70_000)
  for (const node of cluster.nodes)
    node.outcome = ({ spec }) =>
      spec?.container?.image.startsWith('site:2') ? TaskState.FAILED : TaskState.STARTING
  await cluster.deploy(file(2), '--detach')
  await cluster.run(20_000)
  const { output } = await cluster.skein('why', `${STACK}_web`)
  t.match(output, 'a rollback to service revision 1 is in progress')
  t.notMatch(output, /restore/)
})
