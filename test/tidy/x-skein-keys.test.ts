// Goal: the reference explains exactly the `x-skein` keys that the Compose parser accepts.
// Method: read each key's full path from the page's tables, and compare them with the parser's.
import { readFileSync } from 'node:fs'
import t from 'tap'
import { PLACES } from '../manual/compose.ts'
import { pagePath } from '../manual/pages.ts'

const codeSpans = (text: string): readonly string[] =>
  [...text.matchAll(/`([^`]+)`/g)].map(([, code = '']) => code)

/** A section's first line states where its keys go. A row counts only if it has an explanation. */
function explainedKeys(page: string): readonly string[] {
  return page
    .split(/^## /m)
    .slice(1)
    .flatMap(section => {
      const places = codeSpans(section.split('\n')[1] ?? '')
      const keys = [...section.matchAll(/^\| (`[^|]+) \| \S[^|]+ \|/gm)].flatMap(([, cell = '']) =>
        codeSpans(cell),
      )
      return places.flatMap(place => keys.map(key => `${place}.${key}`))
    })
}

/** Splits a place such as `services.NAME.configs[].x-skein, secrets[].x-skein` into full paths. */
function pathsOf(place: string): readonly string[] {
  const [first = '', ...others] = place.split(', ')
  const prefix = first.startsWith('services.NAME.') ? 'services.NAME.' : ''
  return [first, ...others.map(other => prefix + other)]
}

t.test('the reference explains every x-skein key once, and no other', async t => {
  const accepted = Object.entries(PLACES)
    .filter(([place]) => place.includes('x-skein'))
    .flatMap(([place, keys]) =>
      pathsOf(place).flatMap(path => Object.keys(keys).map(key => `${path}.${key}`)),
    )
  const explained = explainedKeys(readFileSync(pagePath('reference/compose/x-skein.md'), 'utf8'))
  t.ok(accepted.includes('services.NAME.x-skein.routes[].cors.max_age'), 'nested keys are compared')
  t.strictSame(explained.toSorted(), accepted.toSorted())
})
