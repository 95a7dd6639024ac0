// Goal: files that are encrypted with SOPS are decrypted wherever their content becomes a value,
// and the plaintext is stored nowhere else.
// Method: run the CLI against the real control API, with the real sops and age keys.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { SopsDecryptor } from '../../cli/stack/sops.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { parseCompose } from '../../services/compose/parse.ts'
import { sopsKey } from '../lab/sops.ts'
import { realControl } from './real-control.ts'

const { ageKey, directory, encrypt } = await sopsKey(line => t.comment(line))
const stranger = await sopsKey(line => t.comment(line))
const decryptionEnv = { PATH: directory, SOPS_AGE_KEY: ageKey }

const WEB = 'name: shop\nservices:\n  web:\n    image: web:1\n'
const USES_PASSWORD = `${WEB}    environment: ['PASSWORD=\${PASSWORD}']\n`
const USES_SECRET = `${WEB}    secrets: [key]\nsecrets:\n  key:\n    file: key\n`
const DOT_ENV = encrypt('PASSWORD=hunter2\n', 'dotenv')

async function project(t: Test, given: Record<string, string>, env = decryptionEnv) {
  const local = { info: async () => make(v1.LocalInfoResponse, {}) }
  const cluster = await realControl(t, local, {}, { decryptionEnv: env })
  const { skein, files, store } = cluster
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  for (const [name, text] of Object.entries(given)) files.set(`/app/${name}`, text)
  return {
    ...cluster,
    deploy: (...flags: string[]) => skein('deploy', '-d', '/app/compose.yml', ...flags),
    specs: () => store.view(tx => tx.list('service')).map(({ spec }) => spec),
    env: () => store.view(tx => tx.list('service')[0]?.spec?.task?.container?.env),
    data: (kind: 'config' | 'secret') =>
      store.view(tx => tx.list(kind)).map(({ spec }) => Buffer.from(spec?.data ?? []).toString()),
    sources: () => JSON.stringify(store.view(tx => tx.list('source'))),
  }
}

t.test('decrypts .env, and stores neither it nor the compose file', async t => {
  const { deploy, env, sources, skein } = await project(t, {
    'compose.yml': USES_PASSWORD,
    '.env': DOT_ENV,
  })
  t.match(await deploy(), { code: 0 })
  t.strictSame(env(), ['PASSWORD=hunter2'])
  t.notMatch(sources(), 'hunter2')
  t.match((await skein('stack', 'config', '-c', '/app/compose.yml')).stdout, 'PASSWORD=hunter2')
  t.match(await deploy('--dry-run', '--exit-code'), { code: 0 }, 'a second deploy changes nothing')
})

t.test('decrypts compose files and everything that they read', async t => {
  const text = `${WEB}    env_file: [a.txt, b, .env]
    label_file: labels
    secrets: [key]
    configs: [json, ini]
include: [other.yml]
secrets: { key: { file: key } }
configs: { json: { file: settings.json }, ini: { file: settings } }
`
  const { deploy, specs, data, sources } = await project(t, {
    'compose.yml': encrypt(text, 'yaml'),
    'other.yml': encrypt('services:\n  worker:\n    image: worker:1\n', 'yaml'),
    'a.txt': encrypt('A="one two"\n', 'binary'),
    b: encrypt('B: two\n', 'yaml'),
    '.env': DOT_ENV,
    labels: encrypt('team=blue\n', 'dotenv'),
    key: encrypt('line 1\r\nline 2', 'binary'),
    'settings.json': encrypt('{"data":"x"}', 'json'),
    settings: encrypt('[db]\nuser = shop\n', 'ini'),
  })
  t.match(await deploy(), { code: 0 })
  const web = specs().find(spec => spec?.annotations?.name === 'shop_web')?.task?.container
  t.strictSame(web?.env, ['A=one two', 'B=two', 'PASSWORD=hunter2'])
  t.equal(web?.labels['team'], 'blue')
  t.equal(specs().length, 2)
  t.strictSame(data('secret'), ['line 1\r\nline 2'])
  const configs = data('config').map(each => each.replaceAll(/\s/g, ''))
  t.strictSame(configs.toSorted(), ['[db]user=shop', '{"data":"x"}'])
  t.notMatch(sources(), /web:1|hunter2/)
})

