// Goal: a command cannot write to a database that a task uses, and can write everything else.
// Method: real directories as volumes, with the configuration of the official images.
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { DatabaseGuard } from '../../../agent/executor/docker/database-guard.ts'
import { ABSENT, type HeldLocations } from '../../../agent/executor/types.ts'
import { blockingCommand, writersOf } from '../../../agent/task/database-users.ts'
import { make } from '../../../proto/codec.ts'
import { MountType, TaskState, v1 } from '../../../proto/index.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'
import { COMMAND_LABEL, FORCE_LABEL } from '../../../services/task/commands.ts'
import { aTask } from '../builders.ts'

type Files = { [name: string]: string | Files }

const { BIND, VOLUME } = MountType
const PG = { 'postmaster.opts': '', PG_VERSION: '17' }
const POSTGRES = { Cmd: ['postgres'], Env: ['PGDATA=/data/18/docker'] }
const REDIS = { Cmd: ['redis-server'], WorkingDir: '/data' }

const SERVER = aTask({ serviceId: 'db', status: { container: { containerId: 'c1', pid: 1 } } })

/** Mounts each top-level directory of `files` under its name. */
async function guarded(
  t: Test,
  files: Files,
  Config = {},
  type: MountType = VOLUME,
  { usedLocation = '', volumeSubpath = '', labels = {} } = {},
) {
  const root = t.testdir(files)
  const mounts = Object.keys(files).map(source => ({
    type,
    source,
    volumeSubpath,
    target: `/${source}`,
  }))
  const spec = make(v1.ContainerSpec, { args: ['./script'], mounts, labels })
  const deps = {
    adapter: {
      inspectImage: async () => ({ Config }),
      inspectVolume: async (path: string) => ({ path, driver: 'local', options: {}, labels: {} }),
    },
    hostPaths: { locate: async (path: string) => join(root, path) },
    pinDirectory: systemPinDirectory,
    writersOf: (location: string) => ((usedLocation || location) === location ? [SERVER] : []),
  }
  const [guard, restarted] = [new DatabaseGuard(deps), new DatabaseGuard(deps)]
  await guard.decide(spec, 'image')
  restarted.observed(guard.apply(spec).labels)
  const readOnly = restarted.apply(spec).mounts.filter(mount => mount.readOnly)
  return {
    held: restarted.held,
    readOnly: readOnly.map(({ target }) => target),
  }
}

const CASES: readonly [string, string[], Files, object?, MountType?][] = [
  ['PostgreSQL in an unknown image', ['/data'], { data: PG }],
  ['PostgreSQL before initdb', ['/data'], { data: {}, backups: { PG_VERSION: '' } }, POSTGRES],
  ['a database beside uploads', ['/data/db/17'], { data: { db: { 17: PG }, uploads: {} } }],
  ['Redis before it saves', ['/data'], { data: {}, backups: { 'monday.rdb': '' } }, REDIS],
  [
    'Redis outside its configured directory',
    ['/data', '/other'],
    { data: {}, other: { 'dump.rdb': '' } },
    REDIS,
  ],
  ['a file that a task appends to', [], { data: { 'events.jsonl': '{}' } }],
  ['MySQL, which locks its files', [], { data: { ibdata1: '' } }],
  ['Redis in an unknown image', ['/data'], { data: { 'dump.rdb': '' } }],
  ['uploads and SQLite', [], { data: { 'dump.rdb': '', 'a.png': '', 'app.sqlite3': '' } }],
  ['a host directory for PostgreSQL', ['/data'], { data: { pgdata: PG } }, {}, BIND],
  ['a project directory', [], { app: { Gemfile: '', tmp: { db: PG } } }, {}, BIND],
  ['a mounted file', [], { config: '' }, {}, BIND],
]
for (const [name, readOnly, ...setup] of CASES)
  t.test(name, async t => t.same(await guarded(t, ...setup), { readOnly, held: [] }))

t.test('a forced command can write to a database, and still holds an unused one', async t => {
  const labels = { [FORCE_LABEL]: 'true' }
  t.same(
    await guarded(t, { data: PG, idle: { ...PG } }, {}, VOLUME, { labels, usedLocation: 'data' }),
    {
      readOnly: [],
      held: ['idle'],
    },
  )
})

t.test('a command holds a database that no task uses', async t => {
  const result = await guarded(t, { data: PG, uploads: {} }, {}, VOLUME, { usedLocation: 'other' })
  t.same(result, { readOnly: [], held: ['data'] })
})

t.test('a database is protected if its task mounts only a part of the volume', async t => {
  const files = { data: { db: { 17: PG }, uploads: {} } }
  t.same(await guarded(t, files, {}, VOLUME, { usedLocation: 'data/db' }), {
    readOnly: ['/data/db/17'],
    held: [],
  })
  const { held } = await guarded(t, files, {}, VOLUME, { usedLocation: 'data/uploads' })
  t.same(held, ['data', 'data/db', 'data/db/17'])
})

t.test('a database is protected if the command mounts only a part of the volume', async t => {
  const mounts = { usedLocation: 'data', volumeSubpath: 'db' }
  t.same(await guarded(t, { data: { db: PG } }, {}, VOLUME, mounts), {
    readOnly: ['/data'],
    held: [],
  })
})

t.test('tasks and commands take turns', async t => {
  const node = make(v1.Node, {})
  const mounts = [{ type: VOLUME, source: 'data', target: '/data' }]
  const entry = (state: TaskState, held?: HeldLocations) => {
    const container = { image: 'db', mounts, ...(held && { labels: { [COMMAND_LABEL]: 'true' } }) }
    const task = aTask({ status: { state }, spec: { container } })
    return { task, seen: ABSENT, heldLocations: held ?? [] }
  }
  const crashed = entry(TaskState.FAILED)
  const blockedBy = (state: TaskState, held: HeldLocations): string =>
    blockingCommand(crashed.task, node, [entry(state, held)])
  t.same(writersOf('data', node, [crashed, entry(TaskState.RUNNING, [])]), [crashed.task])
  t.match(blockedBy(TaskState.READY, ['data']), /can write to data/)
  t.match(blockedBy(TaskState.RUNNING, 'all'), /can write to data/)
  t.equal(blockedBy(TaskState.RUNNING, []), '')
  t.equal(blockedBy(TaskState.COMPLETE, ['data']), '')
})
