// Goal: a task takes the correct next step in every situation, never returns to an earlier state,
// and always terminates.
// Method: check a table of cases, then run step() on random sequences of observations, desired
// states and failures.
import * as fc from 'fast-check'
import t from 'tap'
import { ABSENT, type Observation } from '../../../agent/executor/types.ts'
import {
  type TaskStepInput,
  MAX_ATTEMPTS,
  type TaskStep,
  step,
  shouldRetry,
} from '../../../agent/task/step.ts'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'

const created: Observation = { ...ABSENT, phase: 'created' }
const running: Observation = { ...ABSENT, phase: 'running' }
const exited = (exitCode: number, error = ''): Observation => ({
  ...ABSENT,
  phase: 'exited',
  exitCode,
  error,
})

function facts(init: Partial<TaskStepInput> = {}): TaskStepInput {
  return {
    state: TaskState.ASSIGNED,
    desired: TaskState.RUNNING,
    seen: ABSENT,
    lingers: false,
    prepared: false,
    started: false,
    condemned: undefined,
    missing: [],
    released: false,
    removed: false,
    failure: undefined,
    ...init,
  }
}

const said = (next: TaskStep): string =>
  next.do === 'report' ? `${TaskState[next.status.state]} ${next.status.error}`.trim() : next.do

const ready = { state: TaskState.READY, seen: created, prepared: true }
const failure = new StatusError('NotFound', 'image nope:1 not found')

