// Goal: a backup sends no request while containers are paused, reads back only what is new or due,
// and still finds damage in the destination although it has a cache.
// Method: run both versions of restic against a local S3 server, and record the requests.
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import t, { type Test } from 'tap'
import {
  cheapRepository,
  damageFile,
  diskDirectory,
  plainRestic,
  repositoryFiles,
  withEachRestic,
} from '../../../support/restic.ts'
import { delayedS3 } from '../../../support/s3.ts'
import { type MeasuredBackup, S3Volume } from './s3-volume.ts'

const DAY = 24 * 3_600_000
const LIVE = { pause: false }

async function setUp(t: Test): Promise<{ volume: S3Volume; repository: string; root: string }> {
  const root = diskDirectory(t)
  const s3 = await delayedS3(t, join(root, 's3'))
  const repository = join(s3.directory, 'db')
  cheapRepository(repository)
  return { volume: new S3Volume(root, s3), repository, root }
}

const wasRead = ({ requests }: MeasuredBackup, path: string): boolean =>
  requests.some(each => each.startsWith('GET') && each.includes(basename(path)))

await withEachRestic(t, t => {
  t.test('uploads after the pause, unless the disk is too full', async t => {
    const { volume, repository, root } = await setUp(t)
    const restored = (name: string): string => {
      plainRestic(repository, ['restore', 'latest', '--no-lock', '--target', `${root}/restored`])
      return readFileSync(`${root}/restored/${name}`, 'utf8')
    }
    for (let index = 0; index < 200; index++) volume.write(`${index}/file`, `file ${index}`)
    t.equal((await volume.backUp()).requestsWhilePaused, 0)

    for (const path of repositoryFiles(volume.cacheDirectory)) damageFile(path)
    volume.onPause = () => volume.write('log', 'last write')
    const second = await volume.backUp()
    t.same([second.requestsWhilePaused, second.damage], [0, ''], 'even with a damaged cache')
    t.ok(second.requests.length < 200, `${second.requests.length} requests for 200 directories`)
    t.same([restored('log'), restored('7/file')], ['last write', 'file 7'])

    volume.onPause = () => {
      volume.write('log', 'no room')
      volume.freeBytes = 0
    }
    t.ok((await volume.backUp()).requestsWhilePaused > 0)
    t.equal(restored('log'), 'no room')
    t.strictSame(repositoryFiles(volume.cacheDirectory), [])
  })

  t.test('reads new files immediately, and older files within a week', async t => {
    const { volume, repository } = await setUp(t)
    const files = () =>
      ['data', 'index', 'snapshots'].flatMap(kind => repositoryFiles(join(repository, kind)))
    for (const bytes of [900_000, 1_000, 1_000, 1_000, 1_000]) {
      volume.write('file', randomBytes(bytes))
      plainRestic(repository, ['backup', '.'], volume.node.path('db'))
    }
    await volume.backUp(LIVE)
    const packs = repositoryFiles(join(repository, 'data'))
    const before = files()
    volume.write('file')
    const next = await volume.backUp(LIVE)
    t.strictSame(
      packs.filter(path => wasRead(next, path)),
      [],
    )
    t.strictSame(
      files().filter(path => !before.includes(path) && !wasRead(next, path)),
      [],
    )

    let unread = files()
    for (const days of [3, 4]) {
      t.not(unread.length, 0)
      volume.nowMs += days * DAY
      const backup = await volume.backUp(LIVE)
      unread = unread.filter(path => !wasRead(backup, path))
    }
    t.strictSame(unread, [])

    damageFile(packs[0])
    volume.nowMs += 7 * DAY
    t.not((await volume.backUp(LIVE)).damage, '', 'reports damage to an older backup')
  })

  t.test('fails if metadata is intact only in the cache', async t => {
    const { volume, repository } = await setUp(t)
    volume.write('unchanged/file', randomBytes(100_000))
    volume.onPause = () => damageFile(repositoryFiles(join(repository, 'index'))[0])
    await t.rejects(volume.backUp(), { message: /^failed to verify the backup/ })
  })
})

for (const kind of ['directory', 'bucket'])
  t.test(`a backup that depends on damaged data in a ${kind} fails`, async t => {
    const { volume, repository } = await setUp(t)
    const settings = kind === 'bucket' ? LIVE : { ...LIVE, repository }
    volume.write('unchanged', randomBytes(900_000))
    for (let count = 0; count < 5; count++) {
      volume.write('log')
      plainRestic(repository, ['backup', '.'], volume.node.path('db'))
    }
    const { snapshot } = await volume.backUp(settings)
    damageFile(repositoryFiles(join(repository, 'data'))[0])
    // Older data in a bucket is read ahead of its turn only after a restore has failed.
    if (kind === 'bucket') await t.rejects(volume.restore(snapshot), /ciphertext/)
    await t.rejects(volume.backUp(settings), { message: /^failed to verify the backup/ })
  })
