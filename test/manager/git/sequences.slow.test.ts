// Goal: however a deploy is delayed, no variable or push is lost, and a pause keeps manual changes.
// Method: run every sequence of three actions while the server is down or builds hang, on the real
// loops in virtual time. Then end the delay and the pause, and compare with a model.
import t, { type Test } from 'tap'
import type { GitDeployRequest } from '../../../manager/git/runner.ts'
import { STACK_LABEL } from '../../../services/project/compose-project.ts'
import { aSpec, caller } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, SHOP } from './fixture.ts'

const ACTIONS = ['set', 'sync', 'push', 'pause', 'resume', 'edit'] as const
type Action = (typeof ACTIONS)[number]
const [OLDEST, RUNNING] = ['aaaaaaa', 'bbbbbbb']
const EXTRA = { name: 'shop_extra', labels: { [STACK_LABEL]: 'shop' } }

/** Without replicas, rollouts take no time. */
const app =
  (image: string) =>
  ({ PASSWORD }: GitDeployRequest['variables']) => [
    aSpec('shop_web', {
      replicated: { replicas: 0 },
      task: { container: { image, env: [`PASSWORD=${PASSWORD}`] } },
    }),
  ]

async function check(t: Test, isDown: boolean, sequence: readonly Action[]): Promise<void> {
  const s = await aLinkedStack(t)
  const model = { password: 0, image: RUNNING, pushed: '', isEdited: false }
  const set = () =>
    s.link({ everyMs: 5 * SECOND }, { secrets: { variables: { PASSWORD: `${++model.password}` } } })
  const serviceIds = () => s.w.store.view(tx => tx.list('service').map(({ id }) => id))
  await s.push(OLDEST, app(OLDEST), 0)
  await s.push(RUNNING, app(RUNNING), 0)
  await s.push('broken', 'invalid file', 0)
  await set()
  await s.control.syncGit({ ...SHOP, commit: RUNNING }, caller)
  await s.run(8 * SECOND)
  const cancelSync = (): void => {
    // A push from before the sync is deployed only if the sync had not skipped it yet.
    if (model.image === OLDEST) model.image = `${RUNNING}|${model.pushed}`
  }
  const actions: Record<Action, (step: number) => Promise<unknown>> = {
    set,
    sync() {
      model.image = OLDEST
      model.isEdited = false
      return s.control.syncGit({ ...SHOP, commit: OLDEST }, caller)
    },
    push(step) {
      model.pushed = `c${step}`
      // During an outage, nothing shows that a push came after the sync.
      if (!isDown || model.image !== OLDEST) model.image = model.pushed
      return s.push(model.pushed, app(model.pushed), 0)
    },
    pause() {
      cancelSync()
      return s.control.pauseGit(SHOP, caller)
    },
    resume() {
      model.isEdited = false
      return s.control.resumeGit(SHOP, caller)
    },
    edit(step) {
      cancelSync()
      model.isEdited = true
      const annotations = { ...EXTRA, name: `${EXTRA.name}${step}` }
      return s.control.createService({ spec: aSpec('', { annotations }) }, caller)
    },
  }
  s.server.isDown = isDown
  const finishBuilds = s.startBuild()
  for (const [step, action] of sequence.entries()) {
    await actions[action](step)
    await s.run(2 * SECOND)
  }
  const edited = serviceIds()
  s.server.isDown = false
  finishBuilds()
  await s.run(20 * SECOND, SECOND)
  if (model.isEdited) t.strictSame(serviceIds(), edited)
  await s.control.resumeGit(SHOP, caller)
  await s.run(20 * SECOND, SECOND)
  const { image, env } = s.service('shop_web').spec?.task?.container ?? {}
  t.match(`${image} ${env?.join()}`, new RegExp(`^(${model.image}) PASSWORD=${model.password}$`))
}

/** Only a paused link can be resumed, or protects an edit. */
function sequences(length: number, isPaused = false): readonly Action[][] {
  if (length === 0) return [[]]
  return ACTIONS.filter(each => isPaused || (each !== 'resume' && each !== 'edit')).flatMap(first =>
    sequences(length - 1, first === 'pause' || (isPaused && first !== 'resume')).map(rest => [
      first,
      ...rest,
    ]),
  )
}

for (const isDown of [false, true])
  for (const sequence of sequences(3))
    t.test(`${isDown ? 'outage' : 'build'}: ${sequence.join()}`, t => check(t, isDown, sequence))
