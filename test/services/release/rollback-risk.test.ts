// Goal: a suggested rollback that skips a maintenance page mentions the migration behind that page.
// Method: describe a failed update whose previous revision never became the working one.
import t from 'tap'
import { transition } from '../../../manager/workloads/rollout/machine.ts'
import { make } from '../../../proto/codec.ts'
import { RolloutCode, v1 } from '../../../proto/index.ts'
import { reasonOf } from '../../../services/release/rollout-text.ts'
import { servingText } from '../../../services/release/serving-text.ts'
import { pauseFinding } from '../../../services/status/updates.ts'
import { aService, aTask } from '../../cli/builders.ts'

const working = aService({ specVersion: 1, image: 'app:1' })
const maintenance = aService({ specVersion: 2, image: 'app:1', spec: { task: { forceUpdate: 1 } } })

for (const [name, hookRan, running, warns] of [
  ['a migration ran behind the page', true, maintenance, true],
  ['no migration ran', false, maintenance, false],
  ['the working revision is running anyway', true, working, false],
] as const)
  t.test(name, async t => {
    const watched = {
      ...aService({ specVersion: 3, image: 'app:2' }),
      previousSpec: maintenance.spec,
      workingSpec: working.spec,
      rollbackVersion: 1,
      watch: make(v1.RevisionWatch, { workingVersion: 1, workingRevision: 1, hookRan }),
    }
    const reason = reasonOf(RolloutCode.PAUSED_BY_FAILURE)
    const web = transition(watched, { kind: 'pause', reason }, 1)
    const tasks = [aTask(running)]
    for (const text of [servingText(web, tasks), pauseFinding(web, tasks)?.message ?? ''])
      t.equal(
        /returns to service revision 1, but a migration may have changed/.test(text),
        warns,
        text,
      )
  })
