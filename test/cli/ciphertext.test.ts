// Goal: ciphertext never becomes a password or setting unnoticed, and an application that decrypts
// its own files can still receive them.
// Method: run the CLI against the real control API, with samples of each tool's format.
import { createHash } from 'node:crypto'
import t, { type Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { encryptionOf } from '../../services/format/ciphertext.ts'
import {
  DOTENVX_CIPHERTEXT,
  ENCRYPTED_FILES,
  GIT_CRYPT_FILE,
  SOPS_CIPHERTEXT,
} from '../support/ciphertexts.ts'
import { realControl } from './real-control.ts'

const WEB = 'name: shop\nservices:\n  web:\n    image: web:1\n'
const SECRET = '    secrets: [s]\nsecrets:\n  s:\n'
const SECRET_FILE = `${SECRET}    file: f\n`
const CREATE = ['service', 'create', '-d', '--env-file', '/app/.env', 'web:1']
const ENV_FILE = '    env_file: .env\n'

async function project(t: Test) {
  const local = { info: async () => make(v1.LocalInfoResponse, {}) }
  const { skein, files, store } = await realControl(t, local)
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  const deploy = (rest: string, given: Record<string, string>) => {
    for (const [name, text] of Object.entries({ '.env': '', 'compose.yml': WEB + rest, ...given }))
      files.set(`/app/${name}`, text)
    return skein('deploy', '-d', '/app/compose.yml')
  }
  return { skein, store, deploy, services: () => store.view(tx => tx.list('service')) }
}

t.test('a file that another tool encrypted is rejected wherever it is read', async t => {
  const { skein, deploy, services } = await project(t)
  for (const [tool, f] of ENCRYPTED_FILES) {
    const stderr = `is encrypted with ${tool}`
    for (const use of [SECRET_FILE, '    env_file: f\n', 'include: [f]\n'])
      t.match(await deploy(use, { f }), { code: 1, stderr })
    t.match(await deploy('', { '.env': f }), { code: 1, stderr })
    for (const line of [
      'service create -d --env-file /app/f web:1',
      'git link shop --token-file /app/f',
    ])
      t.match(await skein(...line.split(' ')), { stderr })
  }
  t.strictSame(services(), [])
  t.match(await skein('secret', 'create', 's', '/app/f'), { code: 0, stderr: /Warning.*transcr/ })
})

t.test('an encrypted value is rejected wherever it is used', async t => {
  const { skein, deploy, services } = await project(t)
  const uses = [
    ENV_FILE,
    '    environment: [PW]\n',
    '    command: [run, "--url=db://me:${PW}@db"]\n',
    '    build: { args: [PW] }\n',
    '    volumes: [v:/v]\nvolumes: { v: { driver_opts: { o: "password=${PW}" } } }\n',
    `${SECRET}    environment: PW\n`,
    `${SECRET}    file: .env\n`,
    '    configs: [c]\nconfigs: { c: { content: "${PW}" } }\n',
  ]
  for (const [stderr, text] of [
    ['encrypted with dotenvx', `PW="${DOTENVX_CIPHERTEXT}"\n`],
    ['metadata is missing or damaged', `PW=${SOPS_CIPHERTEXT}\n`],
    ['metadata is missing or damaged', `PW=${SOPS_CIPHERTEXT}\nsops_mac="${SOPS_CIPHERTEXT}"\n`],
  ] as const) {
    for (const use of uses) t.match(await deploy(use, { '.env': text }), { code: 1, stderr }, use)
  }
  t.match(await skein(...CREATE), { stderr: 'metadata is missing or damaged' })
  t.strictSame(services(), [])
})

t.test('an application can decrypt its own files and values', async t => {
  const { skein, store, deploy, services } = await project(t)
  const entry = `PW=${DOTENVX_CIPHERTEXT}`
  for (const use of [
    '',
    `${ENV_FILE}    environment: [PW=plain]\n`,
    `${ENV_FILE}    environment: [DOTENV_PRIVATE_KEY_PRODUCTION=abc]\n`,
    `${ENV_FILE}    x-skein: { allow_ciphertext: true }\n`,
  ])
    t.match(await deploy(use, { '.env': entry }), { code: 0 }, use)
  t.strictSame(services()[0]?.spec?.task?.container?.env, [entry])
  t.match(await skein('service', 'create', '-d', '--env', entry, 'web:1'), { code: 0 })
  t.match(await skein(...CREATE), { code: 0, stderr: /Warning.*PW is encrypted with dotenvx/ })
  const [, [, f]] = ENCRYPTED_FILES
  t.match(await deploy(`${SECRET_FILE}    x-skein: { decrypt: false }\n`, { f }), { code: 0 })
  t.equal(Buffer.from(store.view(tx => tx.list('secret')[0]?.spec?.data ?? [])).toString(), f)
})

t.test('a stack that already runs with ciphertext keeps deploying, with a warning', async t => {
  const { deploy } = await project(t)
  const given = { f: ENCRYPTED_FILES[1][1], '.env': `PW=${DOTENVX_CIPHERTEXT}` }
  for (const [use, key] of [
    [ENV_FILE, 'allow_ciphertext: true'],
    ['    configs: [c]\nconfigs:\n  c:\n    file: .env\n', 'decrypt: false'],
    [SECRET_FILE, 'decrypt: false'],
  ] as const) {
    t.match(await deploy(ENV_FILE, { '.env': 'PW=plain' }), { code: 0 })
    t.match(await deploy(use, given), { code: 1, stderr: key }, 'a new use is rejected')
    // The key is not stored, so this leaves what 0.4 would have.
    await deploy(`${use}    x-skein: { ${key} }\n`, given)
    t.match(await deploy(use, given), { code: 0, stderr: key })
  }
  for (const f of [GIT_CRYPT_FILE, `PW=${SOPS_CIPHERTEXT}`])
    t.match(await deploy(SECRET_FILE, { f }), { code: 1, stderr: 'is encrypted' })
})

t.test('a mounted file that Git should have decrypted causes a warning', async t => {
  const { deploy } = await project(t)
  const mount = '    volumes: [./f:/password:ro]\n'
  t.match(await deploy(mount, { f: GIT_CRYPT_FILE }), { code: 0, stderr: /f is .* git-crypt/ })
  t.notMatch((await deploy(mount, { f: ENCRYPTED_FILES[1][1] })).stderr, 'encrypted')
})

t.test('binary output of gpg is recognized, but random keys and similar text are not', async t => {
  const symmetric = 'jA0ECQMC7Hswc/safxBg0jgBZuR6/pyB'
  const toPublicKey =
    'hF4DMsPJq8WfADkSAQdAbqbVKHuAUoFEw2q9vDXHOIJanoOub45lbk0LGmPqFRYw069aPBqxcdJqHEtDwtpoxrxZ20QCyt0YKbcIUoLXVZQ4QHhSvt7Lq2JQO+PW1aGy'
  for (const start of [symmetric, toPublicKey])
    t.equal(encryptionOf(Buffer.from(start, 'base64')), 'PGP')
  const keys = Array.from({ length: 3_000 }, (_, seed) =>
    createHash('shake256', { outputLength: 128 }).update(`${seed}`).digest(),
  )
  const texts = [
    'REMOTE=encrypted:Backups',
    `# OLD=${SOPS_CIPHERTEXT}`,
    '-----BEGIN PGP PUBLIC KEY BLOCK-----',
  ]
  t.strictSame([...keys, ...texts.map(text => Buffer.from(text))].filter(encryptionOf), [])
})
