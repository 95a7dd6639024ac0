// Goal: a deploy treats the values that docs/reference/compose.md lists as restricted as the page
// says.
// Method: deploy an example of each value against the real control API.
import t from 'tap'
import { RESTRICTED_VALUES } from '../manual/compose-values.ts'
import { realControl } from './real-control.ts'

const { skein, stdin } = await realControl(t)

for (const { value, result, example, message } of RESTRICTED_VALUES)
  t.test(`${value}: ${result}`, async t => {
    stdin.text = `name: shop\nservices:\n  web:\n    image: nginx:1\n${example}\n`
    const { code, stderr } = await skein('deploy', '--dry-run', '-')
    t.equal(code, result === 'rejected' ? 1 : 0)
    t.match(stderr, message)
  })
