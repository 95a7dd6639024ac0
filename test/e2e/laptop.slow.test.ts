// Goal: every command in docs/operations/remote.md works as printed, on a machine without a daemon
// or engine.
// Method: one manager with a real engine and an SSH server. The npm package's launcher, ssh and
// docker run on the lab's external client host. Prompts are answered through a pseudo-terminal.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t, { type Test } from 'tap'
import { ensurePackages } from '../lab/install.ts'
import type { Host } from '../lab/lab.ts'
import { type RunResult, runOk } from '../lab/run.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { ManualPage } from '../support/manual-page.ts'

const PASSWORD = 'correct horse battery'
const LIMIT_MS = 120_000
const COMPOSE = `name: shop
services:
  web: { build: { context: ., args: [TEXT] }, volumes: ['./site:/site'] }
`
const DOCKERFILE = `FROM skein/tools:1
ARG TEXT
RUN echo $TEXT > /text
STOPSIGNAL SIGKILL
CMD ["httpd", "-f", "-p", "80", "-h", "/site"]
`

await ensurePackages(['openssh-client', 'openssh-server'])
const page = new ManualPage('docs/operations/remote.md')
const cluster = await clusterFor(t, 'laptop', { hosts: 1, encrypted: true })
const h1 = cluster.lab.host('h1')
const { client } = cluster.lab
const path = (...parts: readonly string[]): string => join(h1.dir, 'laptop', ...parts)
for (const name of ['bin', 'home', 'tmp', 'shop/site']) mkdirSync(path(name), { recursive: true })
symlinkSync(resolve('deploy/skein.mjs'), path('bin/skein'))
writeFileSync(path('shop/compose.yml'), COMPOSE)
writeFileSync(path('shop/Dockerfile'), DOCKERFILE)
writeFileSync(path('shop/site/index.html'), 'hello')

const searchPath = (host: Host): string => `${path('bin')}:${host.env()['PATH']}`
const envOf = (host: Host): Record<string, string> => ({
  PATH: searchPath(host),
  NO_COLOR: '1',
  NODE_OPTIONS: '',
  ...(host === client && {
    HOME: path('home'),
    TMPDIR: path('tmp'),
    XDG_CONFIG_HOME: '',
    DOCKER_HOST: '',
  }),
})

const found = new Set<string>()

/** Returns a command from the page, with the lab's address and SSH account. */
function typed(command: string): string {
  if (!found.has(command)) found.add(page.typed(command))
  return command.replace('ann@', 'root@').replace('10.0.0.1', h1.address)
}

const attempt = (script: string, env: object = {}, host = client): Promise<RunResult> =>
  host.exec(['bash', '-eo', 'pipefail', '-c', script], {
    cwd: path('shop'),
    timeoutMs: LIMIT_MS,
    env: { ...envOf(host), ...env },
  })

async function run(script: string, env?: object, host?: Host): Promise<string> {
  const { code, stdout, stderr } = await attempt(script, env, host)
  if (code !== 0) throw new Error(`${script} exited with ${code}: ${stderr}${stdout}`)
  return stdout.trim()
}

/** Runs a command on a terminal, and types each reply after its prompt has appeared. */
async function converse(
  host: Host,
  command: string,
  replies: readonly (readonly [prompt: string, reply: string])[],
): Promise<{ readonly code: unknown; readonly screen: string }> {
  const [file = '', ...args] = host.command(['script', '-qec', command, '/dev/null'])
  const env = { ...process.env, ...host.env(), ...envOf(host) }
  const child = spawn(file, args, { env, timeout: LIMIT_MS })
  const left = [...replies]
  let screen = ''
  let read = 0
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    screen += text
    const [prompt, reply] = left[0] ?? []
    if (prompt === undefined || !screen.includes(prompt, read)) return
    read = screen.length
    left.shift()
    child.stdin.write(`${reply}\r`)
  })
  const [code] = await once(child, 'close')
  return { code, screen }
}

