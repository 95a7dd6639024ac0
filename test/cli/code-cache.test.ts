// Goal: the CLI reuses its bytecode, but never runs a cache that is outdated, cut short or writable
// by other users, and it works without a cache.
// Method: load a small bundle from a temporary directory, and change the files in between.
import t, { type Test } from 'tap'
import { chmodSync, existsSync, renameSync, truncateSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { codeCachePath, loadBundle } from '../../cli/code-cache.ts'

function aBundle(t: Test): { dir: string; file: string; cache: string } {
  const dir = t.testdir({ 'bundle.js': 'module => module.exports = 1' })
  chmodSync(dir, 0o700)
  return { dir, file: join(dir, 'bundle.js'), cache: join(dir, '.cache/skein/code') }
}

t.test('uses the cache until the bundle is replaced, even by one of the same size', async t => {
  const { file, cache } = aBundle(t)
  loadBundle(file, cache).save()
  t.has(loadBundle(file, cache), { exports: 1, isFromCache: true })
  writeFileSync(`${file}.new`, 'module => module.exports = 2')
  renameSync(`${file}.new`, file)
  const upgraded = loadBundle(file, cache)
  t.has(upgraded, { exports: 2, isFromCache: false })
  upgraded.save()
  t.has(loadBundle(file, cache), { exports: 2, isFromCache: true })
})

const DEFECTS: Readonly<Record<string, (cache: string) => void>> = {
  'is cut short': cache => truncateSync(cache, 150),
  'others can write to': cache => chmodSync(cache, 0o666),
  'others can replace': cache => chmodSync(dirname(cache), 0o777),
}
for (const [name, damage] of Object.entries(DEFECTS))
  t.test(`ignores a cache that ${name}`, async t => {
    const { file, cache } = aBundle(t)
    loadBundle(file, cache).save()
    damage(cache)
    t.has(loadBundle(file, cache), { exports: 1, isFromCache: false })
  })

t.test('writes nothing to a shared or unusable directory', async t => {
  const { dir, file, cache } = aBundle(t)
  chmodSync(dir, 0o777)
  loadBundle(file, cache).save()
  t.equal(existsSync(join(dir, '.cache')), false)
  t.doesNotThrow(() => loadBundle(file, join(file, 'skein/code')).save())
})

t.test('never puts the cache in the working directory', async t => {
  t.equal(codeCachePath({ HOME: '/home/ada' }), '/home/ada/.cache/skein/cli-bytecode')
  t.equal(codeCachePath({ HOME: '/home/ada', XDG_CACHE_HOME: '/c' }), '/c/skein/cli-bytecode')
  t.equal(codeCachePath({}), undefined)
  t.equal(codeCachePath({ XDG_CACHE_HOME: 'here' }), undefined)
})
