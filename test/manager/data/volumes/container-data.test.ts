// Goal: a move does not take anonymous volumes or its own files away from a standalone container.
// Method: run the leader's loops in virtual time, with a container that has reported such a volume.
import t, { type Test } from 'tap'
import { ABSENT } from '../../../../agent/executor/types.ts'
import { volumeReport } from '../../../../agent/task/volume-report.ts'
import { createContainer } from '../../../../manager/api/container/container.ts'
import { moveVolume } from '../../../../manager/api/volume/move.ts'
import { abortOperation } from '../../../../manager/data/operation/volume-record.ts'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'
import { aTaskSpec, aWorld, SECOND } from '../../world.ts'
import { DataWorld } from './data-world.ts'
import { serveEngine } from './fake-engine.ts'

async function aBox(t: Test, more: object = {}) {
  const w = await aWorld(t, ['n1', 'n2'])
  const disks = new DataWorld(w)
  const deps = { ...w.deps, nodeId: () => 'n1' }
  const body = { Image: 'db:1', HostConfig: { Binds: ['db-data:/data'] } }
  const engineConfig = new TextEncoder().encode(JSON.stringify(body))
  const spec = make(v1.StandaloneContainerSpec, {
    annotations: { name: 'box' },
    task: aTaskSpec({}),
    engineConfig,
    ...more,
  })
  const { container } = await createContainer(deps, { spec })
  await w.run(2 * SECOND)
  const home = await w.store.update(tx => {
    const task = tx.resolve('task', container.taskId)
    const anonymousVolumes = volumeReport(task, {
      ...ABSENT,
      anonymousVolumes: { '/files': 'abc' },
    })
    const running = { ...task.status?.container, containerId: 'c1', state: 'running' }
    const status = make(v1.TaskStatus, { ...task.status, container: running })
    tx.update('task', { ...task, status: { ...status, anonymousVolumes } })
    return task.nodeId
  })
  serveEngine(w, home, () => ({ json: null }))
  const move = async (force = false) => {
    await moveVolume(deps, make(v1.MoveVolumeRequest, { id: 'db-data', force }))
    await w.run(10 * SECOND)
    return w.store.view(tx => tx.resolve('volume', 'db-data').lastMove?.error)
  }
  return { w, disks, container, home, move }
}

t.test('a container moves only while its anonymous volumes are empty', async t => {
  const { w, disks, container, home, move } = await aBox(t)
  disks.data.set(`abc on ${home}`, 1)
  t.match(await move(), 'container box at /files has files')
  t.equal(
    w.store.view(tx => tx.get('container', container.id)?.taskId),
    container.taskId,
  )
  disks.data.delete(`abc on ${home}`)
  t.equal(await move(), '')
})

t.test('a forced move recreates a container, and has its node keep the old one', async t => {
  const { w, disks, container, home, move } = await aBox(t)
  let isKept = false
  w.store.watch(({ changes }) => {
    for (const { kind, after } of changes)
      if (
        kind === 'task' &&
        after?.id === container.taskId &&
        after.desiredState === TaskState.REMOVE
      )
        isKept = after.storage?.keepsVolumes === true
  })
  disks.data.set(`abc on ${home}`, 1)
  t.match(await move(), 'skein volume move --force')
  t.equal(await move(true), '')
  t.ok(isKept)
  t.not(
    w.store.view(tx => tx.resolve('task', tx.resolve('container', 'box').taskId).nodeId),
    home,
  )
})

const INLINE = { '/app.py': 'NOWZ' }
const MANY = Object.fromEntries(Array.from({ length: 201 }, (_, i) => [`/tmp/${i}`, 'NOW.1Z']))
const OWN = { '/run': 'NOWZ', '/run/pid': 'NOW.1Z', '/data': 'NOWZ', '/jq': '2001-01-01T00:00:00Z' }

for (const [name, files, archives, error] of [
  ['from 0.4 with an inline config stays', INLINE, undefined, /lose .app.py.*--force-recreate/],
  ['from 0.4 with too many files to check stays', MANY, undefined, /may lose files/],
  ['from 0.4 with only its own files moves', OWN, undefined, /^$/],
  ['with recorded uploads moves', INLINE, [], /^$/],
  ['with an upload that was too large stays', {}, [{ path: '/srv' }], /copied to .srv/],
] as const)
  t.test(`a Compose container ${name}`, async t => {
    const annotations = { name: 'box', labels: { 'com.docker.compose.project': 'db' } }
    const { w, home, move } = await aBox(t, {
      annotations,
      ...(archives && { uploads: { archives } }),
    })
    const now = new Date(w.clock.now()).toISOString().slice(0, 19)
    const times = new Map<string, string>(Object.entries(files))
    serveEngine(w, home, path => {
      if (path.endsWith('/changes')) return { json: [...times.keys()].map(Path => ({ Path })) }
      const mtime = times.get(path.split('=')[1] ?? '')?.replace('NOW', now)
      return { headers: { 'x-docker-container-path-stat': btoa(JSON.stringify({ mtime })) } }
    })
    t.match(await move(), error)
  })

