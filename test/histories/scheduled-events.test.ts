// Goal: the event of a job's task names the schedule if, and only if, that started the run.
// Method: run a scheduled job on simulated nodes, and then start it manually.
import t from 'tap'
import { TaskState } from '../../proto/index.ts'
import { aCluster, STACK } from './cluster.ts'

t.test('a run is caused by its schedule, and a retry by the failed task', async t => {
  const cluster = await aCluster(t)
  const endings: TaskState[] = [TaskState.FAILED]
  for (const node of cluster.nodes) node.outcome = () => endings.shift() ?? TaskState.COMPLETE
  await cluster.deploy({
    'compose.yml': `services:
  report:
    image: "report:1"
    x-skein: { schedule: { cron: "* * * * *" } }`,
  })
  await cluster.run(100_000)
  await cluster.skein('job', 'run', `${STACK}_report`)
  const causes = cluster.store.events
    .filter(({ kind, action }) => kind === 'task' && action === 'create')
    .map(({ cause }) => cause.replace(/^task \w+ failed.*/, 'retry'))
  const due = 'job app_report is due on its schedule "* * * * *"'
  t.same(causes, [due, 'retry', due, 'service app_report requires 1 task'])
})
