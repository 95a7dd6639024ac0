// Goal: backups and moves copy a write that the file's timestamps do not reveal, and do not keep
// reading files that have not changed.
// Method: hold a write in the kernel, or write to a dirty mapped page, while restic or rsync reads.
import { readFileSync, statSync, utimesSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { type Commands, hostCommands } from '../../../agent/tools/commands.ts'
import { backupVolumes } from '../../../agent/volumes/backup.ts'
import { requireLocalVolume } from '../../../agent/volumes/engine-volumes.ts'
import type { VolumeLinks } from '../../../agent/volumes/links.ts'
import { ResticCache } from '../../../agent/volumes/restic/cache.ts'
import { FLUSHED_TAG } from '../../../agent/volumes/restic/snapshots.ts'
import { mayBeTorn, rereadMs } from '../../../agent/volumes/torn-read.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { diskDirectory, plainRestic, withEachRestic } from '../../support/restic.ts'
import { aDisk, sh } from './disks.ts'
import { holdWrite } from './held-write.ts'
import { movePass } from './move-pass.ts'
import { Fixture } from './restic/fixture.ts'
import { mappedWriter } from './restic/mapped.ts'
import { directoryNode, twoNodes } from './two-nodes.ts'

const { signal } = new AbortController()
const [OLD, NEW] = ['old', '\0\0\0']
/** The mount table escapes this name. */
const MOUNT = 'a 1'
const FILL = `yes ${OLD} | head -c 64K > slow`
const startOf = (directory: string): string => readFileSync(`${directory}/slow`, 'utf8').slice(0, 3)

/** Holds a write from just before the first flush until restic has read the file. */
function holdingWrite(directory: string): Commands {
  let held: AsyncDisposable | undefined
  return {
    async run(argv, ...rest) {
      if (argv.join().includes('date +%s.%N')) held ??= await holdWrite(`${directory}/slow`)
      await using _ = argv.includes('backup') ? held : undefined
      return await hostCommands.run(argv, ...rest)
    },
  }
}

/** Reads do not wait for writes on ext4. */
function onExt4(t: Test) {
  const node = directoryNode(aDisk(t, 'ext4', '64M'), 'n1', {} as VolumeLinks)
  const data = node.path('db')
  sh('/', `mkdir -p ${data}; cd ${data}; ${FILL}`)
  return { f: new Fixture(t), node, data }
}

await withEachRestic(t, t => {
  t.test('a paused backup has a write that lasted through its first pass', async t => {
    const { f, node, data } = onExt4(t)
    node.volumes.users.add('db')
    const order = make(v1.BackupOrder, { backup: { repository: f.repository, pause: true } })
    const set = { id: 's', members: [{ volume: 'db', order }] }
    await backupVolumes({ ...node, commands: holdingWrite(data) }, set, signal, () => undefined)
    t.equal(startOf(await f.restored()), NEW)
  })

  for (const hasInventory of [false, true])
    t.test(`the next backup has such a write (inventory: ${hasInventory})`, async t => {
      const { f, node, data } = onExt4(t)
      const cache = new ResticCache(node, `${f.root}/cache`)
      const restic = f.restic({ commands: holdingWrite(data) })
      const backUp = async (): Promise<string> => {
        const inventory = hasInventory
          ? await restic.inventory(cache, data, { tags: [] })
          : undefined
        await inventory?.take({})
        const { snapshot } = await restic.read(data, { tags: [], inventory })
        return plainRestic(f.repository, ['dump', snapshot, '/slow']).slice(0, 3)
      }
      t.same([await backUp(), await backUp()], [OLD, NEW])
    })
})

t.test('a backup does not inherit stale content from a snapshot of 0.6', async t => {
  const f = new Fixture(t)
  sh(f.data, FILL)
  const write = await dirtyPage(t, f.data)
  await setTimeout(200)
  const tag = `flushed=${(Date.now() / 1_000).toFixed(3)}`
  plainRestic(f.repository, ['backup', '--host', 'skein', '--tag', tag, '.'], f.data)
  await write()
  await f.backup()
  t.equal(startOf(await f.restored()), NEW)
})

t.test('the pause does not read the files that an earlier pass has marked', async t => {
  const f = new Fixture(t)
  const touch = 'touch -d -1hour file; touch -d +1hour future'
  sh(f.data, touch)
  const restic = f.restic()
  await restic.read(f.data, { tags: [] })
  sh(f.data, touch)
  const after = await restic.read(f.data, { tags: [] })
  const ctimes = (): string => sh(f.data, 'stat -c %.9Z file future')
  const before = ctimes()
  await restic.read(f.data, { tags: [], after })
  await restic.read(f.data, { tags: [] })
  t.equal(ctimes(), before)
})

/**
 * Makes the file's first page dirty, and its modification time old.
 * @returns a function that writes to that page
 */
async function dirtyPage(t: Test, directory: string): Promise<() => Promise<void>> {
  const write = mappedWriter(t)
  await write(`${directory}/slow`, 0, OLD)
  utimesSync(`${directory}/slow`, 1_000, 1_000)
  return () => write(`${directory}/slow`, 0, NEW)
}

/** Like dirtyPage(), for a file on another file system that is mounted in the directory. */
function mountedPage(t: Test, directory: string, type: 'ext4' | 'tmpfs') {
  const inner = `${directory}/${MOUNT}`
  const mount = type === 'ext4' ? `--bind ${aDisk(t, type, '64M')}` : '-t tmpfs none'
  sh('/', `mkdir '${inner}'; mount ${mount} '${inner}'; cd '${inner}'; ${FILL}`)
  t.teardown(() => void sh('/', `umount '${inner}'`))
  return dirtyPage(t, inner)
}

for (const type of ['ext4', 'tmpfs'] as const) {
  t.test(`a backup has a mapped write to ${type} that is mounted in the volume`, async t => {
    const f = new Fixture(t)
    const write = await mountedPage(t, f.data, type)
    const after = await f.restic().read(f.data, { tags: [] })
    await write()
    const { snapshot } = await f.restic().read(f.data, { tags: [], after })
    t.equal(plainRestic(f.repository, ['dump', snapshot, `/${MOUNT}/slow`]).slice(0, 3), NEW)
  })

  for (const isListed of [true, false])
    t.test(`a move has a mapped write to ${type} in the volume (listed: ${isListed})`, async t => {
      const [from, to] = await twoNodes(t)
      const { path } = await from.volumes.create({ name: 'db', labels: {}, options: {} })
      const write = await mountedPage(t, path, type)
      await movePass(from, to, { isListed })
      await write()
      await movePass(from, to, { last: true, isListed })
      t.equal(startOf(`${to.path('db')}/${MOUNT}`), NEW)
    })
}

for (const isListed of [true, false])
  t.test(
    `a move has a write that lasted through its previous pass (listed: ${isListed})`,
    async t => {
      const [side, to] = await twoNodes(t)
      const { node, data } = onExt4(t)
      // By this clock, the write has lasted five seconds.
      const clock = {
        ...side.clock,
        now: () => Math.round(statSync(`${data}/slow`).mtimeMs) + 5_000,
      }
      const from = { ...side, volumes: node.volumes, clock }
      {
        await using _ = await holdWrite(`${data}/slow`)
        await movePass(from, to, { isListed })
      }
      await movePass(from, to, { last: true, isListed })
      t.equal(startOf(to.path('db')), NEW)
    },
  )

t.test('a write during a live backup is noticed if timestamps are whole seconds', async t => {
  const root = diskDirectory(t)
  sh(root, 'mkdir disk; mkfs.ext4 -q -I 128 image 16M; mount -o loop image disk')
  t.teardown(() => void sh(root, 'umount disk'))
  const node = directoryNode(`${root}/disk`, 'n1', {} as VolumeLinks)
  sh('/', `mkdir -p ${node.path('db')}; cd ${node.path('db')}; ${FILL}`)
  node.volumes.users.add('db')
  const volume = await requireLocalVolume(node.volumes, 'db')
  const { mtimeMs } = statSync(`${volume.path}/slow`)
  t.ok(await mayBeTorn(node, volume, mtimeMs + 900), 'the write may have been in that second')
  t.notOk(await mayBeTorn(node, volume, mtimeMs + 3_000))
})

t.test('a live backup of tmpfs may be torn, and its pause reads all files', async t => {
  const root = diskDirectory(t)
  const node = directoryNode(root, 'n1', {} as VolumeLinks)
  sh(root, 'mount -t tmpfs none volumes')
  t.teardown(() => void sh(root, 'umount volumes'))
  sh('/', `mkdir -p ${node.path('db')}; cd ${node.path('db')}; ${FILL}`)
  const volume = await requireLocalVolume(node.volumes, 'db')
  const write = await dirtyPage(t, volume.path)
  const startedAtMs = Date.now() + 60_000
  await write()
  t.notOk(await mayBeTorn(node, volume, startedAtMs), 'unless no container can write to it')
  node.volumes.users.add('db')
  t.ok(await mayBeTorn(node, volume, startedAtMs))
  const tags = [`${FLUSHED_TAG}${startedAtMs / 1_000}`]
  t.ok((await rereadMs(node, volume, { snapshot: '', totalBytes: 1, addedBytes: 1, tags }, 1)) > 0)
})

t.test('a backup has changes that keep the size and modification time', async t => {
  const f = new Fixture(t)
  const age = 'touch -d @1000 written one/f two/f'
  sh(f.data, `mkdir one two; echo 1 > one/f; echo 2 > two/f; echo 3 > written; ${age}; sleep 0.2`)
  const after = await f.restic().read(f.data, { tags: [] })
  sh(f.data, 'mv one swap; mv two one; mv swap two; echo 4 > written; touch -d @1000 written')
  const { snapshot } = await f.restic().read(f.data, { tags: [], after })
  const dump = (name: string): string => plainRestic(f.repository, ['dump', snapshot, name])
  t.same(['/one/f', '/two/f', '/written'].map(dump), ['2\n', '1\n', '4\n'])
})
