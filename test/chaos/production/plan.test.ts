// Goal: seeds cover every kind of step, a saved plan replays unchanged, and a run in which too
// little happened fails.
// Method: draw plans and evaluate written-out results, without a lab.
import { join } from 'node:path'
import t from 'tap'
import { planOf } from './command.ts'
import { ACTIONS, drawPlan } from './draw.ts'
import { FAULTS } from './plan.ts'
import { readPlan } from './plan-file.ts'
import { type Activity, shortfallsOf } from './report.ts'

t.test('a seed determines the plan, which includes every action and fault', async t => {
  const options = { seed: 5, steps: ACTIONS.length + FAULTS.length }
  const plan = drawPlan(options)
  t.strictSame(drawPlan(options), plan)
  t.notSame(drawPlan({ ...options, seed: 6 }), plan)
  t.strictSame(plan.steps.map(step => step.do).toSorted(), [...ACTIONS, ...FAULTS].toSorted())
})

t.test('--only backups draws every backup action', async t => {
  const { steps } = planOf(3, { steps: '9', only: 'backups' })
  t.strictSame(steps.map(step => step.do).toSorted(), [
    'add-destination',
    'back-up',
    'back-up-stack',
    'remove-set-aside',
    'restore',
    'restore-at',
    'restore-discarding',
    'restore-stack',
    'undo-restore',
  ])
})

t.test('reads a saved plan, and names what is wrong with an invalid one', async t => {
  const plan = drawPlan({ seed: 1, steps: 30 })
  const dir = t.testdir({
    saved: `\ufeff${JSON.stringify(plan, undefined, 2).replaceAll('\n', '\r\n')}`,
    incomplete: JSON.stringify({ ...plan, steps: [{ do: 'ship-bad-version', app: 'shop-web' }] }),
    mistyped: JSON.stringify({ ...plan, steps: [{ do: 'scale', app: 'web' }] }),
  })
  t.strictSame(readPlan(join(dir, 'saved')), plan)
  t.throws(() => readPlan(join(dir, 'mistyped')), /step 1: "app" must be one of shop-db, /)
  t.throws(() => readPlan(join(dir, 'incomplete')), /step 1: "flaw" must be one of crash, /)
  t.throws(() => planOf(1, { steps: '5', only: 'rebot' }), /unknown step "rebot"/)
})

t.test('a run fails if too little happened', async t => {
  const plan = drawPlan({ seed: 1, steps: 4, only: ['restart'] })
  const request = { node: 'h1', via: 'port', error: '', fromMs: 0, toMs: 0 } as const
  const busy: Activity = {
    outcomes: plan.steps.map(step => ({ step, isDone: true })),
    requests: plan.apps.flatMap(({ id }) => Array(50).fill({ ...request, app: id })),
    verified: new Map(plan.apps.map(({ id }) => [id, 50])),
    connections: 4,
    alerts: [],
  }
  const reasons = (change: Partial<Activity>) => shortfallsOf(plan, { ...busy, ...change }).join()
  t.equal(reasons({}), '')
  const outcomes = plan.steps.map((step, at) => ({ step, isDone: at === 0 }))
  t.match(reasons({ outcomes }), '3 of 4 actions were rejected')
  t.match(reasons({ outcomes: busy.outcomes.slice(2) }), '2 steps were taken')
  t.match(reasons({ requests: [] }), 'shop-web served hardly any requests')
  t.match(reasons({ verified: new Map() }), 'no record of shop-db was read back')
  t.match(reasons({ connections: 0 }), 'no container reached another')
})