async function startSshServer(): Promise<void> {
  for (const key of ['host-key', 'key'])
    await runOk(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', path(key)])
  const lines = (name: string, ...content: readonly string[]): void =>
    writeFileSync(path(name), `${content.join('\n')}\n`, { mode: 0o700 })
  lines(
    'sshd_config',
    `ListenAddress ${h1.address}`,
    `HostKey ${path('host-key')}`,
    `AuthorizedKeysFile ${path('key.pub')}`,
    'PidFile none',
    'AllowUsers root',
    'StrictModes no',
    'PasswordAuthentication no',
    'KbdInteractiveAuthentication no',
    'UsePAM yes',
    'DisableForwarding yes',
    `ForceCommand PATH=${searchPath(h1)} exec ${path('shell')}`,
  )
  // Shell profiles often print a greeting. Skein ignores it, but Docker does not.
  lines(
    'shell',
    '#!/bin/sh',
    'case $SSH_ORIGINAL_COMMAND in skein*) echo Welcome ;; esac',
    'exec sh -c "$SSH_ORIGINAL_COMMAND"',
  )
  lines('known_hosts', `${h1.address} ${readFileSync(path('host-key.pub'), 'utf8')}`)
  lines('ssh_config', `IdentityFile ${path('key')}`, `UserKnownHostsFile ${path('known_hosts')}`)
  // ssh takes the location of its configuration from the account, not from HOME.
  lines('bin/ssh', '#!/bin/sh', `exec /usr/bin/ssh -F ${path('ssh_config')} "$@"`)
  await h1.exec(['mkdir', '-p', '/run/sshd'])
  await h1.spawn(['/usr/sbin/sshd', '-D', '-e', '-f', path('sshd_config')], {
    logFile: path('sshd.log'),
  })
  await until(
    async () => (await attempt(`ssh root@${h1.address} true`)).code === 0,
    30_000,
    () => readFileSync(path('sshd.log'), 'utf8'),
  )
}

/** Opens a shell, copies a file and forwards a port, and expects `content` in each. */
async function reachesTask(t: Test, content: string): Promise<void> {
  const { code, screen } = await converse(client, typed('skein exec -it shop_web sh'), [
    ['# ', 'cat /site/index.html; exit 7'],
  ])
  t.equal(code, 7, screen)
  t.match(screen, content)
  t.equal(await run('head -c 9000000 /dev/zero | skein exec -i shop_web wc -c'), '9000000')
  const copy = typed('skein cp shop_web.1:/site/index.html .')
  t.equal(await run(`${copy} >&2; cat index.html`), content)
  const forwarded = `coproc { exec ${typed('skein port-forward shop_web 8080:80')}; }
    trap 'kill $COPROC_PID; wait' EXIT
    read -r line <&\${COPROC[0]}
    node -e 'fetch("http://127.0.0.1:8080").then(reply => reply.text()).then(console.log)'`
  t.equal(await run(forwarded), content)
}

const LOGIN = [
  ['Username', 'ann'],
  ['Password: ', PASSWORD],
] as const
const WEB = '$(docker --context prod ps -q --filter name=shop_web)'

t.test('logs in by IP address after confirming the fingerprint', async t => {
  const created = await converse(h1, typed('skein user create --role operator --password ann'), [
    ['password: ', PASSWORD],
    ['confirm password: ', PASSWORD],
  ])
  t.equal(created.code, 0, created.screen)
  const fingerprint = await run(typed('skein swarm ca --fingerprint'), {}, h1)
  const login = typed('skein login --name prod https://10.0.0.1')
  const interrupted = await converse(client, login, [['[y/N]', '\x03']])
  t.equal(interrupted.code, 130, interrupted.screen)
  const { code, screen } = await converse(client, login, [['[y/N]', 'y'], ...LOGIN])
  t.equal(code, 0, screen)
  t.match(screen, fingerprint)
  t.notMatch(screen, PASSWORD)
  t.match(await run(typed('skein service ls')), /^ID +NAME/)
})

t.test('builds and deploys without a local engine, and sets up Docker', async t => {
  await run(typed('skein deploy -f compose.yml'), { TEXT: 'https' })
  await run(typed('skein context docker prod'))
  t.match(await run(typed('docker --context prod ps')), /shop_web\.1/)
  t.equal(await run(`docker --context prod exec ${WEB} cat /text /site/index.html`), 'https\nhello')
  const privileged = await attempt('docker --context prod run --privileged skein/tools:1 true')
  t.match(privileged.stderr, /permission denied/, "Docker has the user's permissions")
  await reachesTask(t, 'hello')
})

t.test('a new login renews the Docker context', async t => {
  const { code, screen } = await converse(client, typed('skein login'), LOGIN)
  t.equal(code, 0, screen)
  t.match(await run('docker --context prod ps'), /shop_web\.1/)
})

t.test('connects over SSH', async t => {
  await startSshServer()
  t.match(await run(typed('skein -H ssh://ann@10.0.0.1 node ls')), /h1 +Ready/)
  await run(typed('skein context create --host ssh://ann@10.0.0.1 staging'))
  await run(typed('skein context use staging'))
  t.match(await run(typed('skein context ls')), /^prod +https:\S+ +ann .*\nstaging \* +ssh:/m)
  writeFileSync(path('shop/site/index.html'), 'changed')
  await run('skein deploy -f compose.yml', { TEXT: 'ssh' })
  await run('skein context docker')
  t.equal(await run(`docker -c staging exec ${WEB} cat /text /site/index.html`), 'ssh\nchanged')
  await reachesTask(t, 'changed')
  t.match(await attempt(`skein -H ssh://nobody@${h1.address} ps`), {
    code: 1,
    stderr: /Permission denied \(publickey\)[^]*check that you can log in with: ssh nobody@/,
  })
  t.same(readdirSync(path('tmp')), [], 'no temporary socket is left behind')
})

t.test('switches and removes contexts, and logs out', async t => {
  t.match(await run(typed('skein --context prod service ls')), /shop_web/)
  await run(typed('skein context use default'))
  await run(typed('skein context rm staging'))
  t.equal(await run('docker context ls -q'), 'default\nprod')
  await run(typed('skein logout'), { SKEIN_CONTEXT: 'prod' })
  t.match(await attempt('docker --context prod ps'), { code: 1, stderr: /log in again/ })
})

t.test('a CI job uses a token or a password', async t => {
  const TOKEN = await run(typed('skein token create --role deployer --expiry 2160h ci'), {}, h1)
  const env = { TOKEN, PASSWORD, SKEIN_CONFIG_DIR: path('ci') }
  const plain = typed('SKEIN_HOST=https://10.0.0.1 SKEIN_TOKEN=$TOKEN skein service ls')
  t.match(await run(plain, env), /shop_web/)
  const withToken = typed('echo "$TOKEN" | skein login --token-stdin https://10.0.0.1')
  t.match(await run(withToken, env), /as ci until/)
  writeFileSync(path('shop/ca.pem'), await cluster.run(h1, 'swarm', 'ca'))
  const withPassword = typed(
    'echo "$PASSWORD" | skein login --username ann --password-stdin --ca-file ca.pem https://10.0.0.1',
  )
  t.match(await run(withPassword, { ...env, SKEIN_CONFIG_DIR: path('ci2') }), /as ann until/)
})

t.test('every command on the page was run', async t => t.same(page.left(), []))
