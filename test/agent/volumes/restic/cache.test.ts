// Goal: backup caches are bounded and removed, but never while a backup uses them. A holder's
// rotation reaches every file.
// Method: fill caches with sparse files, on a simulated clock.
import { existsSync, mkdirSync, readdirSync, truncateSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { nextFiles } from '../../../../agent/volumes/holder/scrub.ts'
import type { VolumeLinks } from '../../../../agent/volumes/links.ts'
import { type AcquireCache, ResticCaches } from '../../../../agent/volumes/restic/cache.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { directoryNode } from '../two-nodes.ts'

const GIB = 2 ** 30

t.test('limits the size and age of idle caches', async t => {
  const [root, clock] = [t.testdir(), new SimClock(1e12)]
  const node = directoryNode(root, 'n1', {} as VolumeLinks)
  const space = async () => ({ freeBytes: 9 * GIB, totalBytes: 9 * GIB })
  const deps = { ...node, clock, largeFiles: { ...node.largeFiles, space } }
  const caches = new ResticCaches(deps, `${root}/cache`)
  const fill = async (acquire: AcquireCache, name: string, gib: number) => {
    clock.advance(1_000)
    const cache = await acquire(name)
    if (!cache) throw new Error('no cache')
    for (const directory of [cache.metadata, cache.staging]) mkdirSync(directory)
    writeFileSync(`${cache.metadata}/file`, '')
    truncateSync(`${cache.metadata}/file`, gib * GIB)
    return () => [cache.metadata, cache.staging].map(path => existsSync(path))
  }
  const older = await caches.use(acquire => fill(acquire, 'older', 1.5))
  t.same(older(), [true, false])
  const newer = await caches.use(acquire => fill(acquire, 'newer', 1))
  t.same([older()[0], newer()[0]], [false, true])
  await caches.use(async acquire => {
    const busy = await fill(acquire, 'busy', 3)
    t.equal(await acquire('busy'), undefined, 'a cache has one user')
    clock.advance(8 * 24 * 3_600_000)
    await caches.clean()
    t.same(busy(), [true, true])
  })
  t.strictSame(readdirSync(`${root}/cache`), [])
})

t.test('a scrub continues where the last one stopped', async t => {
  const files = ['d', 'a', 'c', 'b'].map(id => ({ id, bytes: GIB }))
  const next = (lastId: string, share: number) =>
    nextFiles(files, lastId, share)
      .map(({ id }) => id)
      .join('')
  t.same([next('', 0), next('a', 0.4), next('c', 0.4), next('b', 1)], ['a', 'bc', 'da', 'cdab'])
})
