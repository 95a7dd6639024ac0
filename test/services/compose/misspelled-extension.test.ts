// Goal: a misspelled or misplaced `x-skein` key is reported with its remedy.
// Method: parse compose files, and read their warnings or their error.
import t from 'tap'
import { messageOf } from '../../../runtime/errors.ts'
import { parseCompose } from '../../../services/compose/parse.ts'

const ROUTES = '{ routes: [a.example] }'

function findings(keys: string, top = ''): string {
  const text = `name: shop\nservices:\n  web: { image: "web:1", ${keys} }\n${top}`
  try {
    return parseCompose(text, { fileName: 'compose.yml', env: {} }).warnings.join('\n')
  } catch (error) {
    return `error: ${messageOf(error)}`
  }
}

t.test('misspelled keys', async t => {
  for (const key of ['x-skien', 'x-Skein', 'x-sken', 'x--skein'])
    t.match(findings(`${key}: ${ROUTES}`), /^compose.yml:3:.*ignored.*did you mean "x-skein"/)
  for (const key of ['x_skein', 'X-Skein', 'skein'])
    t.match(findings(`${key}: ${ROUTES}`), /^error.*did you mean "x-skein"/)
  t.match(findings('x-skein: { route: [a.example] }'), /^error.*did you mean "routes"/)
  t.match(findings('x-skein: { x-routes: [a.example] }'), /ignored.*did you mean "routes"/)
  t.match(findings('', 'x-skien: { atomic: true }'), /did you mean "x-skein"/)
})

t.test('misplaced keys', async t => {
  for (const parent of ['deploy', 'healthcheck', 'logging', 'x-skein'])
    t.match(findings(`${parent}: { x-skein: ${ROUTES} }`), /ignored.*indentation/)
  for (const key of ['routes', 'x-skein.routes', 'x-skein-routes'])
    t.match(findings(`${key}: [a.example]`), /put "routes" under the service's "x-skein"/)
  t.match(findings('', `x-skein: ${ROUTES}`), /^error.*put "routes" under the service's/)
  t.match(findings('', `  x-skein: ${ROUTES}`), /^error.*put "routes" under the service's/s)
})

t.test("the user's own extensions are not reported", async t => {
  const own = `x-skein: ${ROUTES}, x-main: 1, x-ports: [80], x-priority: 1`
  t.equal(findings(own, 'x-skein-routes: [a.example]\nx-skein-defaults: {}'), '')
})
