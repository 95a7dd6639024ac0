// Goal: the runner reads repositories within its limits, names the cause of each failure, and keeps
// the host's files and the link's credentials from a repository.
// Method: real git, OpenSSH, bubblewrap and the built CLI, against servers on the loopback address.
import { execFileSync, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { GIT_LIMITS, type GitLimits } from '../../../daemon/git/limits.ts'
import { type GitRunnerDeps, sandboxedGit } from '../../../daemon/git/runner.ts'
import type { GitCheckout, GitRemote, GitRunner } from '../../../manager/git/runner.ts'
import { systemClock as clock } from '../../../runtime/clock.ts'
import { ensurePackages } from '../../lab/install.ts'
import { LocalRepository, TOKEN, certificate, httpsServer, sshServer } from './servers.ts'

await ensurePackages(['git', 'bubblewrap', 'openssh-client', 'openssh-server'])
for (const name of ['HTTPS_PROXY', 'https_proxy']) delete process.env[name]
const base = mkdtempSync(join(tmpdir(), 'skein-git-'))
t.teardown(() => rmSync(base, { recursive: true, force: true }))
const directory = join(base, 'checkouts')
const marker = join(base, 'marker')
writeFileSync(marker, 'MARKER=outside-the-checkout\n')
const { signal } = new AbortController()
const repository = new LocalRepository(join(base, 'shop'))
const origin = await httpsServer(t, repository.handle)
const remote: GitRemote = {
  url: `${origin}/shop`,
  token: TOKEN,
  username: '',
  sshKey: '',
  hostKeys: [],
  caPem: certificate.rootPem,
}
/** Stands in for the HTTPS API. These deploys fail before they send a request. */
const api = await httpsServer(t, (_request, response) => void response.writeHead(500).end())

function runner(limits: Partial<GitLimits> = {}, deps: Partial<GitRunnerDeps> = {}): GitRunner {
  return sandboxedGit({
    clock,
    directory,
    minFreeBytes: 0,
    limits: { ...GIT_LIMITS, ...limits },
    apiListen: new URL(api).host,
    apiCertificate: () => certificate.certificatePem,
    ...deps,
  })
}
const checkOut = (git = runner(), paths: readonly string[] = []): Promise<GitCheckout> =>
  git.checkOut(remote, { stack: 'shop', branch: 'main', paths }, signal)
const first = repository.commit('First\n\nBody', { 'app/main.js': 'one', 'README.md': 'one' })

t.test('lists the branches that exist, and the default branch', async t => {
  repository.git('branch', 'other/refs/heads/gone')
  const heads = await runner().heads(remote, ['main', 'gone', ''], signal)
  t.same(Object.fromEntries(heads), { main: first, '': first })
})

t.test('names the cause of a failure', async t => {
  const closed = await httpsServer(t, request => void request.socket.destroy())
  const silent = await httpsServer(t, () => undefined)
  for (const [change, message] of [
    [{ token: 'wrong' }, /authentication failed/],
    [{ token: '' }, /authentication failed/],
    [{ caPem: '' }, /certificate is not trusted/],
    [{ url: `${origin}/missing` }, /repository does not exist/],
    [{ url: `${closed}/shop` }, /server is unreachable/],
  ] as const)
    await t.rejects(runner().heads({ ...remote, ...change }, [''], signal), { message })
  const slow = { ...remote, url: `${silent}/shop` }
  await t.rejects(runner({ queryMs: 300 }).heads(slow, [''], signal), { code: 'DeadlineExceeded' })
  await t.rejects(runner().heads(slow, [''], AbortSignal.timeout(1)), { code: 'Cancelled' })
  await t.rejects(runner().checkOut(remote, { stack: 'shop', branch: 'gone', paths: [] }, signal), {
    message: /branch does not exist/,
  })
})

t.test('a redirect does not carry the token to another server', async t => {
  const seen: (string | undefined)[] = []
  const other = await httpsServer(t, (request, response) => {
    seen.push(request.headers.authorization)
    repository.handle(request, response)
  })
  const moved = await httpsServer(t, ({ url = '', headers }, response) => {
    if (url.startsWith('/late') && headers.authorization === undefined)
      response.writeHead(401, { 'www-authenticate': 'Basic realm="git"' }).end()
    else response.writeHead(302, { location: other + url.replace(/^\/\w+/, '/shop') }).end()
  })
  for (const path of ['early', 'late'])
    await t.rejects(runner().heads({ ...remote, url: `${moved}/${path}` }, [''], signal))
  t.same(new Set(seen), new Set([undefined]))
})

t.test('reads over SSH with a deploy key, and only from the pinned host', async t => {
  const git = runner()
  const [pair, stranger] = [await git.keyPair(''), await git.keyPair('')]
  t.same(await git.keyPair(`\uFEFF${pair.privateKey.trim().replaceAll('\n', '\r\n')}`), pair)
  await t.rejects(git.keyPair(pair.publicKey), { message: /not a private key/ })
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', 'secret', '-f', join(base, 'locked')])
  await t.rejects(git.keyPair(readFileSync(join(base, 'locked'), 'utf8')), /has a passphrase/)

  const { port, hostKey } = await sshServer(t, repository, pair.publicKey)
  t.same(await git.scanHostKeys('127.0.0.1', port), [hostKey])
  const url = `ssh://root@127.0.0.1:${port}/shop`
  const ssh = { ...remote, url, token: '', sshKey: pair.privateKey, hostKeys: [hostKey] }
  t.equal((await git.heads(ssh, ['main'], signal)).get('main'), first)
  await t.rejects(git.heads({ ...ssh, hostKeys: [stranger.publicKey] }, [''], signal), /host key/)
  await t.rejects(
    git.heads({ ...ssh, sshKey: stranger.privateKey }, [''], signal),
    /authentication/,
  )
})

t.test('checks out files with fixed owners and modes, and without a credential', async t => {
  const umask = process.umask(0o077)
  const checkout = await checkOut().finally(() => process.umask(umask))
  t.match(checkout, { commit: first, subject: 'First' })
  const source = join(directory, readdirSync(directory)[0] ?? '')
  t.same(readdirSync(join(source, 'shop')), ['README.md', 'app'])
  t.has(statSync(join(source, 'shop/app/main.js')), { uid: 0, gid: 0, mode: 0o100644 })
  t.has(statSync(join(source, 'shop')), { uid: 0, gid: 0, mode: 0o40755 })
  t.equal(spawnSync('grep', ['-r', TOKEN, source]).status, 1)
  await checkout.remove()
  t.same(readdirSync(directory), [])
})

t.test('the digest changes only with the watched paths', async t => {
  const digest = async (...paths: readonly string[]): Promise<string> => {
    const checkout = await checkOut(runner(), paths)
    await checkout.remove()
    return checkout.digest
  }
  const [app, all] = [await digest('./app/'), await digest()]
  repository.commit('Explain', { 'README.md': 'two' })
  t.equal(await digest('./app/'), app)
  t.not(await digest(), all)
  repository.commit('Change', { 'app/main.js': 'two' })
  t.not(await digest('./app/'), app)
})

t.test('checks out an earlier commit of the branch', async t => {
  for (const isVerified of [false, true]) {
    const request = { stack: 'shop', branch: 'main', paths: [], pin: { commit: first, isVerified } }
    const checkout = await runner().checkOut(remote, request, signal)
    t.match(checkout, { commit: first, subject: 'First' })
    const source = join(directory, readdirSync(directory)[0] ?? '')
    t.equal(readFileSync(join(source, 'shop/app/main.js'), 'utf8'), 'one')
    await checkout.remove()
  }
})

t.test('rejects a commit that exceeds a limit, and leaves nothing behind', async t => {
  repository.commit('Grow', { large: randomBytes(2 ** 21).toString('hex') })
  for (const [limits, message] of [
    [{ fetchedBytes: 2 ** 20 }, /download is larger than 1 MiB/],
    [{ checkoutBytes: 2 ** 20 }, /files are larger than 1 MiB/],
    [{ entries: 3 }, /more than 3 files/],
  ] as const)
    await t.rejects(checkOut(runner(limits)), { code: 'InvalidArgument', message })
  await t.rejects(checkOut(runner({}, { minFreeBytes: 2 ** 60 })), /too little space/)
  t.same(readdirSync(directory), [])
  repository.commit('Shrink', { large: null })
})

t.test('a deploy reads nothing outside the checkout', async t => {
  const service = (settings: string): string => `services:\n  web: { image: web, ${settings} }\n`
  const outside = /is outside the repository/
  const cases = [
    [service(`env_file: ${marker}`), outside],
    [service('env_file: link'), outside],
    [`include: [../.git/config]\n${service('init: true')}`, outside],
    [`secrets: { a: { file: /etc/hosts } }\n${service('secrets: [a]')}`, outside],
    [service('volumes: ["../../usr:/host:ro"]'), outside],
    [service('volumes: ["./themes:/themes:ro"]'), /themes\/dark is a Git submodule/],
    [service('volumes: ["./media:/media"]'), /media\/logo.png is stored in Git LFS/],
    [service('user: "${SOPS_AGE_KEY:?unset $NODE_OPTIONS $SKEIN_COMMIT}"'), /unset \*\*\* \w{40}/],
  ] as const
  repository.git('update-index', '--add', '--cacheinfo', `160000,${first},themes/dark`)
  repository.commit('Reach out', {
    ...Object.fromEntries(cases.map(([text], index) => [`${index}.yml`, text])),
    link: { linkTo: marker },
    'media/logo.png': `version https://git-lfs.github.com/spec/v1\noid sha256:${'0'.repeat(64)}\nsize 9\n`,
  })
  const lines: string[] = []
  const request = {
    stack: 'shop',
    files: [],
    profiles: [],
    message: '',
    builds: { kept: 'image' },
    token: 'SKNUSR-attempt',
    ageKey: 'AGE-SECRET-KEY-1',
    registryAuth: '',
    variables: { NODE_OPTIONS: '--no-such-option', PATH: '/none', SKEIN_PROGRESS: 'none' },
    onLine: (line: string) => void lines.push(line),
  }
  const checkout = await checkOut()
  for (const [index, [text, error]] of cases.entries()) {
    const result = await checkout.deploy({ ...request, files: [`${index}.yml`] }, signal)
    t.match(result, { error, isTransient: false, builds: request.builds }, text)
  }
  t.match(lines.join('\n'), outside)
  t.notMatch(lines.join('\n'), /outside-the-checkout|SKNUSR|AGE-SECRET/)
  await checkout.remove()
  const off = await checkOut(runner({}, { apiListen: 'off' }))
  await t.rejects(off.deploy(request, signal), /--api-listen off/)
})

t.test('names the package of a missing program', async t => {
  const { PATH } = process.env
  process.env['PATH'] = base
  const heads = runner().heads(remote, [''], signal)
  process.env['PATH'] = PATH
  await t.rejects(heads, /git is not installed on the leader; install the git package/)
})