const table: readonly (readonly [string, Partial<TaskStepInput>, string])[] = [
  ['a new task is accepted', {}, 'ACCEPTED'],
  ['an accepted task prepares', { state: TaskState.ACCEPTED }, 'PREPARING'],
  ['a preparing task prepares its container', { state: TaskState.PREPARING }, 'prepare'],
  [
    'a task waits for a missing secret',
    { state: TaskState.PREPARING, missing: ['secret a'] },
    'wait',
  ],
  ['a prepared task is ready', { ...ready, state: TaskState.PREPARING }, 'READY'],
  [
    'a ready task waits while its desired state is READY',
    { ...ready, desired: TaskState.READY },
    'wait',
  ],
  ['a ready task starts when its desired state is RUNNING', ready, 'STARTING'],
  ['a ready job task starts', { ...ready, desired: TaskState.COMPLETE }, 'STARTING'],
  ['a starting task starts its container', { ...ready, state: TaskState.STARTING }, 'start'],
  [
    'an existing container is prepared again after an agent restart',
    { ...ready, prepared: false },
    'prepare',
  ],
  [
    'a task without a health check becomes RUNNING',
    { state: TaskState.STARTING, seen: running },
    'RUNNING',
  ],
  [
    'a task with a health check waits for its result',
    { state: TaskState.STARTING, seen: { ...running, health: 'starting' } },
    'wait',
  ],
  [
    'a healthy task becomes RUNNING',
    { state: TaskState.STARTING, seen: { ...running, health: 'healthy' } },
    'RUNNING',
  ],
  [
    'a task that is unhealthy while starting is marked for stopping',
    { state: TaskState.STARTING, seen: { ...running, health: 'unhealthy', error: 'refused' } },
    'condemn',
  ],
  [
    'a running task that becomes unhealthy is marked for stopping',
    { state: TaskState.RUNNING, seen: { ...running, health: 'unhealthy' } },
    'condemn',
  ],
  [
    'a task marked for stopping runs until its traffic has drained',
    { state: TaskState.RUNNING, seen: running, condemned: 'refused', lingers: true },
    'wait',
  ],
  [
    'a task marked for stopping is stopped',
    { state: TaskState.RUNNING, seen: running, condemned: 'refused' },
    'stop',
  ],
  [
    'a task marked for stopping fails regardless of its exit code',
    { state: TaskState.RUNNING, seen: exited(0), condemned: 'refused' },
    'FAILED unhealthy container: refused',
  ],
  [
    'a task that lost its exclusive volume lease stops without draining',
    { state: TaskState.RUNNING, seen: running, fenceError: 'fenced', lingers: true },
    'stop',
  ],
  [
    'a task that lost its lease is shut down, not failed',
    { state: TaskState.RUNNING, seen: exited(137), fenceError: 'fenced' },
    'SHUTDOWN fenced',
  ],
  ['exit 0 completes', { state: TaskState.RUNNING, seen: exited(0) }, 'COMPLETE'],
  [
    'exit 0 before healthy completes too',
    { state: TaskState.STARTING, seen: exited(0) },
    'COMPLETE',
  ],
  [
    'exit 3 fails',
    { state: TaskState.RUNNING, seen: exited(3, 'exited with code 3') },
    'FAILED exited with code 3',
  ],
  ['a running container is adopted', { state: TaskState.ACCEPTED, seen: running }, 'STARTING'],
  ['a running container is never restarted', { state: TaskState.RUNNING, seen: running }, 'wait'],
  [
    'a permanent error before the start rejects the task',
    { state: TaskState.PREPARING, failure },
    'REJECTED image nope:1 not found',
  ],
  [
    'a permanent error during the start fails the task',
    { ...ready, state: TaskState.STARTING, failure },
    'FAILED image nope:1 not found',
  ],
  [
    'shutdown stops the container',
    { state: TaskState.RUNNING, desired: TaskState.SHUTDOWN, seen: running },
    'stop',
  ],
  [
    'a draining task continues to run',
    { state: TaskState.RUNNING, desired: TaskState.SHUTDOWN, seen: running, lingers: true },
    'wait',
  ],
  [
    'a draining task continues to run even if its service was removed',
    { state: TaskState.RUNNING, desired: TaskState.REMOVE, seen: running, lingers: true },
    'wait',
  ],
  [
    'a draining task stops as soon as it is fenced',
    {
      state: TaskState.RUNNING,
      desired: TaskState.SHUTDOWN,
      seen: running,
      lingers: true,
      fenceError: 'fenced',
    },
    'stop',
  ],
  [
    'a draining task of a removed service stops as soon as it is fenced',
    {
      state: TaskState.RUNNING,
      desired: TaskState.REMOVE,
      seen: running,
      lingers: true,
      fenceError: 'fenced',
    },
    'stop',
  ],
  [
    'an unhealthy task is not drained',
    {
      state: TaskState.RUNNING,
      desired: TaskState.SHUTDOWN,
      seen: { ...running, health: 'unhealthy' },
      lingers: true,
    },
    'stop',
  ],
  [
    'a task that has already exited is not drained',
    { state: TaskState.RUNNING, desired: TaskState.SHUTDOWN, seen: exited(0), lingers: true },
    'SHUTDOWN',
  ],
  [
    'a stopped task becomes SHUTDOWN',
    { state: TaskState.RUNNING, desired: TaskState.SHUTDOWN, seen: exited(143, 'x') },
    'SHUTDOWN',
  ],
  [
    'a task without a container shuts down immediately',
    { state: TaskState.PREPARING, desired: TaskState.SHUTDOWN },
    'SHUTDOWN',
  ],
  [
    'a finished task releases its secrets',
    { state: TaskState.COMPLETE, seen: exited(0) },
    'release',
  ],
  [
    'a finished task is idle after releasing its secrets',
    { state: TaskState.COMPLETE, seen: exited(0), released: true },
    'wait',
  ],
  [
    'a finished task’s container is stopped if it is running',
    { state: TaskState.FAILED, seen: running },
    'stop',
  ],
  [
    'removal stops the container first',
    { state: TaskState.RUNNING, desired: TaskState.REMOVE, seen: running },
    'stop',
  ],
  [
    'removal deletes the stopped container',
    { state: TaskState.RUNNING, desired: TaskState.REMOVE, seen: exited(0) },
    'remove',
  ],
  [
    'removal reports SHUTDOWN once the container is deleted',
    { state: TaskState.RUNNING, desired: TaskState.REMOVE, removed: true },
    'SHUTDOWN',
  ],
  [
    'removal finishes after reporting SHUTDOWN',
    { state: TaskState.SHUTDOWN, desired: TaskState.REMOVE, removed: true },
    'finish',
  ],
]

t.test('each situation has one next step', async t => {
  for (const [name, init, expected] of table) t.equal(said(step(facts(init))), expected, name)
})

t.test('a missing container fails its task with the reason', async t => {
  t.match(
    said(step(facts({ state: TaskState.RUNNING }))),
    /^FAILED the task's container was removed/,
  )
})

t.test('the removal of a standalone container is not a failure', async t => {
  t.equal(said(step(facts({ state: TaskState.RUNNING, isStandalone: true }))), 'SHUTDOWN')
  t.match(said(step(facts({ state: TaskState.STARTING, isStandalone: true }))), /^FAILED/)
})

t.test('temporary errors are retried a limited number of times', async t => {
  const away = new StatusError('Unavailable', 'no answer')
  t.ok(shouldRetry('prepare', away, 1))
  t.notOk(shouldRetry('prepare', away, MAX_ATTEMPTS))
  t.notOk(shouldRetry('start', failure, 1))
  t.ok(shouldRetry('stop', failure, 1_000), 'a container is never left running')
})

