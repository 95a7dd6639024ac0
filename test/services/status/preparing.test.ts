// Goal: status gives the cause when a task's preparation keeps failing.
// Method: ask for the finding of a preparing task at two times, with and without an error.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { slowStartFinding } from '../../../services/status/starts.ts'

function message(error: string, nowMs: number): string | undefined {
  const status = { state: TaskState.PREPARING, error, appliedAtMs: nowMs }
  const task = make(v1.Task, { desiredState: TaskState.RUNNING, status })
  return slowStartFinding(make(v1.Service, {}), [task], '', nowMs)?.message
}

t.test('a failing pull is reported within 30 s, and a slow one is not', async t => {
  t.match(message('rate limit exceeded', 30_000), 'rate limit exceeded')
  t.equal(message('rate limit exceeded', 5_000), undefined)
  t.equal(message('', 30_000), undefined)
})
