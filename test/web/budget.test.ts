// Goal: the console loads quickly on a slow connection.
// Method: add up the sizes of the built files that a browser has to load.
import { readFileSync, readdirSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t from 'tap'

const directory = resolve(import.meta.dirname, '../../dist/web')
const assets = join(directory, 'assets')
const KB = 1_000

/** Returns the compressed size of the files and their static imports. */
function sizeOf(names: readonly string[]): number {
  const loaded = new Set<string>()
  const load = (name: string): void => {
    if (loaded.has(name)) return
    loaded.add(name)
    const text = readFileSync(join(assets, name), 'utf8')
    for (const [, other = ''] of text.matchAll(/(?:from|import)\s*["'`]\.\/([\w.-]+\.js)["'`]/g))
      load(other)
  }
  for (const name of names) load(name)
  return [...loaded].reduce((sum, name) => sum + statSync(join(assets, `${name}.gz`)).size, 0)
}

t.test('the first page loads at most 40 kB of scripts and 10 kB of styles', async t => {
  const html = readFileSync(join(directory, 'index.html'), 'utf8')
  const named = [...html.matchAll(/assets\/([\w.-]+\.(?:js|css))/g)].map(([, name = '']) => name)
  const scripts = sizeOf(named.filter(name => name.endsWith('.js')))
  const styles = sizeOf(named.filter(name => name.endsWith('.css')))
  t.ok(scripts > KB && scripts <= 40 * KB, `${scripts} bytes of scripts`)
  t.ok(styles > KB && styles <= 10 * KB, `${styles} bytes of styles`)
})

t.test('all pages total at most 470 kB', async t => {
  const sizes = readdirSync(assets)
    .filter(name => name.endsWith('.gz'))
    .map(name => statSync(join(assets, name)).size)
  const sum = sizes.reduce((sum, size) => sum + size, 0)
  t.ok(sum <= 470 * KB, `${sum} bytes`)
})
