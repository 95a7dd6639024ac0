// Goal: no container writes to a volume while a backup reads the final changes, and every container
// resumes afterwards, even after a failure, a cancellation or an agent restart.
// Method: in virtual time, use an in-memory engine that tracks each container's state and volumes.
import t from 'tap'
import type { EngineVolumes } from '../../../agent/volumes/engine-volumes.ts'
import { type QuiesceOptions, whileQuiesced } from '../../../agent/volumes/quiesce.ts'
import { resumeAll, type SuspensionDeps } from '../../../agent/volumes/suspension.ts'
import { BackupPhase } from '../../../proto/index.ts'
import { SimClock, sleep } from '../../../runtime/clock.ts'
import { MemoryFs } from '../../../runtime/fs.ts'
import { advance } from '../builders.ts'

const never = (): Promise<never> => new Promise(() => undefined)

/**
 * Creates a fake engine in which containers `a` and `b` mount the volume `db`, and `b` also mounts
 * `files`.
 */
function engine() {
  const clock = new SimClock()
  const states: Record<string, string> = { a: 'running', b: 'running' }
  const faults = { stuck: '', mounted: [] as string[] }
  const volumes = {
    running: async name =>
      Object.entries(states)
        .filter(([id, state]) => state !== 'exited' && (name === 'db' || id === 'b'))
        .map(([id, state]) => ({ id, name: id, service: '', state, isWriter: id !== 'reader' })),
    watchMounts: async () => () => faults.mounted.shift(),
    pause: async id => void (states[id] = 'paused'),
    stop: async id => void (states[id] = 'exited'),
    start: async id => void (states[id] = 'running'),
    async resume(id) {
      if (id === faults.stuck) throw Object.assign(new Error('cannot thaw'), { statusCode: 500 })
      if (states[id] === 'paused') states[id] = 'running'
    },
  } satisfies Partial<EngineVolumes> as unknown as EngineVolumes
  const deps: SuspensionDeps = {
    clock,
    fs: new MemoryFs(),
    volumes,
    stateDir: '/s',
    claimed: new Set(),
  }
  const order = new AbortController()
  const plan = { pause: ['db'], stop: [], limitMs: 60_000, signal: order.signal, onPhase: () => {} }
  const still = <T>(read: () => Promise<T>, more: Partial<QuiesceOptions> = {}) =>
    whileQuiesced(deps, { ...plan, ...more }, read)
  return { clock, deps, states, faults, order, still, all: () => Object.values(states).join() }
}

t.test('each volume in a set suspends its containers using its own mode', async t => {
  const { still, all, clock } = engine()
  const phases: BackupPhase[] = []
  const read = async (): Promise<string> => {
    clock.advance(250)
    return all()
  }
  const outcome = await still(read, { stop: ['files'], onPhase: phase => phases.push(phase) })
  t.same(outcome, { result: 'paused,exited', pausedMs: 250 })
  t.same(phases, [BackupPhase.BACKUP_STILL, BackupPhase.BACKUP_READ])
  t.equal(all(), 'running,running')
})

t.test('containers resume after a read fails, is cancelled or times out', async t => {
  const { still, all, clock, order } = engine()
  const failing = still(() => Promise.reject(new Error('no space')), { stop: ['files'] })
  await t.rejects(failing, { message: 'no space' })
  t.equal(all(), 'running,running')
  await Promise.all([t.rejects(still(never), { code: 'DeadlineExceeded' }), advance(clock, 61_000)])
  t.equal(all(), 'running,running')
  await t.rejects(
    still(() => (order.abort(), never())),
    { code: 'Cancelled' },
  )
  t.equal(all(), 'running,running')
})

t.test('a failed resume does not keep others paused, and is retried', async t => {
  const { still, all, faults, deps } = engine()
  faults.stuck = 'a'
  await t.rejects(
    still(async () => 0),
    { message: 'container a is still paused: cannot thaw' },
  )
  t.equal(all(), 'paused,running')
  await t.rejects(
    still(async () => 0),
    { message: /still paused/ },
    'the next backup also retries the resume',
  )
  await t.rejects(resumeAll(deps), { message: /still paused/ })
  faults.stuck = ''
  await resumeAll(deps)
  t.equal(all(), 'running,running')
  t.same(await deps.fs.list('/s/paused'), [])
})

t.test('only a restarted agent resumes the containers of an unfinished backup', async t => {
  const { still, all, deps } = engine()
  await new Promise(reading => void still(() => (reading(0), never()), { stop: ['files'] }))
  await resumeAll(deps)
  t.equal(all(), 'paused,exited')
  const absent = { ...deps.volumes, start: () => Promise.reject(new Error('connect ENOENT')) }
  await t.rejects(resumeAll({ ...deps, volumes: absent, claimed: new Set() }), /connect ENOENT/)
  await resumeAll({ ...deps, claimed: new Set() })
  t.equal(all(), 'running,running')
})

