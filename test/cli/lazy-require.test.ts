// Goal: a deferred built-in module is loaded on first use, and then has all of its exports.
// Method: record the calls of the real require(), for imports as the bundler compiles them.
import { transformSync } from 'esbuild'
import t from 'tap'
import { createRequire } from 'node:module'
import { compileFunction } from 'node:vm'
import { lazyRequire } from '../../cli/lazy-require.ts'

t.test('loads a deferred module once, when it is used', async t => {
  const load = createRequire(import.meta.url)
  const loaded: string[] = []
  const lazy = lazyRequire(name => {
    loaded.push(name)
    return load(name)
  })
  const source = `import zlib, { gzip } from 'node:zlib'
    import * as all from 'node:zlib'
    export const read = () => [zlib.gzip, gzip, all.gzip, 'gzip' in all]`
  const { code } = transformSync(source, { format: 'cjs', sourcefile: 'imports.mts' })
  const bundle = { exports: { read: (): unknown => undefined } }
  compileFunction(code, ['module', 'require'])(bundle, lazy)
  t.equal(lazy('node:path'), load('node:path'))
  t.strictSame(loaded, ['node:path'])
  const { gzip } = load('node:zlib')
  t.strictSame(bundle.exports.read(), [gzip, gzip, gzip, true])
  t.strictSame(new Set(loaded), new Set(['node:path', 'node:zlib']))
  const count = loaded.length
  bundle.exports.read()
  t.equal(loaded.length, count)
})
