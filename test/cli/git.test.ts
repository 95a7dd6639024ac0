// Goal: the git commands change only what is given, and report each attempt truthfully.
// Method: run them against the real control API, and write to the link what a leader would.
import t, { type Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { DeployState, type GitLink, GitState, ServiceResult, v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { StatusError } from '../../runtime/errors.ts'
import { realControl, serveControl } from './real-control.ts'

const URL = 'https://git.example.com/acme/shop.git'
const [OLD, NEW] = ['a'.repeat(40), 'b'.repeat(40)]

type Step = Parameters<typeof make<typeof v1.GitLink>>[1] | StatusError

async function linked(t: Test, ...flags: string[]) {
  const cli = await realControl(t)
  await cli.store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  cli.files.set('token', '\uFEFFhush\r\n')
  const first = await cli.skein(
    ...`git link shop ${URL} --role deployer --token-file token --detach`.split(' '),
    ...flags,
  )
  const stored = (): GitLink => cli.store.view(tx => tx.list('link'))[0] as GitLink
  const change = (changes: Partial<GitLink>) =>
    cli.store.update(tx => tx.update('link', { ...stored(), ...changes }))
  /** Runs a command for which each read of the log returns the next step. */
  const play = async (line: string, steps: Step[], rollback = DeployState.DEPLOY_SUCCEEDED) => {
    const getGitLog: typeof cli.control.getGitLog = async () => {
      const step = steps.length > 1 ? steps.shift() : steps[0]
      if (step instanceof StatusError) throw step
      return make(v1.GitLinkResponse, { status: { link: { spec: stored().spec, ...step } } })
    }
    const services = [{ name: 'shop_web', result: ServiceResult.SERVICE_FAILED }]
    const revisions = [
      { number: 1, outcome: { state: DeployState.DEPLOY_AWAITING_PROMOTION } },
      { number: 2, outcome: { state: DeployState.DEPLOY_ROLLED_BACK, services } },
      { number: 3, outcome: { state: rollback }, commit: OLD },
    ]
    const listStackRevisions = async () => make(v1.ListStackRevisionsResponse, { revisions })
    const path = await serveControl(t, { ...cli.control, getGitLog, listStackRevisions }, {})
    return cli.skein('-H', `unix://${path}`, ...line.split(' '))
  }
  return { ...cli, first, stored, change, play }
}

const attempt = (state: GitState, fields: object = {}) => ({
  attempt: { number: 2, commit: NEW, generation: 99, state, ...fields },
})

t.test('link stores clean credentials, and later changes only what is given', async t => {
  const flags = '--branch live --watch app --api-url https://git.example.com/api -e A=1 -e B=2'
  const { skein, files, first, stored } = await linked(t, ...flags.split(' '))
  t.match(first, { code: 0, stdout: `once: ${stored().secrets?.webhookSecret}\n` })
  files.set('env', '\uFEFFC="x y"\r\nA=3\r\n')
  const second = await skein(...'git link shop -d --env-file env --env-rm B --watch'.split(' '), '')
  t.same(second, { code: 0, stdout: `shop is linked to live of ${URL}\n`, stderr: '' })
  t.has(stored(), { spec: { branch: 'live', roles: ['deployer'] }, secrets: { token: 'hush' } })
  t.same([stored().spec?.watch, stored().secrets?.variables], [[], { A: '3', C: 'x y' }])
  await skein('git', 'link', 'shop', 'https://other.example.com/shop.git', '-d')
  t.equal(stored().spec?.apiUrl, '', "the new host's token must not go to the former host")
})

t.test("link accepts GitLab's signing token as the webhook secret", async t => {
  const { skein, files, stored } = await linked(t)
  t.match(stored().secrets?.webhookSecret, /^whsec_.{43}=$/, "GitLab's API requires this form")
  const line = 'git link shop -d --webhook-secret-file hook'.split(' ')
  const token = `whsec_${btoa('k'.repeat(32))}`
  files.set('hook', `${token} \r\n`)
  t.match(await skein(...line), { code: 0 })
  t.match(await skein(...line, '--renew-webhook-secret'), { stderr: 'not both' })
  files.set('hook', 'whsec_****************')
  t.match(await skein(...line), { stderr: 'a complete signing token' })
  t.equal(stored().secrets?.webhookSecret, token)
})

t.test('link stores the credentials of docker login', async t => {
  const { skein, files, stored } = await linked(t)
  const line = 'git link shop -d --with-registry-auth'.split(' ')
  files.set('/root/.docker/config.json', '{}')
  t.match(await skein(...line), { code: 1, stderr: 'no registry credentials' })
  const auths = { 'registry.example': { auth: btoa('me:pass') } }
  files.set('/root/.docker/config.json', JSON.stringify({ auths, proxies: {} }))
  await skein(...line)
  t.same(JSON.parse(stored().secrets?.registryAuth ?? ''), { auths })
})

t.test('link rejects bad input without repeating a password', async t => {
  const { skein } = await linked(t)
  for (const [line, stderr] of [
    ['shop https://me:hush@git.example.com/a.git', 'must not contain credentials'],
    ['https://me:hush@git.example.com/a.git', "the stack's name"],
    ['shop --token-file empty', 'empty is empty'],
    ['shop --token-file - --env-file -', 'only one of the files'],
    ['shop --env UNSET', 'UNSET has no value'],
    ['blog', 'a URL is required'],
  ] as const) {
    const result = await skein('git', 'link', ...line.split(' '))
    t.match(result, { code: 125, stderr }, line)
    t.notMatch(result.stderr, 'hush')
  }
})

t.test('sync prints each line once, across an outage and a repeated attempt', async t => {
  const { play } = await linked(t)
  const result = await play('git sync shop', [
    attempt(GitState.GIT_REJECTED, { number: 1, generation: 1, output: ['earlier'] }),
    attempt(GitState.GIT_DEPLOYING, { subject: 'Fix\nError: \u001b[2J', output: ['one'] }),
    new StatusError('Unavailable', 'no leader'),
    attempt(GitState.GIT_DEPLOYING, { output: ['one', 'two'] }),
    attempt(GitState.GIT_DEPLOYING, { output: ['five'], droppedLines: 4 }),
    attempt(GitState.GIT_SUCCEEDED, { number: 3, output: ['again'], revision: 3 }),
  ])
  t.equal(result.code, 0)
  t.same(result.stdout.split('\n'), [
    String.raw`Attempt 2: commit bbbbbbb (Fix\nError: \x1b[2J)`,
    '  one',
    '  two',
    '  (2 lines omitted)',
    '  five',
    'Attempt 3: commit bbbbbbb',
    '  again',
    'shop is up at commit bbbbbbb.',
    '',
  ])
})

t.test('sync explains why --force did not apply to an untried commit', async t => {
  const { play, change } = await linked(t)
  for (const [commit, line, isExplained] of [
    [OLD, 'git sync shop --force', true],
    [OLD, 'git sync shop', false],
    [NEW, 'git sync shop --force', false],
  ] as const) {
    await change({ attempt: make(v1.GitAttempt, { commit, state: GitState.GIT_REJECTED }) })
    const { stderr } = await play(line, [attempt(GitState.GIT_REJECTED, { message: 'risky' })])
    t.equal(stderr.includes('--force did not apply'), isExplained, stderr)
  }
})

t.test('sync has the exit codes of deploy', async t => {
  const { play } = await linked(t)
  const rolledBack = attempt(GitState.GIT_ROLLED_BACK, { revision: 2 })
  for (const [step, code, text] of [
    [attempt(GitState.GIT_ROLLING_OUT, { revision: 1 }), 0, 'awaiting promotion'],
    [attempt(GitState.GIT_REJECTED, { message: 'bad file' }), 1, 'rejected: bad file'],
    [{ checkError: 'refused', errorGeneration: 99 }, 1, 'repository of shop: refused'],
    [{ checkError: 'from an earlier sync', errorGeneration: 1 }, 3, 'timed out'],
    [rolledBack, 4, 'rolled back: shop_web failed'],
    [{ ...attempt(GitState.GIT_CANCELLED), paused: 'a user paused it' }, 5, 'git resume shop'],
  ] as const) {
    const result = await play('git sync shop --timeout 10ms', [step])
    t.equal(result.code, code, text)
    t.match(result.stdout + result.stderr, text)
  }
  t.match(await play('git sync shop', [rolledBack], DeployState.DEPLOY_FAILED), { code: 7 })
})

t.test('sync needs no permission to read logs', async t => {
  const { play, change } = await linked(t)
  await change({ attempt: make(v1.GitAttempt, attempt(GitState.GIT_SUCCEEDED).attempt) })
  const denied = new StatusError('PermissionDenied', 'logs')
  t.match(await play('git sync shop', [denied]), { code: 0, stdout: 'shop is up' })
})

t.test('ls and logs show the outcome and its causes', async t => {
  const { skein, change } = await linked(t)
  const failed = attempt(GitState.GIT_REJECTED, { message: 'bad\nfile', output: ['reading'] })
  await change({
    attempt: make(v1.GitAttempt, failed.attempt),
    head: NEW,
    deployedCommit: OLD,
    reportError: 'HTTP 403',
  })
  const [, row, ...causes] = (await skein('git', 'ls')).stdout.trimEnd().split('\n')
  t.match(row, /^shop +\(default\) +bbbbbbb +rejected, changed by hand/)
  t.same(causes, [
    'shop: commit bbbbbbb rejected: bad; file',
    'shop: the commit status was not accepted: HTTP 403',
  ])
  t.match((await skein('git', 'logs', 'shop')).stdout, '  reading\nAttempt 2: rejected: bad; file')
  await skein('git', 'pause', 'shop')
  const { stdout } = await skein('git', 'ls', '--format', 'json')
  t.has(JSON.parse(stdout), { Stack: 'shop', Newest: NEW, Outcome: 'paused', ChangedByHand: true })
  t.equal((await skein('git', 'ls', '-q')).stdout, 'shop\n')
  t.equal((await skein('__complete', '--', 'git', 'resume', '')).stdout, 'shop\n')
})

t.test("stack history shows a revision's commit", async t => {
  const { play } = await linked(t)
  t.match((await play('stack history shop', [])).stdout, /COMMIT[^]*^3 .* aaaaaaa /m)
  t.match((await play('stack history shop --format json', [])).stdout, `"Commit":"${OLD}"`)
})

t.test('sync reports the watch, and waits for it with --wait-watch', async t => {
  const { play } = await linked(t)
  const steps = () => [
    attempt(GitState.GIT_SUCCEEDED, { watched: true }),
    attempt(GitState.GIT_ROLLED_BACK, { revision: 2 }),
  ]
  t.match(await play('git sync shop', steps()), { code: 0, stderr: 'keep watching shop' })
  t.match(await play('git sync --wait-watch shop', steps()), { code: 4 })
})

t.test('without --role, or with an empty one, a link gets a role for its stack', async t => {
  const { skein, store } = await linked(t)
  await skein('git', 'link', 'blog', URL, '-d')
  await skein('git', 'link', 'shop', '--role', '', '-d')
  for (const name of ['blog', 'shop'])
    t.strictSame(store.view(tx => tx.resolve('link', name)).spec?.roles, [`git:${name}`])
})

t.test('history, logs --attempt and cancel work on the stored attempt', async t => {
  const { skein, change } = await linked(t)
  const building = attempt(GitState.GIT_DEPLOYING, { subject: 'Fix', output: ['step'] })
  await change({ attempt: make(v1.GitAttempt, building.attempt) })
  t.match(await skein('git', 'sync', '--cancel', 'shop'), {
    code: 0,
    stdout: 'Attempt 2: cancelled',
  })
  t.match((await skein('git', 'history', 'shop')).stdout, /^2 +bbbbbbb .*cancelled +Fix$/m)
  const logs = (...flags: string[]) => skein('git', 'logs', 'shop', '--attempt', ...flags)
  t.match((await logs('2')).stdout, '  step\nAttempt 2: cancelled: stopped by a user')
  t.match(await logs('1'), { code: 1, stderr: 'skein git history shop' })
  for (const flags of [['0'], ['x'], ['2', '--follow']])
    t.match(await logs(...flags), { code: 125 })
})

t.test('a sync whose build another sync ends waits for that one', async t => {
  const { play } = await linked(t)
  const replaced = { ...attempt(GitState.GIT_CANCELLED), generation: 100 }
  t.match(await play('git sync shop', [replaced, attempt(GitState.GIT_SUCCEEDED)]), { code: 0 })
})

t.test('sync --commit waits for that commit, even during a pause', async t => {
  const { skein, play } = await linked(t)
  await skein('git', 'pause', 'shop')
  const line = 'git sync shop --commit aaaaaaa'
  const paused = { paused: 'a user paused it', pin: { ignoresPause: true } }
  const done = { ...paused, ...attempt(GitState.GIT_SUCCEEDED, { commit: OLD }) }
  t.match(await play(line, [paused, done]), { code: 0, stdout: 'up at commit aaaaaaa' })
  t.match(await play('git link shop -e A=1', [done]), { code: 0, stdout: /stays paused[^]*is up/ })
  t.match(await play(line, [attempt(GitState.GIT_SUCCEEDED)]), { code: 1, stderr: 'superseded' })
})

t.test('sync --commit succeeds even if a queued commit starts between two polls', async t => {
  const { play, change } = await linked(t)
  const queued = attempt(GitState.GIT_DEPLOYING, { number: 3 })
  for (const [generation, code] of [
    [99, 0],
    [1, 1],
  ]) {
    const earlier = attempt(GitState.GIT_SUCCEEDED, { commit: OLD, generation })
    await change({ attempt: make(v1.GitAttempt, earlier.attempt) })
    t.match(await play('git sync shop --commit aaaaaaa', [queued]), { code })
  }
})