t.test('a restarted agent starts a container that was still stopping', async t => {
  const { still, all, deps, states, clock } = engine()
  // The engine completes a stop without its client, and ignores a start until then.
  const exit = sleep(clock, 10_000).then(() => void (states['b'] = 'exited'))
  await new Promise(stopping => {
    deps.volumes.stop = () => (stopping(0), never())
    void still(never, { stop: ['files'] })
  })
  const volumes = { ...deps.volumes, stop: () => exit }
  await Promise.all([resumeAll({ ...deps, volumes, claimed: new Set() }), advance(clock, 11_000)])
  t.equal(all(), 'running,running')
  t.same(await deps.fs.list('/s/stopped'), [])
})

t.test('a restarted agent does not stop a container that has been started again', async t => {
  const { still, deps, states } = engine()
  await new Promise(reading => void still(() => (reading(0), never()), { stop: ['files'] }))
  states['b'] = 'running'
  const stopped: string[] = []
  const volumes = { ...deps.volumes, stop: async (id: string) => void stopped.push(id) }
  await resumeAll({ ...deps, volumes, claimed: new Set() })
  t.same(stopped, [])
})

t.test('a container that a user has paused stays paused', async t => {
  const { still, all, states } = engine()
  states['a'] = 'paused'
  await still(async () => 0)
  t.equal(all(), 'paused,running')
})

t.test('a pause that the watchdog ended does not count, and a later one is left alone', async t => {
  const { deps, states, all, order } = engine()
  const watches: { ids: readonly string[]; record: string; lapsed: boolean; endedAt?: string }[] =
    []
  const watchPause: SuspensionDeps['watchPause'] = (ids, record) => {
    const watch: (typeof watches)[number] = { ids, record, lapsed: false }
    watches.push(watch)
    return {
      ready: Promise.resolve(),
      hasLapsed: () => watch.lapsed,
      end: () => void (watch.endedAt = all()),
    }
  }
  const plan = { pause: ['db'], stop: [], limitMs: 60_000, signal: order.signal, onPhase() {} }
  states['a'] = 'paused'
  const { result } = await whileQuiesced({ ...deps, watchPause }, plan, async () => {
    const [watch] = watches
    if (!watch || watch.lapsed) return 'second read'
    // The watchdog resumes `b`, and a user pauses it again before the daemon continues.
    watch.lapsed = true
    await deps.fs.remove(watch.record)
    return 'first read'
  })
  t.equal(result, 'second read')
  t.same(watches, [{ ids: ['b'], record: '/s/paused/db', lapsed: true, endedAt: 'paused,paused' }])
  t.equal(all(), 'paused,paused')
})

t.test('containers resume if the watchdog acted before they were paused', async t => {
  const { deps, all, order } = engine()
  const watchPause: SuspensionDeps['watchPause'] = (_, record) => {
    void deps.fs.remove(record)
    return { ready: Promise.resolve(), hasLapsed: () => true, end() {} }
  }
  const plan = { pause: ['db'], stop: [], limitMs: 60_000, signal: order.signal, onPhase() {} }
  await t.rejects(whileQuiesced({ ...deps, watchPause }, plan, never), /the daemon hung/)
  t.equal(all(), 'running,running')
})

t.test('repeats the read if a container could have written during it', async t => {
  type Engine = ReturnType<typeof engine>
  const cases: Record<string, [reads: number, disturb: (engine: Engine) => unknown]> = {
    started: [2, ({ states }) => (states['c'] = 'running')],
    resumed: [2, ({ states }) => (states['a'] = 'running')],
    stopped: [2, ({ states }) => (states['a'] = 'exited')],
    'started and exited': [2, ({ faults }) => faults.mounted.push('c mounted db')],
    'started read-only': [1, ({ states }) => (states['reader'] = 'running')],
  }
  for (const [name, [expected, disturb]] of Object.entries(cases)) {
    const world = engine()
    let reads = 0
    const { result } = await world.still(async () => {
      if (reads === 0) disturb(world)
      return ++reads
    })
    t.equal(result, expected, name)
  }
  const { still, states, all } = engine()
  await t.rejects(
    still(async () => (states['a'] = 'running')),
    {
      code: 'FailedPrecondition',
      message: /after 3 attempts: container a was running/,
    },
  )
  t.equal(all(), 'running,running')
})

t.test('backups that share a container run one at a time', async t => {
  const { still, states, clock } = engine()
  const seen: unknown[] = []
  const read = (ms: number) => async () => sleep(clock, ms).then(() => seen.push(states['b']))
  const both = Promise.all([still(read(100)), still(read(300), { pause: ['files'] })])
  await advance(clock, 1_000)
  await both
  t.same(seen, ['paused', 'paused'])
})