const FILE = { size: 9, mode: 0o644, mtime: '2026-01-01T00:00:00.5Z' }

for (const [Path, Kind, stat, stays] of [
  ['/app/db.sqlite', 1, FILE, true],
  ['/app/state.json', 0, FILE, true],
  ['/etc/app/key', 1, FILE, true],
  ['/etc/nginx/conf.d/default.conf', 0, FILE, false],
  ['/var/cache/nginx/x', 1, FILE, false],
  ['/app/uploads', 1, { ...FILE, mode: 2 ** 31 + 0o755 }, false],
  ['/app/lock', 1, { ...FILE, size: 0 }, false],
  ['/usr/sbin/docker-init', 1, FILE, false],
] as const)
  t.test(`a container that wrote ${Path} ${stays ? 'stays' : 'moves'}`, async t => {
    const { w, home, move } = await aBox(t)
    const headers = { 'x-docker-container-path-stat': btoa(JSON.stringify(stat)) }
    serveEngine(w, home, () => ({ json: [{ Path, Kind }], headers }))
    t.match(await move(), stays ? `would lose ${Path}` : /^$/)
  })

/** The engine reports the container's exit, and `file` appears in its layer at that moment. */
async function aStoppingBox(t: Test, file: string, more: object = {}) {
  const box = await aBox(t, more)
  const { w, home, container } = box
  const actions: string[] = []
  const hooks = { onStop: (): void => undefined }
  const task = () => w.store.view(tx => tx.resolve('task', tx.resolve('container', 'box').taskId))
  const headers = { 'x-docker-container-path-stat': btoa(JSON.stringify(FILE)) }
  serveEngine(w, home, path => {
    const [action] = /(?:stop|restart)$/.exec(path) ?? []
    if (action) actions.push(action)
    if (action === 'stop') {
      void w.store.update(tx => {
        const old = tx.resolve('task', container.taskId)
        const exited = { containerId: 'c1', state: 'exited' }
        tx.update('task', {
          ...old,
          status: make(v1.TaskStatus, { ...old.status, container: exited }),
        })
      })
      hooks.onStop()
    }
    return { json: actions.length > 0 ? [{ Path: file, Kind: 1 }] : [], headers }
  })
  return { ...box, actions, hooks, task }
}

t.test('a file that is written at shutdown undoes the move', async t => {
  const { move, actions, task, container } = await aStoppingBox(t, '/app/state')
  t.match(await move(), 'would lose /app/state')
  t.has(task(), { id: container.taskId, desiredState: TaskState.RUNNING })
  t.same(actions, ['stop', 'restart'])
})

t.test('a first write to an anonymous volume at shutdown undoes the move', async t => {
  const { move, hooks, disks, home } = await aStoppingBox(t, '/tmp/x')
  hooks.onStop = () => void disks.data.set(`abc on ${home}`, 1)
  t.match(await move(), 'at /files has files')
})

t.test('a container that was stopped for the check starts on its new node', async t => {
  const { move, actions, task, home } = await aStoppingBox(t, '/tmp/x')
  t.equal(await move(), '')
  t.not(task().nodeId, home)
  t.same([task().engine?.start, actions], [true, ['stop']])
})

t.test('a move that is cancelled during the stop starts the original again', async t => {
  const { w, move, hooks, actions, task, container } = await aStoppingBox(t, '/tmp/x')
  hooks.onStop = () =>
    void w.store.update(tx => abortOperation(tx, tx.resolve('volume', 'db-data'), 0))
  t.equal(await move(), 'cancelled')
  t.same([task().id, actions], [container.taskId, ['stop', 'restart']])
})

t.test('a container with --rm is not stopped for the check, which would remove it', async t => {
  const body = { Image: 'db:1', HostConfig: { Binds: ['db-data:/data'], AutoRemove: true } }
  const engineConfig = new TextEncoder().encode(JSON.stringify(body))
  const { move, actions } = await aStoppingBox(t, '/app/state', { engineConfig })
  t.same([await move(), actions], ['', []])
})

for (const lost of ['leader', 'node'])
  for (const file of ['/app/state', '/tmp/x'])
    t.test(`the ${lost} is lost while a stopping container writes ${file}`, async t => {
      const { w, move, hooks, actions, task, container, home } = await aStoppingBox(t, file)
      hooks.onStop = () => void (lost === 'leader' ? w.stop() : w.agent(home).cut())
      await move()
      await w.run(60 * SECOND)
      t.same([task().id, actions], [container.taskId, ['stop']], 'it is not replaced unchecked')

      hooks.onStop = () => undefined
      if (lost === 'leader') for (const loop of w.parts.loops) loop.start()
      for (const agent of w.agents.values())
        if (lost === 'leader' || agent === w.agent(home)) agent.connect()
      await w.run(60 * SECOND)
      const hasMoved = task().nodeId !== home
      t.ok(hasMoved ? task().engine?.start : actions.at(-1) === 'restart', 'it runs again')
      if (file === '/app/state') t.equal(task().id, container.taskId, 'with its file')
    })
