// Goal: one resolver reports the data of every kind of task, and each selection filters it.
// Method: resolve tasks that are built from literal mounts and create requests.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { type MountInit, MountType, type Task, v1, VolumeLocality } from '../../../proto/index.ts'
import {
  claimedPaths,
  dataVolumeNames,
  mayWriteTo,
  mountedVolumes,
  pathsOfTask,
  preferredPaths,
  writtenSources,
} from '../../../services/data/selections.ts'
import { claimsOf } from '../../../services/data/task-claims.ts'
import { declaresAnonymousVolume } from '../../../services/docker/containers/run-mounts.ts'
import { HOST_CONFIG } from '../../../services/permissions/docker-container.ts'
import { hostAccessOf } from '../../../services/permissions/docker-field.ts'
import { writtenVolumes } from '../../../services/task/shutdown.ts'

const NODE = make(v1.Node, { id: 'n1', description: { hostname: 'rack-h1' } })
const PREFERRED = { volumeLocality: VolumeLocality.PREFERRED }

function volume(source: string, more: MountInit = {}): MountInit {
  return { type: MountType.VOLUME, source, target: '/data', ...more }
}

function bind(source: string, more: MountInit = {}): MountInit {
  return { type: MountType.BIND, source, target: '/files', ...more }
}

function aTask(mounts: readonly MountInit[], slot = 1, env: readonly string[] = []): Task {
  return make(v1.Task, { id: 't1', serviceName: 'db', slot, spec: { container: { mounts, env } } })
}

const summaryOf = (task: Task) =>
  claimsOf(task).map(({ kind, name, path, writes }) => [kind, name, path, writes])

t.test('a task claims volumes, directories, paths and anonymous volumes', async t => {
  const task = aTask([
    volume('', { target: '/cache/', ...PREFERRED }),
    volume('db', { readOnly: true }),
    bind('/shop/uploads/a', { bindVolume: 'uploads/a' }),
    bind('/srv//logs/'),
    { type: MountType.TMPFS, target: '/run' },
  ])
  const storage = make(v1.TaskStorage, { inheritedVolumes: { '/cache': 'a1', '/image': 'a2' } })
  const heir = { ...task, storage }
  t.strictSame(summaryOf(heir), [
    ['named', 'db', '', false],
    ['directory', 'uploads', '/shop/uploads/a', true],
    ['path', '', '/srv/logs', true],
    ['anonymous', 'a1', '', true],
    ['anonymous', 'a2', '', true],
  ])
  t.match(claimsOf(heir).slice(3), [{ isRequired: false }, { isRequired: true }])
  t.strictSame(dataVolumeNames(task), ['db', 'uploads'])
  t.strictSame(dataVolumeNames(heir), ['db', 'uploads', 'a1', 'a2'])
  t.strictSame(dataVolumeNames({ ...heir, awaitsMove: 'm1' }), [])
  t.strictSame([mayWriteTo(task, 'db'), mayWriteTo(task, 'uploads')], [false, true])
})

t.test("a standalone container's claims come from its create request", async t => {
  const nfs = { DriverConfig: { Options: { type: 'nfs' } } }
  const HostConfig = {
    Binds: ['a1:/old:ro', '/srv/{{a}}:/literal'],
    Mounts: [{ Type: 'volume', Source: 'share', Target: '/share', VolumeOptions: nfs }],
  }
  const task = make(v1.Task, {
    containerWorkloadId: 'c1',
    engine: { config: Buffer.from(JSON.stringify({ HostConfig })) },
    status: { anonymousVolumes: { names: { '/old': 'a1', '/image': 'a2' } } },
  })
  t.strictSame(summaryOf(task), [
    ['named', 'a1', '', false],
    ['path', '', '/srv/{{a}}', true],
    ['named', 'share', '', true],
    ['anonymous', 'a2', '', true],
  ])
  t.strictSame(dataVolumeNames(task), ['a1', 'a2'])
})

t.test("the written sources are those on the task's node", async t => {
  const mounts = [
    volume('db-{{.Node.Hostname}}'),
    bind('/srv/{{.Task.Slot}}'),
    volume(''),
    volume('seed', { readOnly: true }),
    bind('/var/run/docker.sock'),
  ]
  t.strictSame(writtenSources(aTask(mounts), NODE), ['db-rack-h1', '/srv/1'])
})

t.test('a bind with only a target is an anonymous volume', async t => {
  const body = { Image: 'db', HostConfig: { Binds: ['/data'] } }
  const engine = { config: Buffer.from(JSON.stringify(body)) }
  const task = make(v1.Task, { containerWorkloadId: 'c1', engine })
  t.strictSame(summaryOf(task), [['anonymous', '', '', true]])
  t.strictSame(claimedPaths(task), [])
  t.ok(declaresAnonymousVolume(body))
  const accessOf = (bind: string) => hostAccessOf(HOST_CONFIG, { Binds: [bind] })
  t.strictSame(['/data', '/data:/data'].map(accessOf), [[], ['host path /data']])
})

for (const [source, ofSlot, ofGlobal] of [
  ['db-{{.Task.Slot}}', ['db-1'], ['db-n1']],
  ['db-{{.Node.Hostname}}', [], ['db-rack-h1']],
  ['db-{{slice .Node.Hostname 5}}', [], ['db-h1']],
  ['db-{{.Node.ID}}-{{.Task.Name}}', [], []],
  ['db-{{.Task.ID}}', [], []],
  ['db-{{.Missing}}', [], []],
  ['flows.NodeRed', ['flows.NodeRed'], ['flows.NodeRed']],
] as const)
  t.test(`the fixed data of ${source}`, async t => {
    const mounts = [volume(source), bind(`/srv/${source}`)]
    for (const [slot, expected] of [
      [1, ofSlot],
      [0, ofGlobal],
    ] as const) {
      const task = { ...aTask(mounts, slot), nodeId: NODE.id }
      t.strictSame(dataVolumeNames(task, NODE), expected)
      t.strictSame(
        pathsOfTask(task, NODE).map(({ path }) => path),
        expected.map(name => `/srv/${name}`),
      )
    }
  })

t.test('a template that fails without a node hides no volume', async t => {
  const rack = '{{slice .Node.Hostname 0 4}}'
  t.strictSame(dataVolumeNames(aTask([volume('db')], 1, [`RACK=${rack}`])), ['db'])
  const labeled = volume('db-{{.Task.Slot}}', { volumeLabels: { rack } })
  t.strictSame(dataVolumeNames(aTask([labeled])), ['db-1'])
})

t.test('only written paths are claimed or preferred', async t => {
  const task = aTask([
    bind('/srv/own'),
    bind('/srv/read', { readOnly: true }),
    bind('/srv/cache', PREFERRED),
    bind('/srv/mirror', { readOnly: true, ...PREFERRED }),
    bind('/dev/sda', PREFERRED),
  ])
  t.strictSame(
    claimedPaths(task).map(({ path }) => path),
    ['/srv/own'],
  )
  t.strictSame(preferredPaths(task), ['/srv/cache'])
})

t.test('a mounted image is not written data', async t => {
  const image = { type: MountType.IMAGE, source: 'assets:1', target: '/assets' }
  t.strictSame(writtenVolumes(aTask([image, volume('db')])), ['db'])
})

t.test('tasks with one spec share their claims', async t => {
  const task = aTask([volume('db')])
  t.equal(mountedVolumes({ ...task, id: 't2', slot: 2 }), mountedVolumes(task))
})
