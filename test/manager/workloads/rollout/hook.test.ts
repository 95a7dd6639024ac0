// Goal: a hook's run counts as in progress while its task may still be being committed.
// Method: inspect a job that has tasks from different runs.
import t from 'tap'
import { taskExpectedUntilMs } from '../../../../manager/workloads/rollout/hook.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'

t.test('a run expects its task for a limited time', async t => {
  const service = make(v1.Service, { jobStatus: { iteration: 1 }, rollout: { startedAtMs: 500 } })
  const withRuns = (...runs: number[]) =>
    taskExpectedUntilMs({
      service,
      tasks: runs.map(jobIteration => make(v1.Task, { jobIteration })),
    })
  t.strictSame([withRuns(), withRuns(0), withRuns(0, 1)], [10_500, 10_500, 0])
})
