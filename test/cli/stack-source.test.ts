// Goal: a deploy from the command line stores the file and only the variables that it uses, and the
// console can deploy what is stored without changing anything. Otherwise it stores the reason.
// Method: run the CLI and the console's handlers against the real control API.
import t, { type Test } from 'tap'
import { exportStack } from '../../daemon/api/console/export.ts'
import { deployText } from '../../daemon/api/console/stack.ts'
import type { UserCalls } from '../../daemon/api/https/site.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { parseDotEnv } from '../../services/compose/file/dotenv.ts'
import { isChange } from '../../services/stack/steps.ts'
import { caller } from '../manager/api/fixture.ts'
import { documentContext } from '../support/documents.ts'
import { realControl } from './real-control.ts'

const WEB = '# The shop\nname: shop\nservices:\n  web:\n    image: web:${TAG:-1} # pinned\n'

async function deployed(t: Test, given: Record<string, string>, ...flags: string[]) {
  const { skein, files, store, control } = await realControl(t, {
    info: async () => make(v1.LocalInfoResponse, {}),
  })
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  for (const [name, text] of Object.entries(given)) files.set(`/app/${name}`, text)
  const handlers = control as unknown as Record<string, (...args: unknown[]) => Promise<never>>
  const calls = {
    unary: (_service: string, method: string, request: unknown) =>
      handlers[method]?.(request, caller),
  } as unknown as UserCalls
  const deploy = async (): Promise<void> =>
    void t.match(await skein('deploy', '-d', '/app/compose.yml', ...flags), { code: 0 })
  await deploy()
  const offered = () => exportStack(documentContext(calls, caller), 'shop')
  /** Returns what deploying the stored file from the console would change. */
  const changes = async () => {
    const body = { ...(await offered()).written, name: 'shop', prune: true }
    return (await deployText(documentContext(calls, caller), body)).steps.filter(isChange)
  }
  return { files, deploy, offered, changes }
}

t.test('stores the file with the variables that it uses, but no secret', async t => {
  const text = `${WEB}    environment: [PASSED, "NOTE=\${NOTE}"]
    secrets: [password, key]
    configs: [site, motd]
secrets:
  password: { environment: PASSWORD }
  key: { file: ./key.pem }
  unused: { file: ./missing }
configs:
  site: { file: ./site.conf }
  motd: { environment: MOTD }
`
  const note = 'a "b" $c #d\ne\\'
  const stack = await deployed(t, {
    'compose.yml': text,
    '.env':
      'TAG=2\nPASSED=yes\nPASSWORD=hunter2\nOTHER=1\nMOTD=hi\nNOTE="a \\"b\\" \\$c #d\\ne\\\\"',
    'key.pem': 'first key',
    'site.conf': 'listen 80',
  })
  const { written } = await stack.offered()
  t.equal(written?.text, text)
  t.strictSame(Object.fromEntries(parseDotEnv(written?.variables ?? '', {}).values), {
    TAG: '2',
    NOTE: note,
    MOTD: 'hi',
    PASSED: 'yes',
  })
  t.same(await stack.changes(), [])
  stack.files.set('/app/key.pem', 'second key')
  await stack.deploy()
  t.same(await stack.changes(), [], 'the current version of a secret is kept')
})

for (const [name, more, flags, variables] of [
  ['.env as an env_file', '    env_file: .env\n', [], 'TAG=2\nOTHER=1\n'],
  ['a profile', '    profiles: [web]\n', ['--profile', 'web'], 'TAG=2\nCOMPOSE_PROFILES=web\n'],
  ['a relative data directory', '    volumes: ["./data:/data"]\n', [], 'TAG=2\n'],
  ['extends in the same file', '  copy: { extends: web }\n', [], 'TAG=2\n'],
] as const)
  t.test(`stores a file with ${name}`, async t => {
    const files = { 'compose.yml': WEB + more, '.env': 'TAG=2\nOTHER=1\n' }
    const stack = await deployed(t, files, ...flags)
    t.strictSame((await stack.offered()).written, { text: WEB + more, variables })
    t.same(await stack.changes(), [])
  })

for (const [more, flags, reason] of [
  ['', ['/app/other.yml'], 'it was deployed from 2 compose files'],
  ['include: [other.yml]\n', [], 'reads ./other.yml'],
  ['    extends: { file: other.yml, service: db }\n', [], 'reads ./other.yml'],
  ['    env_file: web.env\n', [], 'reads ./web.env'],
  ['    volumes: ["./web.env:/etc/web:ro"]\n', [], 'depends on files'],
  [`# ${'x'.repeat(256 * 1024)}\n`, [], 'larger than 256 KiB'],
] as const)
  t.test(`offers a generated file instead: ${more.trim().slice(0, 40) || reason}`, async t => {
    const others = { 'other.yml': 'services: { db: { image: db:1 } }', 'web.env': 'A=1' }
    const stack = await deployed(t, { 'compose.yml': WEB + more, ...others }, ...flags)
    t.match(await stack.offered(), { written: null, reason, text: 'image: web:1' })
  })
