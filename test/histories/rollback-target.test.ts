// Goal: a rollback restores the revision that the console names beforehand.
// Method: after different histories, compare the listed target with the result of a rollback.
import t from 'tap'
import { TaskState } from '../../proto/index.ts'
import { aCluster } from './cluster.ts'

const UPDATE = 'service update app_web --image'

for (const [history, commands, number] of [
  ['no update', [], undefined],
  ['an update', [`${UPDATE} web:2`], 1],
  ['a restart', [`${UPDATE} web:2`, 'restart app_web'], 1],
  ['two failed updates', [`${UPDATE} web:2`, `${UPDATE} bad:1`, `${UPDATE} bad:2`], 2],
  ['scaling a failed update', [`${UPDATE} bad:1`, 'service scale -d app_web=3'], 1],
] as const)
  t.test(`after ${history}`, async t => {
    const cluster = await aCluster(t, { nodes: [{}] })
    for (const node of cluster.nodes)
      node.onReport = (task, state) => {
        if (state === TaskState.RUNNING && task.spec?.container?.image.startsWith('bad'))
          cluster.clock.after(500, () => node.report(task, TaskState.FAILED))
      }
    await cluster.deploy({ 'compose.yml': 'services: { web: { image: "web:1" } }' })
    for (const command of commands) {
      await cluster.run(90_000)
      await cluster.skein(...command.split(' '))
    }
    await cluster.run(90_000)
    const { control } = cluster.api
    const { rollbackTarget } = await cluster.during(control.listRevisions({ id: 'app_web' }))
    t.equal(rollbackTarget?.number, number)
    const { exit } = await cluster.skein('service', 'rollback', 'app_web')
    t.equal(exit, number ? 0 : 1)
    const { service } = await cluster.during(control.getService({ id: 'app_web' }))
    if (number) t.same(rollbackTarget?.spec, service?.spec)
  })
