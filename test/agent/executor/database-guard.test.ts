// Goal: a command cannot write to a database that a task uses, and can write everything else.
// Method: real directories as volumes, with the configuration of the official images. A shell
// opens files as a server would.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { DatabaseGuard } from '../../../agent/executor/docker/database-guard.ts'
import { ABSENT, type HeldLocations } from '../../../agent/executor/types.ts'
import { blockingCommand, writersOf } from '../../../agent/task/database-users.ts'
import { make } from '../../../proto/codec.ts'
import { MountType, TaskState, v1 } from '../../../proto/index.ts'
import { type ListOpenFiles, openFilesOf } from '../../../runtime/open-files.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'
import { COMMAND_LABEL } from '../../../services/model/databases.ts'
import { aTask } from '../builders.ts'

type Files = { [name: string]: string | Files }

const { BIND, VOLUME } = MountType
const PG = { 'postmaster.opts': '', PG_VERSION: '17' }
const POSTGRES = { Cmd: ['postgres'], Env: ['PGDATA=/data/18/docker'] }
const REDIS = { Cmd: ['redis-server'], WorkingDir: '/data' }

const SERVER = aTask({ serviceId: 'db', status: { container: { containerId: 'c1', pid: 1 } } })
const LISTENING = '   0: 00000000:1F90 00000000:0000 0A '

/** Returns the files that a shell has open after a script, as if `root` were its root directory. */
async function openedBy(t: Test, script: string, root: string): Promise<ListOpenFiles> {
  if (script === '') return async () => []
  const shell = spawn('sh', ['-c', `${script}; echo; read _`], { cwd: join(root, 'data') })
  t.teardown(() => shell.kill())
  await once(shell.stdout, 'data')
  const files = await openFilesOf(shell.pid as number, path => path.startsWith(root))
  const inside = files.map(file => ({ ...file, path: file.path.slice(root.length) }))
  return async (_, isWanted) => inside.filter(({ path }) => isWanted(path))
}

/** Mounts each top-level directory of `files` under its name. */
async function guarded(
  t: Test,
  files: Files,
  Config = {},
  type: MountType = VOLUME,
  {
    usedLocation = '',
    volumeSubpath = '',
    script = '',
    sockets = '',
    taskSockets = '',
    network = '',
  } = {},
) {
  let isKilled = false
  const root = t.testdir(files)
  const mounts = Object.keys(files).map(source => ({
    type,
    source,
    volumeSubpath,
    target: `/${source}`,
  }))
  const spec = make(v1.ContainerSpec, { args: ['./script'], mounts })
  const deps = {
    adapter: {
      kill: async () => {
        isKilled = true
      },
      inspectImage: async () => ({ Config }),
      inspectVolume: async (path: string) => ({ path, driver: 'local', options: {}, labels: {} }),
    },
    hostPaths: { locate: async (path: string) => join(root, path) },
    pinDirectory: systemPinDirectory,
    writersOf: (location: string) => ((usedLocation || location) === location ? [SERVER] : []),
    openFiles: await openedBy(t, script, root),
    kernelFiles: {
      read: (path: string) => (path.startsWith('/proc/1/') ? taskSockets : sockets),
      link: (path: string) => network || path,
    },
    mounts: () => spec.mounts,
  }
  const task = aTask({ oneOffSource: { serviceId: 'db' }, spec: { container: spec } })
  const [guard, restarted] = [new DatabaseGuard(task, deps), new DatabaseGuard(task, deps)]
  await guard.decide(spec, 'image')
  restarted.observed(guard.apply(spec).labels)
  await restarted.watch('c2', 2)
  const readOnly = restarted.apply(spec).mounts.filter(mount => mount.readOnly)
  return {
    held: restarted.held,
    readOnly: readOnly.map(({ target }) => target),
    ...(isKilled ? { error: restarted.explain('killed') } : {}),
  }
}

const CASES: readonly [string, string[], Files, object?, MountType?][] = [
  ['PostgreSQL in an unknown image', ['/data'], { data: PG }],
  ['PostgreSQL before initdb', ['/data'], { data: {}, backups: { PG_VERSION: '' } }, POSTGRES],
  ['a database beside uploads', ['/data/db/17'], { data: { db: { 17: PG }, uploads: {} } }],
  ['Redis before it saves', ['/data'], { data: {}, backups: { 'dump.rdb': '' } }, REDIS],
  ['Redis in an unknown image', ['/data'], { data: { 'dump.rdb': '' } }],
  ['uploads and SQLite', [], { data: { 'dump.rdb': '', 'a.png': '', 'app.sqlite3': '' } }],
  ['a host directory for PostgreSQL', ['/data'], { data: { pgdata: PG } }, {}, BIND],
  ['a project directory', [], { app: { Gemfile: '', tmp: { db: PG } } }, {}, BIND],
  ['a mounted file', [], { config: '' }, {}, BIND],
]
for (const [name, readOnly, ...setup] of CASES)
  t.test(name, async t => t.same(await guarded(t, ...setup), { readOnly, held: [] }))

const STORE = {
  data: {
    store: { rows: '1', index: { keys: '1' } },
    uploads: { 'b.png': '1' },
    'app.db': 'SQLite format 3\0',
  },
}
const LINUX = { skip: process.platform !== 'linux' }
const SERVERS: readonly [string, string, string[], MountType?][] = [
  ['updates files', 'exec 3<>store/rows 4<>store/index/keys', ['/data/store']],
  ['appends to a file', 'exec 3>>events', ['/data']],
  ['writes a journal', 'exec 3>store/0001.log', ['/data/store']],
  ['uses a host directory', 'exec 3<>store/rows', ['/data'], BIND],
  ['holds a lock', 'exec 3<>store/rows 4<store; flock 4', []],
  ['uses SQLite', 'exec 3<>app.db 4<>new.db', []],
  [
    'logs and stores uploads',
    'exec 3>>app.log 4>uploads/a.png 5<>uploads/b.png 6>>20270101.log 2>>errors',
    [],
  ],
]
for (const [name, script, readOnly, type] of SERVERS)
  t.test(`an unknown server that ${name}`, LINUX, async t =>
    t.same(await guarded(t, STORE, {}, type, { script }), { readOnly, held: [] }),
  )

for (const [name, script, sockets, held] of [
  ['serves a database holds its volumes', 'exec 3<>store/rows', LISTENING, 'all'],
  ['serves files holds nothing', 'exec 3>>app.log', LISTENING, []],
  ['writes an export holds nothing', 'exec 3>>rows.csv', '', []],
] as const)
  t.test(`a command that ${name}`, LINUX, async t => {
    const result = await guarded(t, STORE, {}, VOLUME, { usedLocation: 'other', script, sockets })
    t.same(result, { readOnly: [], held })
  })

for (const [name, files, options, error] of [
  ['is killed if it can write to the same files', STORE, {}, /^killed: .*port 8080 .* \/data;/],
  ['may use another port', STORE, { sockets: LISTENING.replace('1F90', '1F91') }, /^$/],
  ['may run while the service is stopped', STORE, { usedLocation: 'other' }, /^$/],
  ['may run on read-only files', { data: PG }, {}, /^$/],
  ["is not inferred from the sockets of the host's network", STORE, { network: 'host' }, /^$/],
] as const)
  t.test(`a second server ${name}`, async t => {
    const sockets = { sockets: LISTENING, taskSockets: LISTENING, ...options }
    t.match((await guarded(t, files, {}, VOLUME, sockets)).error ?? '', error)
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
