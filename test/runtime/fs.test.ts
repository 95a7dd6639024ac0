// Goal: a small file is written atomically, so it always contains the complete content of exactly
// one write.
// Method: use the real file system in a temporary directory.
import { type FileHandle, open, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { systemFs } from '../../runtime/fs.ts'

t.test('concurrent writes to one file do not interfere with each other', async t => {
  const directory = join(t.testdir(), 'agent')
  const path = join(directory, 'managers')
  const texts = Array.from({ length: 20 }, (_, i) => `${i} `.repeat(10_000 - 400 * i))
  await Promise.all(texts.map(text => systemFs.write(path, text)))
  const read = Buffer.from((await systemFs.read(path)) ?? []).toString()
  t.ok(texts.includes(read), read.slice(0, 20))
  t.same(await readdir(directory), ['managers'], 'no temporary file is left')
})

t.test('writes to a slow disk do not occupy the whole thread pool', async t => {
  const directory = t.testdir()
  const handle = await open(directory)
  await handle.close()
  let running = 0
  let most = 0
  t.capture(Object.getPrototypeOf(handle) as FileHandle, 'sync', async () => {
    most = Math.max(most, ++running)
    await sleep(30)
    running -= 1
  })
  const paths = Array.from({ length: 12 }, (_, i) => join(directory, `${i}/task`))
  await Promise.all(paths.map(path => systemFs.write(path, '')))
  t.ok(most > 0 && most <= 4, `${most} concurrent flushes`)
})
