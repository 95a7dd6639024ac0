// Goal: a Git link never deploys an empty string in place of a variable that has no value.
// Method: run the deploy command as an attempt does, against the real control API.
import t, { type Test } from 'tap'
import { CheckoutFiles } from '../../../cli/attempt/checkout.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { realControl } from '../real-control.ts'

const service = (line: string) => `name: shop\nservices:\n  web:\n    image: web:1\n    ${line}\n`

async function deploy(t: Test, given: Record<string, string>, variables = {}) {
  const local = { info: async () => make(v1.LocalInfoResponse, {}) }
  const builds = { run: async () => undefined }
  const attempt = { variables, files: new CheckoutFiles('/checkout', []), builds }
  const { skein, files, store } = await realControl(t, local, {}, { attempt })
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  for (const [name, text] of Object.entries(given)) files.set(`/checkout/${name}`, text)
  const result = await skein('deploy', '-d', '/checkout/compose.yml')
  const env = store.view(tx => tx.list('service')[0]?.spec?.task?.container?.env)
  return { ...result, env }
}

t.test('rejects a variable without a value, and names its file', async t => {
  const uses = service(`environment: ['PASSWORD=\${DB}']`)
  for (const [file, given] of [
    ['compose.yml', { 'compose.yml': uses }],
    ['.env', { 'compose.yml': service('environment: [A]'), '.env': 'A=${DB}\n' }],
    ['app.env', { 'compose.yml': service('env_file: app.env'), 'app.env': 'A=pa$DB\n' }],
  ] as const) {
    const { code, stderr, env } = await deploy(t, given)
    t.strictSame([code, env], [1, undefined], file)
    t.match(stderr, new RegExp(`${file}.*: the "DB" variable is not set\\n`))
    t.match(stderr, 'skein git link STACK --env NAME=VALUE')
  }
})

t.test('accepts an empty value, a default and an escaped dollar sign', async t => {
  const text = service(`environment: ['A=\${EMPTY}', 'B=\${OPTIONAL:-}', 'C=$$DB', D]`)
  const { code, env } = await deploy(t, { 'compose.yml': text }, { EMPTY: '' })
  t.strictSame([code, env], [0, ['A=', 'B=', 'C=$DB']])
})
