// Goal: a run that could not start does not block a scheduled job once its spec is corrected.
// Method: update the job with the real CLI on simulated nodes, with scheduled times in between.
import t, { type Test } from 'tap'
import { JobResult, type Task, TaskState } from '../../proto/index.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster } from './cluster.ts'

const MINUTE = 60 * SECOND
const EVERY_MINUTE = '--schedule @every 1m'

/** Each has the flags that keep a task from starting, and those that correct them. */
const MISTAKES = {
  constraint: ['--constraint-add node.role==manger', '--constraint-rm node.role==manger'],
  reservation: ['--reserve-memory 900G', '--reserve-memory 10M'],
  image: ['--image unreachable:1', '--image app:1'],
  network: ['--network-add full', '--network-rm full'],
} as const

async function aJob(t: Test, flags: string) {
  const cluster = await aCluster(t, { nodes: [{}, { isWorker: true }] })
  const skein = async (line: string): Promise<void> => {
    const { exit, output } = await cluster.skein(...line.split(/(?<!@every) /))
    if (exit !== 0) throw new Error(`${line}: ${output}`)
  }
  const behave = (outcomeOf: (task: Task) => TaskState | undefined): void => {
    for (const node of cluster.nodes) {
      const { outcome } = node
      node.outcome = task => outcomeOf(task) ?? outcome(task)
    }
  }
  const isUnreachable = (task: Task) => task.spec?.container?.image.startsWith('unreachable')
  for (const node of cluster.nodes) {
    const { details } = node
    node.pull = task => (isUnreachable(task) ? 'slow' : 'done')
    node.details = (task, state) =>
      isUnreachable(task) ? { error: 'retrying the pull' } : details(task, state)
  }
  await skein(`service create -d --name job --schedule @hourly ${flags} app:1`)
  const update = async (more: string): Promise<void> => {
    await skein(`service update -d ${more} job`)
    await cluster.run(10 * SECOND)
  }
  const runs = () => cluster.store.view(tx => tx.resolve('service', 'job').runs)
  return { cluster, skein, behave, update, runs }
}

for (const overlap of ['skip', 'queue', 'replace'])
  for (const mode of ['replicated-job', 'global-job'])
    t.test(`a corrected ${mode} runs again with overlap ${overlap}`, async t => {
      const { cluster, skein, update, runs } = await aJob(t, `--mode ${mode} --overlap ${overlap}`)
      await skein('network create -d overlay --subnet 10.9.9.0/29 full')
      await skein('service create -d --name filler --replicas 8 --network full app:1')
      for (const [name, [mistake, correction]] of Object.entries(MISTAKES)) {
        // Without a matching node, a global job's run has no tasks to wait for.
        if (name === 'constraint' && mode === 'global-job') continue
        await update(mistake)
        await update(EVERY_MINUTE)
        await cluster.run(2 * MINUTE)
        await update('--schedule @yearly')
        t.ok(runs()?.current, `the ${name} blocks the run`)
        await update(correction)
        t.same(
          [runs()?.current, runs()?.ended.at(-1)?.result],
          [null, JobResult.RUN_COMPLETE],
          name,
        )
      }
    })

t.test('a run of a global job ends once the node on which it fails is excluded', async t => {
  const flags = '--mode global-job --restart-max-attempts 0 --restart-delay 1m'
  const { cluster, behave, update, runs } = await aJob(t, flags)
  behave(task => (task.nodeId === 'n2' ? TaskState.FAILED : undefined))
  await update(EVERY_MINUTE)
  await cluster.run(2 * MINUTE)
  await update('--schedule @yearly')
  t.ok(runs()?.current)
  await update('--constraint-add node.role==manager')
  t.equal(runs()?.current, null)
})

t.test('an update leaves a task alone that may have started', async t => {
  for (const pull of ['slow', 'done'] as const) {
    const { cluster, behave, update } = await aJob(t, '--overlap skip')
    behave(() => TaskState.RUNNING)
    for (const node of cluster.nodes) node.pull = () => pull
    await update(EVERY_MINUTE)
    await cluster.run(MINUTE)
    const tasks = () => cluster.store.view(tx => tx.list('task'))
    const before = tasks()
    await update('--image app:2')
    t.same([before.length, tasks()], [1, before])
  }
})
