// Goal: a deferred built-in module is loaded on first use, and then has all of its exports.
// Method: record the calls of the real require().
import t from 'tap'
import { createRequire } from 'node:module'
import { lazyRequire } from '../../cli/lazy-require.ts'

t.test('loads a deferred module once, when it is used', async t => {
  const load = createRequire(import.meta.url)
  const loaded: string[] = []
  const lazy = lazyRequire(name => {
    loaded.push(name)
    return load(name)
  })
  const zlib = lazy('node:zlib')
  t.equal(lazy('node:path'), load('node:path'))
  t.strictSame(loaded, ['node:path'])
  t.ok('gzip' in zlib)
  t.strictSame({ ...zlib }, { ...load('node:zlib') })
  t.strictSame(loaded, ['node:path', 'node:zlib'])
})
