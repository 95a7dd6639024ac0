// Goal: a container can write to its new directories, and existing data keeps its owner.
// Method: use real directories, which requires root, and an engine that serves account files.
import { chownSync, mkdirSync, statSync, writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import tar from 'tar-stream'
import { containerUser } from '../../../agent/executor/docker/container-user.ts'
import type { Engine, EngineApiRequest } from '../../../agent/executor/docker/engine.ts'
import { NewDirectories } from '../../../agent/executor/docker/new-directories.ts'
import { markPath } from '../../../agent/volumes/marks.ts'
import { make } from '../../../proto/codec.ts'
import { type MountInit, MountType, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { systemFs } from '../../../runtime/fs.ts'
import { systemHostPaths } from '../../../runtime/host-paths.ts'
import { silentLog } from '../../../runtime/log.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'
import { PATH_LABEL } from '../../../services/data/bound-volume.ts'

function userOf(User: string) {
  const stream = async ({ query }: EngineApiRequest) => {
    const pack = tar.pack()
    pack.entry(
      { name: 'f' },
      query?.['path'] === '/etc/passwd' ? 'app:x:70:71::/:\n' : 'www:x:33:\n',
    )
    pack.finalize()
    return pack
  }
  const engine = { call: async () => ({ Config: { User } }), stream } as unknown as Engine
  return containerUser(engine, new SimClock(), 'c1')
}

function rig(t: Test, offset = 0) {
  const root = t.testdir()
  const directories = new NewDirectories({
    fs: systemFs,
    hostPaths: systemHostPaths(root),
    pinDirectory: systemPinDirectory,
    log: silentLog,
    idOffset: async () => ({ uid: offset, gid: offset }),
    inspectVolume: async name => ({
      driver: 'local',
      options: {},
      labels: { [PATH_LABEL]: './data' },
      path: `${root}/${name}/_data`,
    }),
    userOf,
  })
  /** Returns the directory's owner after a container of this user has mounted it. */
  const ownerAfter = async (user: string, source: string, more: MountInit = {}) => {
    const isPath = source.startsWith('/')
    const mount = make(v1.Mount, {
      type: isPath ? MountType.BIND : MountType.VOLUME,
      source,
      ...more,
    })
    await directories.grant(make(v1.Task, {}), user, [mount])
    return statSync(isPath ? root + source : `${root}/${source}/_data/${mount.volumeSubpath}`).uid
  }
  const seed = (path: string): void => {
    mkdirSync(`${root}/${path}`, { recursive: true, mode: 0o755 })
    chownSync(`${root}/${path}`, 501, 20)
  }
  return { root, directories, ownerAfter, seed }
}

t.test("resolves users and groups with the image's files", async t => {
  const users = await Promise.all(['app', '70', '9', 'app:www', '9:8', 'root', 'nope'].map(userOf))
  t.same(
    users.map(user => user && `${user.uid}:${user.gid}`),
    ['70:71', '70:71', '9:0', '70:33', '9:8', undefined, undefined],
  )
})

t.test('a created host directory goes to its first writer that is not root', async t => {
  const { root, directories, ownerAfter } = rig(t, 1_000)
  mkdirSync(`${root}/old`, 0o755)
  for (const path of ['/old', '/new', '/used']) await directories.create(path)
  writeFileSync(`${root}/used/file`, '')
  t.equal(await ownerAfter('app', '/old'), 0)
  t.equal(await ownerAfter('app', '/used'), 0)
  t.equal(await ownerAfter('', '/new'), 0)
  t.equal(await ownerAfter('app', '/new', { readOnly: true }), 0)
  t.equal(await ownerAfter('app', '/new'), 1_070)
  t.equal(await ownerAfter('9', '/new'), 1_070)
})

t.test("an empty directory from the client does not keep the client's owner", async t => {
  const { root, ownerAfter, seed } = rig(t)
  for (const path of ['a/_data', 'b/_data', 'c/_data', 'd/_data', 'd/_data/logs']) seed(path)
  t.equal(await ownerAfter('', 'a'), 501)
  for (const name of ['a', 'b']) writeFileSync(markPath(`${root}/${name}/_data`), 'mark')
  t.equal(await ownerAfter('app', 'a'), 70, 'an earlier root container makes no difference')
  t.equal(await ownerAfter('app', 'b'), 501, 'existing data may be empty')
  t.equal(await ownerAfter('501', 'c'), 501)
  t.equal(await ownerAfter('app', 'c'), 501, 'another container already owns it')
  t.equal(await ownerAfter('app', 'd'), 501)
  t.equal(await ownerAfter('app', 'd', { volumeSubpath: 'logs' }), 70)
})
