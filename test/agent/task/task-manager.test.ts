// Goal: a task inspects its container only when something may have changed.
// Method: run a task manager with a controller that counts inspections, in virtual time.
import t from 'tap'
import { ABSENT, type Controller, type Observation } from '../../../agent/executor/types.ts'
import { TaskManager } from '../../../agent/task/task-manager.ts'
import { make } from '../../../proto/codec.ts'
import { Monitoring, type Task, TaskState, v1 } from '../../../proto/index.ts'
import { type Clock, SimClock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { MemoryLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { observedState } from '../../../services/task/task.ts'
import { aTask, advance } from '../builders.ts'

function counted() {
  let phase: Observation['phase'] = 'absent'
  const on = { looks: 0, phase: (to: Observation['phase']) => (phase = to) }
  const controller: Controller = {
    observe: async () => {
      on.looks += 1
      return { ...ABSENT, phase }
    },
    missing: () => [],
    prepare: async () => void (phase = 'created'),
    start: async () => void (phase = 'running'),
    stop: async () => void (phase = 'exited'),
    release: async () => {},
    remove: async () => void (phase = 'absent'),
  }
  return { on, controller }
}

t.test('an event older than the latest inspection does not trigger another inspection', async t => {
  const clock = new SimClock(1_000_000)
  const { on, controller } = counted()
  const manager = new TaskManager(aTask(), {
    clock,
    random: seededRandom(1),
    log: new MemoryLog(),
    controller,
    onStatus: () => {},
    onPhase: () => {},
  })
  manager.poke()
  await advance(clock, 100)
  t.equal(observedState(manager.task), TaskState.RUNNING)
  t.equal(on.looks, 3, 'inspects before creation, after creation and after the start')
  const state = async (atMs?: number): Promise<TaskState> => {
    manager.poke(atMs)
    await advance(clock, 10)
    return observedState(manager.task)
  }
  await state(1_000_000 - 0.5)
  t.equal(on.looks, 3, 'the task’s own start event triggers no inspection')
  await state(clock.now())
  t.equal(
    on.looks,
    4,
    'an event in the same millisecond triggers an inspection, because it may be newer',
  )
  on.phase('exited')
  t.equal(await state(), TaskState.COMPLETE, 'an event without a timestamp triggers an inspection')
  await manager.stop()
})

t.test('events caused by a task’s own actions do not trigger an inspection', async t => {
  const clock = new SimClock(1_000_000)
  const { on, controller } = counted()
  const quiet: (boolean | undefined)[] = []
  const manager: TaskManager = new TaskManager(aTask({ monitorMs: 1_000 }), {
    clock,
    random: seededRandom(1),
    log: new MemoryLog(),
    controller: {
      ...controller,
      observe: async isQuiet => {
        quiet.push(isQuiet)
        return controller.observe()
      },
      start: async () => {
        on.phase('running')
        manager.poke(clock.now() - 0.5)
      },
    },
    onStatus: () => {},
    onPhase: () => {},
  })
  manager.poke()
  await advance(clock, 900)
  t.equal(observedState(manager.task), TaskState.RUNNING)
  t.same(quiet, [false, false, false])
  manager.poke(1_000_000 - 0.5)
  await advance(clock, 200)
  t.equal(manager.task.status?.monitoring, Monitoring.PROVEN)
  t.same(quiet.splice(0), [false, false, false, true], 'nothing has changed since the start')
  manager.poke()
  await advance(clock, 100)
  t.same(quiet, [false])
  const removed = manager.remove()
  await advance(clock, 100)
  await removed
  quiet.length = 0
  manager.poke()
  await advance(clock, 100)
  t.same(quiet, [], 'the exit of a removed container is ignored')
})

t.test(
  'a running task receives the files of a newer spec once, even across an agent restart',
  async t => {
    const clock = new SimClock(1_000_000)
    const { on, controller } = counted()
    on.phase('running')
    const calls: string[] = []
    const run = (task: Task) => {
      const manager = new TaskManager(task, {
        clock,
        random: seededRandom(1),
        log: new MemoryLog(),
        controller: {
          ...controller,
          amend: ({ specVersion }) => void calls.push(`amend ${specVersion}`),
          refresh: async () => void calls.push('refresh'),
        },
        onStatus: () => {},
        onPhase: () => {},
      })
      manager.poke()
      return manager
    }
    const task = aTask({ specVersion: 1, status: { state: TaskState.RUNNING } })
    const later = { ...task, specVersion: 2, refreshedAtMs: clock.now() }
    const manager = run(task)
    await advance(clock, 10)
    t.ok(manager.desire(later))
    t.notOk(manager.desire(later), 'an unchanged assignment is not a change')
    await advance(clock, 10)
    t.same(calls, ['amend 2', 'refresh'])
    t.equal(manager.task.status?.filesVersion, 2)
    await manager.stop()
    const adopted = run(manager.task)
    const interrupted = run(later)
    await advance(clock, 10)
    t.same(
      calls.slice(2),
      ['refresh'],
      'files are refreshed only if the previous process did not finish',
    )
    await Promise.all([adopted.stop(), interrupted.stop()])
  },
)

t.test('a stopping task runs until all tables omit it, and then for the drain time', async t => {
  const clock = new SimClock(1_000_000)
  const { on, controller } = counted()
  on.phase('running')
  const run = (init: Parameters<typeof aTask>[0]) => {
    const manager = new TaskManager(aTask({ status: { state: TaskState.RUNNING }, ...init }), {
      clock,
      random: seededRandom(1),
      log: new MemoryLog(),
      controller,
      onStatus: () => {},
      onPhase: () => {},
    })
    manager.poke()
    return manager
  }
  const told = (withdrawnAtMs: number) => ({
    desiredState: TaskState.SHUTDOWN,
    leaving: { ...make(v1.Leaving, {}), sinceMs: 1, waitMs: 500, withdrawnAtMs },
  })
  const manager = run({})
  await advance(clock, 10)
  t.ok(manager.desire(told(0)))
  t.notOk(manager.desire(told(0)), 'an unchanged assignment is not a change')
  await advance(clock, 60_000, 1_000)
  t.equal(
    observedState(manager.task),
    TaskState.RUNNING,
    'the task runs until the managers release it',
  )
  t.ok(manager.desire(told(7)))
  await advance(clock, 490)
  t.equal(
    observedState(manager.task),
    TaskState.RUNNING,
    'the task runs while clients may still have its address',
  )
  await advance(clock, 20)
  t.equal(observedState(manager.task), TaskState.SHUTDOWN)
  await manager.stop()

  on.phase('running')
  const adopted = run(told(7))
  await advance(clock, 490)
  t.equal(observedState(adopted.task), TaskState.RUNNING, 'a restarted agent also waits')
  await advance(clock, 20)
  t.equal(observedState(adopted.task), TaskState.SHUTDOWN)
  await adopted.stop()

  on.phase('running')
  const unknown = run(told(0))
  const gone = unknown.remove()
  await advance(clock, 20)
  await gone
  t.pass('a task that is unknown to the managers is not kept')
})

t.test(
  'the agent confirms the monitoring period, even if a previous process started it',
  async t => {
    const clock = new SimClock(1_000_000)
    const { on, controller } = counted()
    const run = (init: Parameters<typeof aTask>[0]) => {
      const seen: Monitoring[] = []
      const manager = new TaskManager(aTask({ monitorMs: 5_000, ...init }), {
        clock,
        random: seededRandom(1),
        log: new MemoryLog(),
        controller,
        onStatus: ({ status }) => void seen.push(status?.monitoring ?? 0),
        onPhase: () => {},
      })
      manager.poke()
      return { manager, monitoring: () => seen.at(-1) }
    }
    const first = run({})
    await advance(clock, 4_900, 100)
    t.equal(first.monitoring(), Monitoring.MONITORED)
    await advance(clock, 200)
    t.equal(first.monitoring(), Monitoring.PROVEN)
    on.phase('exited')
    first.manager.poke()
    await advance(clock, 10)
    t.match(first.manager.task.status, { state: TaskState.COMPLETE, monitoring: Monitoring.PROVEN })
    await first.manager.stop()

    on.phase('running')
    const status = { state: TaskState.RUNNING, monitoring: Monitoring.MONITORED }
    const adopted = run({ status })
    await advance(clock, 4_900, 100)
    on.phase('exited')
    await advance(clock, 200)
    t.match(adopted.manager.task.status, {
      state: TaskState.COMPLETE,
      monitoring: Monitoring.MONITORED,
    })
    await adopted.manager.stop()
  },
)

t.test('an observation that begins just before the end of the period is repeated', async t => {
  const clock = new SimClock(1_000_000)
  const { on, controller } = counted()
  on.phase('running')
  const observe = async () => {
    const seen = await controller.observe()
    await new Promise<void>(resolve => void clock.after(10, resolve))
    return seen
  }
  const status = { state: TaskState.RUNNING }
  const manager = new TaskManager(aTask({ monitorMs: 1_000, status }), {
    clock,
    random: seededRandom(1),
    log: new MemoryLog(),
    controller: { ...controller, observe },
    onStatus: () => {},
    onPhase: () => {},
  })
  manager.poke()
  await advance(clock, 1_005, 5)
  manager.poke()
  await advance(clock, 100, 5)
  t.equal(manager.task.status?.monitoring, Monitoring.PROVEN)
  await manager.stop()
})

t.test('clears a running task’s error once the cause is resolved', async t => {
  const clock = new SimClock(1_000_000)
  const { on, controller } = counted()
  on.phase('running')
  const status = { state: TaskState.RUNNING, error: 'waits for key from the managers' }
  let refusal = ''
  const told: string[] = []
  const manager = new TaskManager(aTask({ status }), {
    clock,
    random: seededRandom(1),
    log: new MemoryLog(),
    controller: {
      ...controller,
      // The managers are locked, so they have not resent the secrets since the agent restarted.
      missing: () => ['key'],
      stop: async () => {
        if (refusal !== '') throw new Error(refusal)
        on.phase('exited')
      },
    },
    onStatus: task => void told.push(task.status?.error ?? ''),
    onPhase: () => {},
  })
  manager.poke()
  await advance(clock, 5_000, 500)
  t.same(told, [''], 'reported once')
  t.equal(observedState(manager.task), TaskState.RUNNING)

  refusal = 'the engine refuses to stop it'
  manager.desire({ desiredState: TaskState.SHUTDOWN, leaving: null })
  await advance(clock, 5_000, 500)
  t.same(told, ['', refusal], 'a persistent error is also reported only once')
  refusal = ''
  await advance(clock, 2_000, 500)
  t.equal(observedState(manager.task), TaskState.SHUTDOWN)
  t.equal(told.at(-1), '')
  await manager.stop()
})
t.test(
  'a task stops after its drain period, even if the period ends between two clock readings',
  async t => {
    const clock = new SimClock(1_000_000)
    let readings = 0
    // Time passes while the agent is deciding what to do, and a real timer may fire slightly early.
    const real: Clock = {
      now: () => clock.now(),
      monotonic: () => clock.monotonic() + 0.1 * readings++,
      after: (delayMs, fn) => clock.after(Math.floor(delayMs), fn),
    }
    for (let waitMs = 50; waitMs < 52; waitMs += 0.05) {
      const { on, controller } = counted()
      on.phase('running')
      const manager = new TaskManager(aTask({ status: { state: TaskState.RUNNING } }), {
        clock: real,
        random: seededRandom(1),
        log: new MemoryLog(),
        controller,
        onStatus: () => {},
        onPhase: () => {},
      })
      const leaving = make(v1.Leaving, { sinceMs: 1, withdrawnAtMs: 1, waitMs })
      manager.desire({ desiredState: TaskState.SHUTDOWN, leaving })
      await advance(clock, 40)
      t.equal(observedState(manager.task), TaskState.RUNNING)
      await advance(clock, 60)
      t.equal(observedState(manager.task), TaskState.SHUTDOWN, `after ${waitMs} ms`)
      await manager.stop()
    }
  },
)

for (const { name, first, states, ends } of [
  { name: 'a job’s first run', first: { jobIteration: 0 }, states: [TaskState.COMPLETE] },
  { name: 'a job’s later run', first: { jobIteration: 3 }, states: [TaskState.COMPLETE] },
  { name: 'a retry in a job’s first run', states: [TaskState.READY, TaskState.COMPLETE] },
  { name: 'a service', states: [TaskState.RUNNING], ends: TaskState.SHUTDOWN },
])
  t.test(`${name}: the container exits with 0 just before the task is shut down`, async t => {
    const clock = new SimClock(1_000_000)
    const { on, controller } = counted()
    const manager = new TaskManager(aTask({ ...first, desiredState: states[0] as TaskState }), {
      clock,
      random: seededRandom(1),
      log: new MemoryLog(),
      controller,
      onStatus: () => {},
      onPhase: () => {},
    })
    t.teardown(() => manager.stop())
    for (const desiredState of states) {
      manager.desire({ desiredState, leaving: null })
      await advance(clock, 100)
    }
    t.equal(observedState(manager.task), TaskState.RUNNING)
    on.phase('exited')
    manager.desire({ desiredState: TaskState.SHUTDOWN, leaving: null })
    manager.poke()
    await advance(clock, 100)
    t.equal(observedState(manager.task), ends ?? TaskState.COMPLETE)
  })

for (const reason of ['rate-limited', 'content-unavailable'] as const)
  t.test(`a task waits instead of failing: ${reason}`, async t => {
    const clock = new SimClock(0)
    const { controller } = counted()
    const untilMs = 3_605_000
    let attempts = 0
    const manager = new TaskManager(aTask(), {
      clock,
      random: seededRandom(1),
      log: new MemoryLog(),
      controller: {
        ...controller,
        prepare: async signal => {
          attempts += 1
          const retryInMs = untilMs - clock.now()
          if (retryInMs <= 0) return controller.prepare(signal)
          throw new StatusError('Unavailable', 'limited', { reason, retryInMs })
        },
      },
      onStatus: () => {},
      onPhase: () => {},
    })
    manager.poke()
    for (let i = 0; i < 360; i++) await advance(clock, 10_000)
    const waiting = { state: TaskState.PREPARING, error: 'waiting: limited', reason }
    t.has(manager.task.status, waiting)
    t.ok(attempts > 10 && attempts <= 121, `${attempts} attempts`)
    await advance(clock, 10_000)
    t.has(manager.task.status, { state: TaskState.RUNNING, error: '', reason: '' })
    await manager.stop()
  })

t.test('a running task reports and keeps its anonymous volumes once it is told to', async t => {
  for (const keepsVolumes of [false, true]) {
    const clock = new SimClock(1_000_000)
    const { controller } = counted()
    const names = { '/data': 'v1' }
    const kept: unknown[] = []
    const manager = new TaskManager(aTask(), {
      clock,
      random: seededRandom(1),
      log: new MemoryLog(),
      controller: {
        ...controller,
        observe: async () => ({ ...(await controller.observe()), anonymousVolumes: names }),
        remove: keeps => {
          kept.push(keeps)
          return controller.remove()
        },
      },
      onStatus: () => {},
      onPhase: () => {},
    })
    manager.poke()
    await advance(clock, 100)
    manager.desire({ ...manager.task, storage: make(v1.TaskStorage, { keepsVolumes }) })
    await advance(clock, 100)
    t.same(manager.task.status?.anonymousVolumes, keepsVolumes ? { names } : null)
    await Promise.all([manager.remove(), advance(clock, 100)])
    t.strictSame(kept, [keepsVolumes])
  }
})
