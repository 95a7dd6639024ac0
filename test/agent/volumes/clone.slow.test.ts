// Goal: with reflinks, restic never runs while containers are paused, reads only what has changed,
// misses no change, and leaves no clone behind.
// Method: back up a volume on XFS with both versions of restic, and compare each restore with the
// data as it was during the pause.
import { readdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import t, { type Test } from 'tap'
import type { Commands } from '../../../agent/tools/commands.ts'
import { backupVolumes } from '../../../agent/volumes/backup.ts'
import { withDirectories } from '../../../agent/volumes/directories.ts'
import type { VolumeLinks } from '../../../agent/volumes/links.ts'
import { ResticCaches } from '../../../agent/volumes/restic/cache.ts'
import { restoreVolume } from '../../../agent/volumes/restore.ts'
import { make } from '../../../proto/codec.ts'
import { v1, type VolumeBackup } from '../../../proto/index.ts'
import { diskDirectory, withEachRestic } from '../../support/restic.ts'
import { aDisk, describeTree, type DiskType, sh } from './disks.ts'
import { mappedWriter } from './restic/mapped.ts'
import { directoryNode, type Side } from './two-nodes.ts'

const LARGE_BYTES = 40_000_000
/**
 * The large file compresses well, so only reading the volume can account for its size. It is old,
 * because a file that was written in the ten seconds before a backup is read again by the next.
 */
const FILL = `yes | head -c ${LARGE_BYTES} > large; touch -d -1hour large
mkdir one two ../.skein-seed; echo record > ../.skein-seed/record
for name in one/f two/f mapped 'o $dd [*]é' app.db; do head -c 5000 /dev/urandom > "$name"; done
touch -d '2020-01-01 00:00:00.5' one/f two/f o\\ *; ln app.db linked; chown 7:8 .; sleep 0.2`
/** Changes files without changing their sizes or modification times. */
const DISGUISED = `mv one swap; mv two one; mv swap two
for name in o\\ *; do head -c 5000 /dev/urandom 1<> "$name"; touch -r one/f "$name"; done`

const { signal } = new AbortController()
/** Includes the tools that have exited. */
const bytesRead = (): number => Number(/\d+/.exec(readFileSync('/proc/self/io', 'utf8'))?.[0])

class Volume {
  readonly node: Side
  readonly path: string
  readonly root: string
  /** Called before each `restic backup`. */
  onRead = (_signal?: AbortSignal): unknown => undefined
  readonly #repository: string

  constructor(t: Test, type: DiskType = 'xfs') {
    this.root = aDisk(t, type, '600M')
    const node = directoryNode(this.root, 'n1', {} as VolumeLinks)
    // A cache requires more free space than this disk has, so only clones see the real amount.
    const space = async (path: string) => {
      const real = await node.largeFiles.space(path)
      return path.includes('/volumes/') ? real : { ...real, freeBytes: 2 ** 40 }
    }
    const deps = { ...node, largeFiles: { ...node.largeFiles, space } }
    this.node = { ...node, caches: new ResticCaches(deps, `${this.root}/cache`) }
    this.path = node.path('db')
    this.#repository = `${diskDirectory(t)}/repository`
    sh('/', `mkdir -p ${this.path}; cd ${this.path}; ${FILL}`)
  }

  clones(): string {
    return sh(this.root, 'find . -name ".skein-clone-*"')
  }

  async backUp(settings: Partial<VolumeBackup> = { pause: true }, hostPath?: string) {
    const { node, path } = this
    const { volumes } = node
    let expected = describeTree(path)
    const seen = { pauses: 0, readsInPause: 0 }
    const run: Commands['run'] = async (argv, input, limitMs, job) => {
      if (argv.includes('backup')) {
        seen.readsInPause += volumes.paused.size
        await this.onRead(job?.signal)
      }
      return node.commands.run(argv, input, limitMs, job)
    }
    let ownBytes = 0
    const resume = (id: string): Promise<void> => {
      seen.pauses++
      ownBytes -= bytesRead()
      expected = describeTree(path)
      ownBytes += bytesRead()
      sh(path, 'echo after the pause >> app.db')
      return volumes.resume(id)
    }
    volumes.users.add('db')
    const order = make(v1.BackupOrder, { backup: { repository: this.#repository, ...settings } })
    const before = bytesRead()
    await withDirectories(
      { ...node, commands: { run }, volumes: { ...volumes, resume } },
      new Map(hostPath === undefined ? [] : [['db', hostPath]]),
      deps =>
        backupVolumes(deps, { id: 's', members: [{ volume: 'db', order }] }, signal, () => {}),
    )
    const largeReads = Math.floor((bytesRead() - before - ownBytes) / LARGE_BYTES)
    const restored = await this.#restored()
    const wrong = [restored, expected].flatMap(lines =>
      lines.filter(line => !restored.includes(line) || !expected.includes(line)),
    )
    // restic does not store the time of the directory itself.
    return {
      ...seen,
      largeReads,
      wrong: wrong.filter(line => !line.startsWith('. d ')),
      clones: this.clones(),
    }
  }

  async #restored(): Promise<readonly string[]> {
    const { volumes } = this.node
    volumes.users.clear()
    await volumes.remove('copy')
    const order = make(v1.RestoreOrder, { restore: { repository: this.#repository } })
    await restoreVolume(this.node, { volume: 'copy', moveId: 'm' }, order, signal)
    return describeTree(this.node.path('copy'))
  }
}

const CLONED = { pauses: 1, readsInPause: 0, largeReads: 0, wrong: [], clones: '' }

await withEachRestic(t, t => {
  t.test('reads a clone, and only its changed files', async t => {
    const volume = new Volume(t)
    const { path, node } = volume
    t.same(await volume.backUp(), { ...CLONED, largeReads: 1 })
    t.equal(sh(node.path('copy'), 'stat -c %u:%g .; cat ../.skein-seed/record'), '7:8\nrecord\n')
    t.same(await volume.backUp(), CLONED, 'only an ordinary write')
    sh(path, DISGUISED)
    t.same(await volume.backUp(), CLONED, 'with the same sizes and times')

    // By default, only a database that is being written is paused.
    sh(path, 'touch -d -1hour app.db')
    const live = { ...CLONED, pauses: 0 }
    t.same(await volume.backUp({ autoPause: true }), live, 'a live backup after a clone')
    sh(path, `${DISGUISED}; echo write >> app.db`)
    t.same(await volume.backUp({ autoPause: true }), CLONED, 'a clone after a live backup')
    sh(path, 'touch -d -1hour app.db')
    volume.onRead = () => {
      sh(path, 'echo write >> app.db')
      volume.onRead = () => undefined
    }
    t.same(await volume.backUp({ autoPause: true }), CLONED, 'a write during a live backup')
    t.same((await volume.backUp({})).wrong, [], 'restic compares the files itself')
  })
})

t.test('notices a write to a mapped page that is already dirty', async t => {
  // The writer must exit before the disk is unmounted.
  const [volume, write] = [new Volume(t), mappedWriter(t)]
  const file = `${volume.path}/mapped`
  sh(volume.path, 'touch -d -1hour app.db')
  volume.onRead = () => write(file, 0, 'first')
  await volume.backUp({ autoPause: true }).finally(() => (volume.onRead = () => undefined))
  await write(file, 0, 'other')
  t.same(await volume.backUp(), CLONED)
})

t.test('clones a host path into the cache, also on Btrfs', async t => {
  const volume = new Volume(t, 'btrfs')
  volume.onRead = () => t.match(volume.clones(), /^\.\/cache\//)
  t.same(await volume.backUp({ pause: true }, volume.path), { ...CLONED, largeReads: 1 })
})

t.test('abandons a clone that fills the disk, and then does without', async t => {
  const volume = new Volume(t)
  volume.onRead = signal => {
    sh(volume.root, 'fallocate -l $(($(df -B1 --output=avail . | tail -n 1) - 30000000)) filler')
    return new Promise(resolve => signal?.addEventListener('abort', resolve))
  }
  await t.rejects(volume.backUp(), { code: 'ResourceExhausted', message: /nearly full/ })
  t.equal(volume.clones(), '')
  sh(volume.root, 'rm filler')
  volume.onRead = () => undefined
  t.match(await volume.backUp(), { readsInPause: 1, wrong: { length: 0 } })
})

t.test('a restarted agent removes the clone', async t => {
  const volume = new Volume(t)
  volume.onRead = async () => {
    t.not(volume.clones(), '')
    await new ResticCaches(volume.node, `${volume.root}/cache`).clean()
    t.same(readdirSync(dirname(volume.path)), ['.skein-seed', '_data'])
    throw new Error('the first agent has crashed')
  }
  await t.rejects(volume.backUp(), /crashed/)
})
