// Goal: a container that its restart policy restarts repeatedly is reported, until it recovers or
// is stopped. Occasional restarts are not reported.
// Method: feed the detector the inspect output that Docker Engine produces over time.
import t from 'tap'
import { CrashLoopDetector } from '../../../agent/standalone/crash-loop.ts'

/** Returns a function that observes one container. Times are in seconds. */
function observer() {
  const detector = new CrashLoopDetector()
  return (now: number, Status: string, RestartCount: number, started: number, ExitCode = 0) => {
    const StartedAt = new Date(started * 1_000).toISOString()
    const State = { Status, ExitCode, OOMKilled: ExitCode === 137, StartedAt }
    return detector.observe({ RestartCount, State }, now * 1_000)
  }
}

t.test('a loop keeps its exit code between crashes, and ends after a minute of uptime', async t => {
  const see = observer()
  t.equal(see(1, 'restarting', 1, 0, 3).crashLoop, null, 'one crash is not a loop')
  const crashLoop = { restarts: 2, exitCode: 137, oomKilled: true }
  t.strictSame(see(2, 'restarting', 2, 1, 137), { crashLoop })
  t.strictSame(see(13, 'running', 2, 3), { crashLoop, recheckInMs: 50_000 })
  t.equal(see(63, 'running', 2, 3).crashLoop, null)
  t.match(see(120, 'restarting', 3, 3, 1).crashLoop, { restarts: 3, exitCode: 1 })
})

t.test('stopping or restarting the container ends the loop', async t => {
  const see = observer()
  t.ok(see(5, 'restarting', 5, 4, 1).crashLoop)
  t.equal(see(6, 'exited', 5, 4, 1).crashLoop, null)
  t.equal(see(7, 'running', 0, 7).crashLoop, null)
  t.strictSame(see(8, 'running', 2, 8).crashLoop, { restarts: 2, oomKilled: false })
})

t.test('a container that has used up the restarts of on-failure:N is reported', async t => {
  const exited = (retries: number, RestartCount: number, ExitCode: number, OOMKilled = false) => {
    const State = { Status: 'exited', ExitCode, OOMKilled, StartedAt: new Date(0).toISOString() }
    const HostConfig = { RestartPolicy: { MaximumRetryCount: retries } }
    return new CrashLoopDetector().observe({ RestartCount, HostConfig, State }, 1_000).crashLoop
  }
  t.strictSame(exited(1, 1, 2), { restarts: 1, exitCode: 2, oomKilled: false })
  t.match(exited(3, 3, 137, true), { restarts: 3, oomKilled: true })
  t.equal(exited(3, 2, 1), null, 'stopped before the last restart')
  t.equal(exited(0, 9, 1), null, 'stopped under a policy without a limit')
  for (const code of [0, 137, 143]) t.equal(exited(3, 3, code), null, `exit code ${code}`)
})

t.test('restarts after long runs are not a loop', async t => {
  const see = observer()
  t.equal(see(9_000, 'running', 40, 0).crashLoop, null)
  t.equal(see(9_001, 'restarting', 41, 0, 1).crashLoop, null)
  t.equal(see(9_002, 'running', 41, 9_002).crashLoop, null)
  t.match(see(9_003, 'restarting', 42, 9_002, 1).crashLoop, { restarts: 2 })
})

t.test('exit code 0 is a crash only if the container exits immediately', async t => {
  const [periodic, immediate] = [observer(), observer()]
  for (const run of [1, 2, 3]) {
    t.equal(periodic(30 * run, 'restarting', run, 30 * (run - 1)).crashLoop, null)
    t.equal(periodic(30 * run, 'running', run, 30 * run).crashLoop, null)
  }
  t.match(immediate(3, 'restarting', 3, 2).crashLoop, { restarts: 3, exitCode: 0 })
})
