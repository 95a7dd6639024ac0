// Goal: a Git link builds in its sandbox, and a commit that changes no input of a build replaces no
// task, whatever has happened to the build cache, the base image or the image's name.
// Method: one manager with a real engine and a custom API certificate, and a real Gitea.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { connect } from '../../../cli/connection.ts'
import { type GitAttempt, GitState } from '../../../proto/index.ts'
import { systemClock as clock } from '../../../runtime/clock.ts'
import { systemRandom as random } from '../../../runtime/random.ts'
import type { Changes } from '../../lab/gitea-repository.ts'
import { Gitea } from '../../lab/gitea.ts'
import { Cluster, until } from '../../support/cluster.ts'
import { labFor } from '../../support/e2e.ts'
import { serverCertificate } from '../../support/server-certificate.ts'

const compose = (build = ''): string => `x-skein: { atomic: true }
services:
  web:
    build: { context: ., secrets: [key], ${build} }
    volumes: ['./data:/data']
    deploy: { update_config: { monitor: 1s } }
secrets:
  key: { environment: DOCKER_HOST }
`
const DOCKERFILE = `FROM shop-base:1
COPY start /start
RUN --mount=type=secret,id=key cp /run/secrets/key /key && date +%s > /built
STOPSIGNAL SIGKILL
CMD ["sh", "/start"]
`

const lab = await labFor(t, 'git-builds', 1)
const [h1] = lab.hosts
if (!h1) throw new Error('the lab has no host')
const { certificatePem, keyPem } = await serverCertificate('console.lab.test')
const [cert, key] = [join(h1.dir, 'api.crt'), join(h1.dir, 'api.key')]
writeFileSync(cert, certificatePem)
writeFileSync(key, keyPem)
const [cluster, gitea] = await Promise.all([
  Cluster.up(lab, { daemonArgs: ['--api-tls-cert', cert, '--api-tls-key', key] }),
  Gitea.start(lab.client),
  h1.docker('tag', 'skein/tools:1', 'shop-base:1'),
])
const repository = await gitea.createRepository('shop')
const api = await connect(cluster.socket(h1), {
  clock,
  random,
  interrupt: new AbortController().signal,
})
t.teardown(() => api.close())

async function outcome(commit: string): Promise<GitAttempt> {
  const link = async () => (await api.control.getGitLog({ stack: 'shop' })).status?.link
  return until(
    async () => {
      const attempt = (await link())?.attempt
      return attempt?.commit === commit && attempt.endedAtMs > 0 && attempt
    },
    30_000,
    async () => JSON.stringify(await link()),
  )
}
async function push(changes: Changes, state = GitState.GIT_SUCCEEDED): Promise<GitAttempt> {
  const commit = await repository.push('Change the shop', changes)
  await api.control.pollGit({ stack: 'shop' })
  const attempt = await outcome(commit)
  if (attempt.state !== state) throw new Error(`unexpected outcome: ${JSON.stringify(attempt)}`)
  return attempt
}
const task = (): Promise<string> => h1.docker('ps', '-q', '--filter', 'name=shop_web')
const read = async (path: string): Promise<string> => h1.docker('exec', await task(), 'cat', path)

t.test('builds a commit, with a secret from a variable of the link', async t => {
  const commit = await repository.push('Open the shop', {
    'compose.yml': compose(),
    Dockerfile: DOCKERFILE,
    start: 'sleep 1000',
    'data/prices': 'one',
    '.dockerignore': 'data\ndocs\n',
  })
  const spec = { annotations: { name: 'shop' }, url: repository.url, roles: ['operator'] }
  await api.control.linkGit({
    spec: { ...spec, caPem: readFileSync(gitea.caFile, 'utf8') },
    secrets: { token: await gitea.createToken(), variables: { DOCKER_HOST: 'only-a-variable' } },
  })
  const attempt = await outcome(commit)
  t.equal(attempt.state, GitState.GIT_SUCCEEDED, attempt.message)
  t.equal(await read('/key'), 'only-a-variable')
})

t.test('keeps the task after the cache is pruned and the base tag has moved', async t => {
  const before = await task()
  await h1.docker('builder', 'prune', '--all', '--force')
  await h1.docker('tag', 'shop-web', 'shop-base:1')
  const { output } = await push({ 'README.md': 'new', 'docs/a': 'new', 'data/prices': 'two' })
  t.match(output.join('\n'), /Reusing shop-web/)
  t.equal(await task(), before)
  t.equal(await read('/data/prices'), 'two', 'a tracked file in a data directory is updated')
})

t.test('a revert after a rollback returns to the image that is running', async t => {
  const built = await read('/built')
  await push({ start: 'exit 1' }, GitState.GIT_ROLLED_BACK)
  const isRestored = async (): Promise<boolean> => (await read('/built')) === built
  await until(isRestored, 20_000, () => 'the earlier image is not running')
  const before = await task()
  await push({ start: 'sleep 1000' })
  t.equal(await task(), before)
  t.equal(await read('/built'), built)
})

t.test('rejects a build that reaches outside the checkout, or that fails', async t => {
  const outside = { 'compose.yml': compose('additional_contexts: { host: /tmp }') }
  t.match((await push(outside, GitState.GIT_REJECTED)).message, /\/tmp is outside the repository/)
  const failing = { 'compose.yml': compose(), Dockerfile: `${DOCKERFILE}RUN false\n` }
  t.match((await push(failing, GitState.GIT_REJECTED)).message, /build of service web failed/)
})

t.test('an image that extends another image of the stack follows its changes', async t => {
  const extension = '  extension: { build: docs, deploy: { update_config: { monitor: 1s } } }\n'
  const before = await task()
  await push({
    'compose.yml': compose().replace('services:\n', `services:\n${extension}`),
    'docs/Dockerfile': 'FROM shop-web\nCOPY a /a\n',
    Dockerfile: DOCKERFILE,
  })
  t.equal(await task(), before, "building the extension leaves the base's task alone")
  await push({ start: 'sleep 2000' })
  const id = await h1.docker('ps', '-q', '--filter', 'name=shop_extension')
  t.equal(await h1.docker('exec', id, 'cat', '/start'), 'sleep 2000')
})
