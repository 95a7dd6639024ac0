// Goal: pausing a container does not make its task fail its health check, but a real health check
// failure after the pause still fails the task. Only the engine's probes make a task healthy.
// Method: in virtual time, drive the real controller with the states that Docker Engine reports
// around a pause. test/e2e/backup-set.slow.test.ts covers the same case with a real engine.
import t, { type Test } from 'tap'
import { DockerController } from '../../../agent/executor/docker/controller.ts'
import type { TaskDeps } from '../../../agent/executor/docker/controller-deps.ts'
import { TaskManager } from '../../../agent/task/task-manager.ts'
import { TaskState } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { MemoryLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { isServing, observedState } from '../../../services/task/task.ts'
import { aTask, advance } from '../builders.ts'

const none = (): undefined => undefined
const at = (seconds: number): string => new Date(seconds * 1_000).toISOString()

/** Sets up a paused container whose health check has 2 retries and a one-minute start period. */
async function paused(t: Test, state: TaskState, passesEarly = false) {
  const clock = new SimClock()
  const Health = { Status: 'unhealthy', FailingStreak: 0, Log: null as object[] | null }
  const State = {
    Status: 'paused',
    Running: true,
    Pid: 7,
    ExitCode: 0,
    Error: '',
    StartedAt: at(0),
    Health,
  }
  const Config = { Healthcheck: { Retries: 2, StartPeriod: 60e9 } }
  const calls: string[] = []
  const adapter = {
    inspect: async () => ({
      Id: 'c1',
      State,
      Config,
      HostConfig: {},
      NetworkSettings: { Ports: {} },
    }),
    unpause: async () => calls.push('unpause'),
    succeeds: async () => passesEarly,
    async stop() {
      calls.push('stop')
      Object.assign(State, { Status: 'exited', Running: false })
    },
  }
  const task = aTask({ status: { state } })
  const controller = new DockerController(
    task,
    { secret: none, config: none, node: none as never },
    {
      clock,
      adapter,
      changed: () => manager.poke(),
      processes: { hasExited: () => false },
      localNetworks: { leave: none },
      files: { wipe: none },
    } as unknown as TaskDeps,
  )
  const deps = { clock, random: seededRandom(1), log: new MemoryLog(), controller }
  const manager = new TaskManager(task, { ...deps, onStatus: none, onPhase: none })
  t.teardown(() => manager.stop())
  const event = async (Status: string): Promise<void> => {
    State.Status = Status
    manager.poke()
    await advance(clock, 3_000)
  }
  /** The engine sends no event, because the status stays "unhealthy". */
  const failProbe = async (seconds: number, Output = 'refused'): Promise<TaskState> => {
    Health.FailingStreak += 1
    Health.Log = [...(Health.Log ?? []), { Start: at(seconds), ExitCode: 1, Output }]
    await advance(clock, 3_000)
    return observedState(manager.task)
  }
  await event('paused')
  return { clock, manager, calls, event, failProbe, Health }
}

t.test('a task serves during and after a pause, until its probes fail', async t => {
  const { manager, event, failProbe } = await paused(t, TaskState.RUNNING)
  t.ok(isServing(manager.task))
  await event('running')
  t.ok(isServing(manager.task))
  t.equal(await failProbe(10), TaskState.RUNNING)
  t.equal(await failProbe(20), TaskState.FAILED)
  t.match(manager.task.status?.error, 'health check failed 2 times: refused')
})

t.test('a probe that cannot start in a deleted directory does not stop the task', async t => {
  const { event, failProbe } = await paused(t, TaskState.RUNNING)
  const output =
    'OCI runtime exec failed: exec failed: unable to start container process: current working directory is outside of container mount namespace root'
  await event('running')
  for (const seconds of [10, 20, 30]) t.equal(await failProbe(seconds, output), TaskState.RUNNING)
  t.equal(await failProbe(40), TaskState.FAILED)
})

t.test('a pause does not end the start period', async t => {
  const { event, failProbe } = await paused(t, TaskState.STARTING)
  await event('running')
  for (const seconds of [10, 30, 50, 70]) t.equal(await failProbe(seconds), TaskState.STARTING)
  t.equal(await failProbe(90), TaskState.FAILED)
})

t.test(
  'unpauses a task before a normal shutdown, but stops it directly when its lease expires',
  async t => {
    const [leaving, fenced] = [
      await paused(t, TaskState.RUNNING),
      await paused(t, TaskState.RUNNING),
    ]
    leaving.manager.desire({ desiredState: TaskState.SHUTDOWN, leaving: null })
    fenced.manager.fence()
    for (const { clock } of [leaving, fenced]) await advance(clock, 10)
    t.same([leaving.calls, fenced.calls], [['unpause', 'stop'], ['stop']])
  },
)

t.test("an early probe makes a task run, and the engine's first pass makes it healthy", async t => {
  const { manager, event, Health } = await paused(t, TaskState.STARTING, true)
  const after = async (Status: string, health: string): Promise<unknown> => {
    Health.Status = health
    await event(Status)
    return [observedState(manager.task), manager.task.status?.container?.health]
  }
  t.same(await after('running', 'starting'), [TaskState.RUNNING, 'starting'])
  t.same(await after('paused', 'unhealthy'), [TaskState.RUNNING, 'starting'])
  Health.Log = [{ Start: at(30), ExitCode: 0 }]
  t.same(await after('running', 'healthy'), [TaskState.RUNNING, 'healthy'])
  t.same(await after('paused', 'unhealthy'), [TaskState.RUNNING, 'healthy'])
})
