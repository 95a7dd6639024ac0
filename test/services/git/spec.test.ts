// Goal: settings as people type them are accepted, and none can become an option or leave the
// repository.
// Method: call the pure functions.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { type GitLinkSpecInit, v1 } from '../../../proto/index.ts'
import { gitSecretsIn, mergeGitSecrets, NO_GIT_SECRETS } from '../../../services/git/secrets.ts'
import { normalizeGitSpec } from '../../../services/git/spec.ts'
import { parseGitUrl } from '../../../services/git/url.ts'

const BASE = { annotations: { name: 'shop' }, url: 'https://git.test/a/b.git', roles: ['ci'] }
const normalized = (init: GitLinkSpecInit) =>
  normalizeGitSpec(make(v1.GitLinkSpec, { ...BASE, ...init }))

t.test('URLs', async t => {
  const parts = (url: string) => Object.values(parseGitUrl(url)).join(' ')
  t.equal(parts('https://git.test:3000/sub/a/b.git'), 'https  git.test 3000 sub/a/b.git')
  t.equal(parts('git@git.test:a/b.git'), 'ssh git git.test  a/b.git')
  t.equal(parts('ssh://git@[fd00::1]:2222/a/b'), 'ssh git [fd00::1] 2222 a/b')
  const schemes = ['http://h/a', 'file:///etc', 'git://h/a', 'ext::sh -c x', '/srv/repo', 'h/a']
  const options = [
    '-oProxyCommand=x:a',
    'ssh://-h/a',
    'git@h:-a',
    'https://h/a b',
    'https://h/a\nb',
  ]
  for (const url of [...schemes, ...options, 'https://h:99999/a', 'https://h/'])
    t.throws(() => parseGitUrl(url), /must have the form/, url)
  for (const token of ['ghp_abc', `glpat-${'x'.repeat(20)}`, 'f'.repeat(40)])
    t.throws(() => normalized({ url: `https://${token}@h/a` }), /must not contain credentials/)
  t.throws(() => parseGitUrl('https://me:hunter2@h/a'), /^(?!.*hunter2).*must not contain cred/)
})

t.test('settings are tidied', async t => {
  const typed = { branch: ' refs/heads/feat/x\n', files: ['./deploy\\c.yml'], watch: ['app/**'] }
  const clean = { branch: /^feat\/x$/, files: [/^deploy\/c\.yml$/], watch: [/^app$/] }
  t.match(normalized(typed), { ...clean, everyMs: 30_000 })
  const hostKeys = ['[git.test]:22 ssh-ed25519 AAAAC3Nz root@host\r\n']
  t.same(normalized({ url: 'git@git.test:a', hostKeys }).hostKeys, ['ssh-ed25519 AAAAC3Nz'])
})

t.test('invalid settings name their cause', async t => {
  const cases: readonly (readonly [GitLinkSpecInit, RegExp])[] = [
    ...['--upload-pack=x', 'a b', 'a..b', 'a:b', 'x*'].map(
      branch => [{ branch }, /branch/] as const,
    ),
    ...['../x', '/etc/x', '-f'].map(file => [{ files: [file] }, /inside the repository/] as const),
    [{ watch: ['*.yml'] }, /not a pattern/],
    [{ everyMs: 10 }, /between 1s and 24h/],
    [{ status: 'bitbucket' }, /github, gitea, gitlab/],
    [{ apiUrl: 'http://git.test' }, /https:/],
    [{ caPem: 'text' }, /no certificate/],
  ]
  for (const [init, message] of cases) t.throws(() => normalized(init), message)
})

t.test('a secret is a token, a key or an env file, and errors do not quote it', async t => {
  const read = (text: string) => gitSecretsIn('s', Buffer.from(text))
  t.equal(read('\uFEFFabc123==\r\n').token, 'abc123==')
  t.match(read('-----BEGIN OPENSSH PRIVATE KEY-----\nx\n').sshKey, /^-----BEGIN/)
  t.equal(read('GIT_TOKEN=abc\n').token, 'abc')
  t.throws(() => read('A=1\nhunter2 !'), /^secret s is not .* \(line 2\)$/)
  const variables = { SOPS_AGE_KEY: 'x' }
  t.throws(() => mergeGitSecrets(NO_GIT_SECRETS, { ...NO_GIT_SECRETS, variables }), /credential/)
})