const observation = fc.record({
  phase: fc.constantFrom('absent', 'created', 'running', 'exited'),
  health: fc.constantFrom('', 'starting', 'healthy', 'unhealthy'),
  exitCode: fc.constantFrom(0, 1, 137),
  error: fc.constantFrom('', 'exited with code 1'),
  container: fc.constant(null),
  ports: fc.constant([]),
}) as fc.Arbitrary<Observation>

t.test('the state never goes back, whatever is observed', async () => {
  const states = Object.values(TaskState).filter(state => typeof state === 'number') as TaskState[]
  await fc.assert(
    fc.property(
      observation,
      fc.constantFrom(...states),
      fc.constantFrom(TaskState.READY, TaskState.RUNNING, TaskState.SHUTDOWN, TaskState.REMOVE),
      fc.boolean(),
      fc.boolean(),
      (seen, state, desired, prepared, failed) => {
        const next = step(facts({ seen, state, desired, prepared, ...(failed && { failure }) }))
        return next.do !== 'report' || next.status.state > state
      },
    ),
  )
})

/** Runs a task to completion against an engine that performs every step. */
function live(seed: { seen: Observation; desired: TaskState; dies: boolean }): TaskState[] {
  let now = facts({ seen: seed.seen, desired: seed.desired })
  const states: TaskState[] = []
  for (let steps = 0; steps < 50; steps++) {
    const next = step(now)
    if (next.do === 'finish') return states
    if (next.do === 'wait') {
      if (now.desired >= TaskState.SHUTDOWN) {
        now = { ...now, desired: TaskState.REMOVE }
      } else if (now.seen.phase === 'running' && seed.dies) {
        now = { ...now, seen: exited(1, 'exited with code 1') }
      } else {
        now = { ...now, desired: TaskState.SHUTDOWN }
      }
      continue
    }
    if (next.do === 'report') {
      states.push(next.status.state)
      now = { ...now, state: next.status.state }
    } else if (next.do === 'prepare') now = { ...now, prepared: true, seen: created }
    else if (next.do === 'start') now = { ...now, started: true, seen: running }
    else if (next.do === 'stop') now = { ...now, seen: exited(143, 'killed by SIGTERM') }
    else if (next.do === 'condemn') now = { ...now, condemned: next.reason }
    else if (next.do === 'release') now = { ...now, released: true }
    else now = { ...now, removed: true, seen: ABSENT }
  }
  throw new Error('did not end')
}

t.test('every task ends in a final state', async () => {
  const desired = fc.constantFrom(
    TaskState.READY,
    TaskState.RUNNING,
    TaskState.SHUTDOWN,
    TaskState.REMOVE,
  )
  await fc.assert(
    fc.property(fc.record({ seen: observation, desired, dies: fc.boolean() }), seed => {
      const states = live(seed)
      const last = states.at(-1) ?? TaskState.NEW
      return (
        last >= TaskState.COMPLETE &&
        states.every((state, at) => at === 0 || state > (states[at - 1] ?? 0))
      )
    }),
  )
})

t.test('a job that finished before the stop request is COMPLETE', async t => {
  const ended = (worksOn: boolean, seen: Observation) =>
    step(facts({ state: TaskState.RUNNING, desired: TaskState.SHUTDOWN, seen, worksOn }))
  t.match(ended(true, exited(0)), { do: 'report', status: { state: TaskState.COMPLETE } })
  t.match(ended(true, exited(1)), { do: 'report', status: { state: TaskState.SHUTDOWN } })
  t.match(ended(false, exited(0)), { do: 'report', status: { state: TaskState.SHUTDOWN } })
})

t.test('a failure is reported with a reason, whatever its message', async t => {
  const reason = (init: Partial<TaskStepInput>): string => {
    const next = step(facts(init))
    return next.do === 'report' ? next.status.reason : next.do
  }
  const ran = { state: TaskState.RUNNING, seen: exited(3, 'image of the network volume') }
  const container = make(v1.ContainerStatus, { oomKilled: true })
  t.equal(reason(ran), 'exit')
  t.equal(reason({ ...ran, seen: { ...ran.seen, container } }), 'oom')
  t.equal(
    reason({ ...ran, seen: { ...ran.seen, container, isShortageVictim: true } }),
    'node-memory',
  )
  t.equal(reason({ ...ran, condemned: 'x' }), 'unhealthy')
  t.equal(reason({ ...ran, seen: exited(0) }), '')
  t.equal(reason({ ...ready, failure }), 'create')
  t.equal(reason({ ...ready, state: TaskState.STARTING, failure }), 'start')
  t.equal(
    reason({ ...ready, failure: new StatusError('Internal', 'x', { reason: 'port' }) }),
    'port',
  )
})
