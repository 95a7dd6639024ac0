// Goal: a service that restarts on failure comes back after its host has shut down cleanly.
// Method: classify exits with code 0 before and after the boot time in a fake /proc/stat.
import t from 'tap'
import { shutdownFailure } from '../../agent/executor/docker/host-shutdown.ts'
import { make } from '../../proto/codec.ts'
import { RestartCondition, v1 } from '../../proto/index.ts'

const fs = { read: async () => Buffer.from('ctxt 5\nbtime 1000\nprocesses 9\n') }
const failure = (condition: RestartCondition, seconds: number): Promise<string> =>
  shutdownFailure(
    fs,
    make(v1.Task, { spec: { restart: { condition } } }),
    new Date(seconds * 1_000).toISOString(),
  )

t.test('only an exit before the boot is a failure', async t => {
  t.match(await failure(RestartCondition.ON_FAILURE, 990), 'host shut down')
  t.equal(await failure(RestartCondition.ON_FAILURE, 1_010), '')
  t.equal(await failure(RestartCondition.NONE, 990), '')
})