t.test('does not store an encrypted .env that is only used as an env_file', async t => {
  const files = { 'compose.yml': `${WEB}    env_file: .env\n`, '.env': DOT_ENV, plain: '' }
  const { deploy, env, sources } = await project(t, files)
  t.match(await deploy('--env-file', '/app/plain'), { code: 0 })
  t.strictSame(env(), ['PASSWORD=hunter2'])
  t.match(sources(), 'encrypted with SOPS')
})

t.test(
  'accepts a BOM and CRLF, whether they were added before or after the encryption',
  async t => {
    const decrypted = (text: string, encoding: BufferEncoding = 'utf8'): string =>
      new TextDecoder().decode(
        new SopsDecryptor({ decryptionEnv }).decrypt('x', Buffer.from(text, encoding)),
      )
    const converted = `\ufeff${DOT_ENV.replaceAll('\n', '\r\n')}`
    t.equal(decrypted(converted), 'PASSWORD=hunter2\n')
    t.equal(decrypted(converted, 'utf16le'), 'PASSWORD=hunter2\n')
    t.equal(decrypted(encrypt('\ufeffA=1\r\n', 'dotenv')), 'A=1\r\n')
    t.equal(decrypted(`\ufeff${encrypt('key', 'binary').replaceAll('\n', '\r\n')}`), 'key')
    const bytes = Buffer.from([0xff, 0, 0xfe, 1])
    const stored = Buffer.from(encrypt(bytes, 'binary'))
    t.same(new SopsDecryptor({ decryptionEnv }).decrypt('x', stored), bytes)
  },
)

t.test('a failure names the file and the cause, and changes nothing', async t => {
  const files = { 'compose.yml': USES_SECRET, key: encrypt('hunter2', 'binary') }
  const cases = [
    [{ ...decryptionEnv, SOPS_AGE_KEY: stranger.ageKey }, /no available key .*did not match/],
    [{ ...decryptionEnv, PATH: t.testdir() }, /sops is not installed/],
  ] as const
  for (const [env, cause] of cases) {
    const { deploy, specs, data } = await project(t, files, env)
    const { code, stderr } = await deploy()
    t.equal(code, 1)
    t.match(stderr, /compose.yml:8:11: .*cannot decrypt key with SOPS: .*decrypt: false/)
    t.match(stderr, cause)
    t.notMatch(stderr, 'AGE-SECRET-KEY')
    t.strictSame([...specs(), ...data('secret')], [])
  }
  const edited = await project(t, { 'compose.yml': WEB, '.env': `A_unencrypted=1\n${DOT_ENV}` })
  t.match(await edited.deploy(), { code: 1, stderr: /app\/.env with SOPS: .* \(MAC mismatch\)\n/ })
})

t.test('ends a sops that hangs, and leaves no file behind', async t => {
  const dir = t.testdir({ sops: '#!/bin/sh\necho "$6" >"$0.path"\nexec /bin/sleep 60\n' })
  chmodSync(join(dir, 'sops'), 0o755)
  const hanging = new SopsDecryptor({ decryptionEnv: { PATH: dir } }, 1_000)
  t.throws(() => hanging.decrypt('x', Buffer.from(DOT_ENV)), /did not finish within 1 s/)
  t.notOk(existsSync(readFileSync(join(dir, 'sops.path'), 'utf8').trim()))
})

t.test("a repository's file cannot make sops contact a key server", async t => {
  const script = `const server = require('node:http').createServer((request, response) => {
    response.writeHead(403).end('{"errors":["reached"]}')
  }).listen(0, '127.0.0.1', () => console.log(server.address().port))`
  // The server has its own process, because decryption blocks this one.
  const server = spawn(process.execPath, ['-e', script])
  t.teardown(() => void server.kill())
  const port = String(await once(server.stdout, 'data')).trim()
  const { data, sops } = JSON.parse(encrypt('x', 'binary'))
  const key = { engine_path: 'e', key_name: 'k', enc: 'x', created_at: sops.lastmodified }
  const vault = [{ ...key, vault_address: `http://127.0.0.1:${port}` }]
  const file = Buffer.from(JSON.stringify({ data, sops: { ...sops, age: [], hc_vault: vault } }))
  const decrypt = (env: Record<string, string>) => () =>
    new SopsDecryptor({
      decryptionEnv: { ...decryptionEnv, HOME: t.testdirName, VAULT_MAX_RETRIES: '0', ...env },
    }).decrypt('x', file)
  t.throws(decrypt({ VAULT_PROXY_ADDR: '' }), /Code: 403/, 'the server is reachable')
  t.throws(decrypt({}), /proxyconnect/)
})

