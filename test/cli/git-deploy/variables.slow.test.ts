// Goal: a link's variables reach its services unchanged, and a missing one is never left empty.
// Method: run the deploy command as an attempt does, against the real control API.
import { execFileSync } from 'node:child_process'
import t, { type Test } from 'tap'
import { CheckoutFiles } from '../../../cli/git-deploy/checkout.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { realControl } from '../real-control.ts'

const service = (line: string) => `name: shop\nservices:\n  web:\n    image: web:1\n    ${line}\n`

async function deploy(t: Test, given: Record<string, string>, variables = {}, root = '/checkout') {
  const local = { info: async () => make(v1.LocalInfoResponse, {}) }
  const builds = new Map<string, string>()
  const unset: string[] = []
  const onUnset = (names: readonly string[]) => void unset.push(...names)
  const attempt = { variables, onUnset, files: new CheckoutFiles(root, []), builds }
  const { skein, files, store } = await realControl(t, local, {}, { attempt })
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  for (const [name, text] of Object.entries(given)) files.set(`${root}/${name}`, text)
  const result = await skein('deploy', '-d', '--name=shop', `${root}/compose.yml`)
  const env = store.view(tx => tx.list('service')[0]?.spec?.task?.container?.env)
  return { ...result, env, unset, sources: store.view(tx => tx.list('source')) }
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
    t.match(stderr, 'skein git link shop --env NAME=VALUE')
  }
})

t.test('accepts an empty value, a default and an escaped dollar sign', async t => {
  const text = service(`environment: ['A=\${EMPTY}', 'B=\${OPTIONAL:-}', 'C=$$DB', D]`)
  const { code, env } = await deploy(t, { 'compose.yml': text }, { EMPTY: '' })
  t.strictSame([code, env], [0, ['A=', 'B=', 'C=$DB']])
})

t.test('the variables supply a missing .env, unchanged and without the commit', async t => {
  const A = ` pa$DB $$ \${X} "q" 'q' #c \\n\nline\r\n`
  for (const file of [
    '.env',
    '[{ path: ./.env, required: false }]',
    '[{ path: .env, format: raw }]',
  ]) {
    const text = service(`env_file: ${file}\n    environment: [B=own]`)
    const { env, stderr } = await deploy(
      t,
      { 'compose.yml': text },
      { A, B: 'b', SKEIN_COMMIT: 'c' },
    )
    t.strictSame(env, [`A=${A}`, 'B=own'], file)
    t.notMatch(stderr, '.env')
    t.match((await deploy(t, { 'compose.yml': text })).stderr, /skein git link \w+ --env-file/)
  }
})

t.test('they supply another env file only if it is required and Git ignores it', async t => {
  const root = t.testdir({ '.gitignore': '.env*\n' })
  execFileSync('git', ['init', '-q', root])
  for (const [text, expected] of [
    [service('env_file: api/.env.production'), ['A=1']],
    ['name: shop\ninclude: [{ path: web.yml, env_file: .env }]', ['B=1']],
    [service('env_file: [{ path: .env.local, required: false }]'), []],
    [service('env_file: mistyped.env'), undefined],
    [service('env_file: .env.a\n  db: { image: db, env_file: ./.env.a }'), ['A=1']],
    [service('env_file: .env.a\n  db: { image: db, env_file: .env.b }'), undefined],
    [service('env_file: .env\n  db: { image: db, env_file: [.env, .env.b] }'), undefined],
    [
      service('env_file: .env.a\n  db: { image: db, env_file: [{ path: .env, required: false }] }'),
      ['A=1'],
    ],
    [service('label_file: .env'), undefined],
  ] as const) {
    const files = { 'compose.yml': text, 'web.yml': service('environment: [B=$A]') }
    t.strictSame((await deploy(t, files, { A: '1' }, root)).env, expected, text)
  }
})

t.test('a committed .env is used as it is, with a warning if the link disagrees', async t => {
  const files = { 'compose.yml': service('env_file: .env'), '.env': 'A=file\nB=same\n' }
  const { env, stderr, sources } = await deploy(t, files, { A: 'link', B: 'same', C: 'other' })
  t.strictSame(env, ['A=file', 'B=same'])
  t.match(stderr, 'a committed file sets A;')
  t.match(JSON.stringify(sources), 'A=file', 'the console can still edit the stack')
  t.equal(sources[0]?.content?.text, files['compose.yml'])
})

t.test('reports which variables a rejected commit needs', async t => {
  const text = service("command: '$A ${B} ${C:?needed} ${D:-d} $$E $SET'")
  t.strictSame((await deploy(t, { 'compose.yml': text }, { SET: '' })).unset, ['A', 'B', 'C'])
})
