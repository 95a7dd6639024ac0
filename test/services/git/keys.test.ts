// Goal: each credential is recognized however it was saved, and no key becomes a token.
// Method: read and merge generated keys, as a link does.
import { generateKeyPairSync } from 'node:crypto'
import t from 'tap'
import type { GitSecrets } from '../../../proto/index.ts'
import { gitSecretsIn, mergeGitSecrets, NO_GIT_SECRETS } from '../../../services/git/secrets.ts'
import { DOTENVX_CIPHERTEXT, ENCRYPTED_FILES, SOPS_CIPHERTEXT } from '../../support/ciphertexts.ts'

const AGE = `AGE-SECRET-KEY-1${'Q'.repeat(58)}`
const AGE_FILE = `# created: 2026-01-01T00:00:00Z\n# public key: age1${'q'.repeat(58)}\n${AGE}\n`
const { privateKey: ec } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
const PEM = String(ec.export({ type: 'sec1', format: 'pem' }))

const given = (fields: Partial<GitSecrets>) =>
  mergeGitSecrets(NO_GIT_SECRETS, { ...NO_GIT_SECRETS, ...fields })
const copied = (text: string) => given(gitSecretsIn('s', Buffer.from(text)))

t.test('key files are accepted as editors leave them', async t => {
  for (const [field, file, key] of [
    ['ageKey', AGE, AGE],
    ['ageKey', AGE_FILE + AGE_FILE, `${AGE}\n${AGE}`],
    ['sshKey', PEM, PEM.trim()],
  ] as const)
    for (const lineEnd of ['\n', '  \n', '\t\r\n', '\r', '\n\n', '\n    ', '\u00a0\n']) {
      const text = `\ufeff# deploy key\n${file}`.replaceAll('\n', lineEnd)
      const expected = { ...NO_GIT_SECRETS, [field]: key }
      t.same([copied(text), given({ [field]: text })], [expected, expected])
    }
  t.same(copied(AGE), { ...NO_GIT_SECRETS, ageKey: AGE })
  t.equal(given({ ageKey: AGE_FILE.replaceAll('\n', ' ') }).ageKey, AGE)
  t.throws(() => given({ ageKey: 'age1public' }), /must be an unencrypted private key/)
})

t.test('a key or ciphertext is neither a token nor a user name', async t => {
  const pairs = [
    generateKeyPairSync('ed25519'),
    generateKeyPairSync('rsa', { modulusLength: 1024 }),
  ]
  const bodies = [ec, ...pairs.map(pair => pair.privateKey)].map(key =>
    key.export({ type: 'pkcs8', format: 'der' }).toString('base64'),
  )
  for (const value of [
    AGE,
    `"${AGE}"`,
    `SOPS_AGE_KEY=${AGE}`,
    PEM,
    PEM.replaceAll(/\s/g, ''),
    ...bodies,
    ...[AGE_FILE, PEM, 'openssh-key-v1\0', '\0GITCRYPTKEY\0'].map(btoa),
    JSON.stringify(ec.export({ format: 'jwk' })),
    'SKNKEY-1-a',
    SOPS_CIPHERTEXT,
    DOTENVX_CIPHERTEXT,
  ])
    for (const field of ['token', 'username'])
      t.throws(() => given({ [field]: value }), /must not be sent/, value.slice(0, 20))
  t.throws(() => copied(`GIT_TOKEN=${AGE}`), /the token is an age key/)
})

t.test("each server's token is a token", async t => {
  for (const token of [
    'ghp_a1B2',
    'glpat-a.01.b',
    'f'.repeat(40),
    `ATATT3x${'a-_B'.repeat(44)}=0A1B2C3D`,
  ])
    for (const text of [token, `# expires in May\n${token} \n`])
      t.same(copied(text), { ...NO_GIT_SECRETS, token })
})

t.test('a secret with other content is rejected', async t => {
  for (const [tool, text] of ENCRYPTED_FILES) t.throws(() => copied(text), new RegExp(tool))
  for (const text of [
    'me\npassword',
    'GIT_TOKEN=',
    `A=1\n${AGE}`,
    '-----BEGIN CERTIFICATE-----\nx',
  ])
    t.throws(() => copied(text), /is not a token/)
})

t.test('an env file may list names without a value', async t => {
  t.strictSame(copied('DEBUG\nA=1\nhttp_proxy\nDOTENV_PRIVATE_KEY').variables, { A: '1' })
})
