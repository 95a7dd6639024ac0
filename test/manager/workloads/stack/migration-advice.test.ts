// Goal: the plan says when a migration leaves a service without a fallback, and only then.
// Method: deploy Compose files with the leader's loops in virtual time.
import t from 'tap'
import { TaskState } from '../../../../proto/index.ts'
import { aLeader, ROOT } from '../../isolation/fixture.ts'
import { SECOND } from '../../world.ts'

const ROLLS_BACK = 'deploy: {update_config: {failure_action: rollback}}'

const file = (web: string, migration: string, keys = '', top = '') => `${top}
services:
  migrate: {image: "${migration}", restart: "no"}
  web: {image: "${web}", depends_on: {migrate: {condition: service_completed_successfully}}, ${keys}}`

for (const [name, text, isAdvised] of [
  ['the same new image', file('app:2', 'app:2'), true],
  ['another image', file('app:2', 'tool:2'), false],
  ['an unchanged image', file('app:1', 'app:1', 'environment: {A: b}'), false],
  ['failure_action: rollback', file('app:2', 'app:2', ROLLS_BACK), false],
  ['an atomic deploy', file('app:2', 'app:2', '', 'x-skein: {atomic: true}'), false],
] as const)
  t.test(`a migration with ${name}`, async t => {
    const s = await aLeader(t)
    s.w.agent('n1').outcome = task =>
      task.serviceName === 'shop_migrate' ? TaskState.COMPLETE : TaskState.RUNNING
    await s.deploy(ROOT, 'shop', file('app:1', 'app:1'))
    await s.run(30 * SECOND)
    const { steps } = await s.deploy(ROOT, 'shop', text)
    t.equal(/migrate may migrate .*failure_action: rollback/.test(JSON.stringify(steps)), isAdvised)
  })
