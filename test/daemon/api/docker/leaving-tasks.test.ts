// Goal: a client that polls until all tasks have stopped eventually exits, even when tasks are
// deleted in the meantime.
// Method: run the client's polling loop (docker/cli, stack/swarm/remove.go) over task lists that
// shrink between requests.
import t from 'tap'
import { RemovedTaskCache } from '../../../../daemon/api/docker/swarm/leaving-tasks.ts'
import { make } from '../../../../proto/codec.ts'
import { type Task, TaskState, v1 } from '../../../../proto/index.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { isTerminal, observedState } from '../../../../services/task/task.ts'
import { aTask } from '../../../manager/api/fixture.ts'

const task = (id: string, state: TaskState): Task =>
  aTask(id, { status: make(v1.TaskStatus, { state }) })
const running = ['a', 'b', 'c'].map(id => task(id, TaskState.RUNNING))
const ended = task('a', TaskState.SHUTDOWN)

/**
 * Returns the number of requests after which the client stops, or undefined if it polls forever.
 */
function questions(
  lists: readonly (readonly Task[])[],
  answer: (tasks: readonly Task[]) => readonly Task[],
): number | undefined {
  let seen = 0
  for (let asked = 1; asked <= 50; asked++) {
    const tasks = answer(lists[Math.min(asked, lists.length) - 1] ?? [])
    if (tasks.some(each => isTerminal(observedState(each)))) seen++
    if (seen === tasks.length) return asked
  }
  return undefined
}

t.test('deleted tasks are still listed, in a terminal state', async t => {
  const lists = [running, [ended, ...running.slice(1)], [ended], []]
  t.equal(
    questions(lists, tasks => tasks),
    undefined,
    'without LeavingTasks, the client polls forever',
  )
  const leaving = new RemovedTaskCache(new SimClock(0))
  leaving.retain(running)
  t.equal(
    questions(lists, tasks => leaving.with(tasks, true)),
    4,
  )
  t.same(leaving.with([], false), [], 'other requests see only existing tasks')
})

t.test('removed tasks leave the list after a minute', async t => {
  const clock = new SimClock(0)
  const leaving = new RemovedTaskCache(clock)
  leaving.retain(running)
  const error = new Error('not found')
  t.match(leaving.getOrRethrow('a', error), {
    task: { id: 'a', status: { state: TaskState.SHUTDOWN } },
  })
  clock.advance(60_000)
  t.same(leaving.with([], true), [])
  t.throws(() => leaving.getOrRethrow('a', error), error)
})

t.test('delays an unchanged response, but only for clients that are polling', async t => {
  const clock = new SimClock(0)
  const leaving = new RemovedTaskCache(clock)
  const { signal } = new AbortController()
  await leaving.hold(running, signal)
  leaving.retain(running)
  await leaving.hold([ended], signal)
  let isHeld = true
  const held = leaving.hold(running, signal).then(() => (isHeld = false))
  t.equal(isHeld, true)
  clock.advance(150)
  await held
  t.equal(isHeld, false)
})