t.test('errors and warnings do not quote decrypted values', async t => {
  const cases: readonly Record<string, string>[] = [
    { 'compose.yml': `${WEB}    ports: ['\${PASSWORD}']\n`, '.env': DOT_ENV },
    { 'compose.yml': WEB, '.env': encrypt('A=x$hunter2\n', 'dotenv') },
    { 'compose.yml': WEB, '.env': encrypt('A=hunter2${\n', 'dotenv') },
    { 'compose.yml': `${WEB}    env_file: e\n`, e: encrypt('hunter2 and more\n', 'binary') },
    { 'compose.yml': `${WEB}    env_file: e\n`, e: encrypt('a b"hunter2 c"d e\n', 'binary') },
  ]
  for (const files of cases) {
    const { stderr } = await (await project(t, files)).deploy()
    t.match(stderr, '(hidden)')
    t.notMatch(stderr, 'hunter2')
  }
  const e = encrypt(Buffer.from('A=hunter2\u00e9', 'latin1'), 'binary')
  const { deploy } = await project(t, { 'compose.yml': `${WEB}    env_file: e\n`, e })
  t.match((await deploy()).stderr, /e: line 1 is not valid UTF-8; save/)
})

t.test('an application can receive an encrypted file, without sops or a key', async t => {
  const text = `${USES_SECRET}    x-skein: { decrypt: false }\n`.replace(
    '    secrets:',
    "    volumes: ['./mounted.env:/app/.env:ro']\n    secrets:",
  )
  const files = { 'compose.yml': text, key: DOT_ENV, 'mounted.env': DOT_ENV }
  const { deploy, data, skein } = await project(t, files, { PATH: '', SOPS_AGE_KEY: '' })
  t.match(await deploy(), { code: 0 })
  t.match(await skein('secret', 'create', 's', '/app/key'), { code: 0, stderr: /stored as it is/ })
  t.strictSame([...data('secret'), ...data('config')], [DOT_ENV, DOT_ENV, DOT_ENV])
})

t.test('service create decrypts its env file too', async t => {
  const { skein, env } = await project(t, { e: DOT_ENV })
  await skein('service', 'create', '-d', '--name', 'web', '--env-file', '/app/e', 'web:1')
  t.strictSame(env(), ['PASSWORD=hunter2'])
})

t.test('a build receives decrypted secrets in variables, not in files or arguments', async t => {
  const text = `${WEB}    build: { secrets: [file, variable] }
secrets: { file: { file: key }, variable: { environment: PATH } }
`
  const buildWith = (key: string) =>
    parseCompose(text, {
      fileName: '/app/compose.yml',
      env: { PATH: 'from .env' },
      readFile: () => Buffer.from(key),
      findPath: () => ({ kind: 'file', sizeBytes: 1, mode: 0o644, uid: 0, gid: 0 }),
      decryptor: new SopsDecryptor({ decryptionEnv }),
    }).builds[0]
  const { flags = [], env = {} } = buildWith(encrypt('hunter2', 'binary')) ?? {}
  const values = flags.flatMap(flag => env[flag.split(',env=')[1] ?? ''] ?? [])
  t.strictSame(values, ['hunter2', 'from .env'])
  t.notOk('PATH' in env)
  t.throws(() => buildWith(encrypt('a\0b', 'binary')), /must be text/)
})

t.test('a file that was edited without sops is rejected, and the edit is not quoted', async t => {
  const [yaml, json] = [encrypt('a: b\n', 'yaml'), encrypt('{"a":"b"}', 'json')]
  for (const key of [
    `${DOT_ENV}NEW=hunter3\n`,
    `${DOT_ENV}hunter3\n`,
    DOT_ENV.replace(/^sops_mac.*\n/m, ''),
    DOT_ENV.replaceAll(/^(?=.)/gm, 'export '),
    `new: hunter3\n${yaml}`,
    `<<<<<<< hunter3\n${yaml}`,
    yaml.replace('sops:', 'sops: # metadata'),
    `hunter3\n${encrypt('[a]\nb = c\n', 'ini')}`,
    json.replace('{', '{"new":"hunter3",'),
    `// hunter3\n${json}`,
  ]) {
    const { deploy } = await project(t, { 'compose.yml': USES_SECRET, key })
    const result = await deploy()
    t.match(result, { code: 1, stderr: /changed without sops|edit it only with sops/ })
    t.notMatch(result.stderr, 'hunter3')
  }
})
