// Goal: a sealed copy's problems are listed, but are not the cluster's.
// Method: crash a copy's tasks on a simulated cluster, and run the real CLI.
import t from 'tap'
import { TaskState } from '../../proto/index.ts'
import { aShop } from './checkpoint-fixture.ts'
import { clone, COPY, run } from './clone-fixture.ts'

t.test('a failing copy does not fail the status, and needs no backups', async t => {
  const { cluster } = await aShop(t)
  t.match(await clone(cluster), { exit: 0 })
  await cluster.run(70_000)
  const report = async () => {
    const { output } = await run(cluster, 'status --format json')
    return JSON.parse(output.slice(0, output.lastIndexOf('}') + 1))
  }
  const before = await report()
  for (const node of cluster.nodes)
    node.outcome = ({ serviceName }) =>
      serviceName.startsWith(COPY) ? TaskState.FAILED : TaskState.RUNNING
  await run(cluster, `service update --detach --force ${COPY}_web`)
  await cluster.run(70_000)
  const { output } = await run(cluster, 'status')
  t.match(output, /\nIn sealed copies.*\n.*\n.*service trial_web/)
  t.match(output, /Volumes without backups: .*app_db/)
  const after = await report()
  t.same(after.Problems, before.Problems)
  t.match(after.SealedCopyProblems, [{ Stack: COPY, Severity: 'critical' }])
  t.match(output, `found ${before.Problems.length} problems`, 'only those of the simulated nodes')
  t.notMatch(output, /Volumes without backups: .*trial/)
})
