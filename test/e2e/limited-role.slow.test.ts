// Goal: a role with only the view, logs, deploy and exec permissions on its stack can do its daily
// work from another machine, cannot see other stacks, and gets errors that specify the missing
// permission.
// Method: runs the real docker, Compose and skein commands with a token against a manager that is
// not the leader, on a cluster that also runs another team's stack.
import { spawn } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const IMAGE = 'skein/tools:1'
const PROJECT = `name: shop
services:
  web:
    image: ${IMAGE}
    command: [sh, -c, 'echo the shop is open; exec sleep 1000']
    stop_signal: SIGKILL
    volumes: ['data:/data', /cache]
volumes:
  data:
`
const STACK = `services:
  api:
    image: ${IMAGE}
    command: [sh, -c, 'echo the api is up; exec sleep 1000']
    stop_signal: SIGKILL
    environment: { MODE: live }
    volumes: ['files:/files']
    secrets: [shop_key]
    configs: [settings]
    ports: ['8080:80']
volumes:
  files:
secrets:
  shop_key: { external: true }
configs:
  settings: { file: ./value.txt }
`

const cluster = await clusterFor(t, 'limited-role', { hosts: 2 })
const [h1, h2] = cluster.lab.hosts as readonly [Host, Host]
const dir = join(h1.dir, 'team')
mkdirSync(dir, { recursive: true })
const permissions = ['view', 'logs', 'deploy', 'exec'].flatMap(each => ['--right', each])
await cluster.run(h1, 'role', 'create', ...permissions, '--stack', 'shop', 'shop')
await cluster.run(h1, 'user', 'create', '--role', 'shop', 'dev')
await cluster.run(h1, 'user', 'cert', '--out', dir, 'dev')
const token = (await cluster.run(h1, 'token', 'create', '--role', 'shop', 'team')).trim()
writeFileSync(join(dir, 'compose.yml'), PROJECT)
writeFileSync(join(dir, 'stack.yml'), STACK)
writeFileSync(join(dir, 'value.txt'), 'value')
const env = {
  DOCKER_HOST: `tcp://${h2.address}:2443`,
  DOCKER_TLS_VERIFY: '1',
  DOCKER_CERT_PATH: dir,
  DOCKER_CONFIG: dir,
  SKEIN_HOST: `https://${h2.address}:2443`,
  SKEIN_TOKEN: token,
  NO_COLOR: '1',
}

const shell = (line: string): string[] => [
  'sh',
  '-c',
  `exec ${line.replace(/^skein/, cluster.command().join(' '))}`,
]
const run = (line: string) => h1.exec(shell(line), { cwd: dir, env, timeoutMs: 60_000 })

/** Runs a command that must succeed, and returns its output. */
async function works(t: Test, line: string): Promise<string> {
  const { code, stdout, stderr } = await run(line)
  t.equal(code, 0, code === 0 ? line : `${line}: ${stderr}`)
  return stdout.trim()
}

/** Starts a long-running command. */
function start(t: Test, line: string) {
  const [file = '', ...args] = h1.command(shell(line), dir)
  const child = spawn(file, args, { env: { ...process.env, ...h1.env(), ...env }, detached: true })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', data => (output += data))
  let hasExited = false
  child.on('close', () => (hasExited = true))
  const signal = (name: NodeJS.Signals): void => {
    if (!hasExited && child.pid !== undefined) process.kill(-child.pid, name)
  }
  t.teardown(() => signal('SIGKILL'))
  const wait = (isDone: () => boolean, what: string): Promise<unknown> =>
    until(
      async () => isDone(),
      8_000,
      () => `${line} did not ${what}: ${output.slice(-3_000)}`,
    )
  return {
    output: () => output,
    signal,
    prints: (text: RegExp) => wait(() => text.test(output), `print ${text}`),
    exits: () => wait(() => hasExited, 'exit'),
  }
}

await until(
  async () => (await run('docker ps')).code === 0,
  15_000,
  () => 'h2 is not serving the HTTPS API',
)
const dockerEvents = start(t, 'docker events --since 1h')
const skeinEvents = start(t, 'skein events --since 1h')
const sleeper = ['--stop-signal', 'SIGKILL', IMAGE, 'sleep', '1000']
await cluster.run(h1, 'service', 'create', '--name', 'bank', '--mode', 'global', ...sleeper)

await t.test('Compose', async t => {
  const up = start(t, 'docker compose up')
  await up.prints(/the shop is open/)
  const logs = start(t, 'docker compose logs -f')
  await logs.prints(/the shop is open/)
  t.equal(await works(t, 'docker compose ps --services'), 'web')
  t.equal(await works(t, 'docker compose exec -T web echo hello'), 'hello')
  up.signal('SIGINT')
  await up.exits()
  t.notMatch(up.output() + logs.output(), /error|denied/i)
  t.equal(await works(t, 'docker compose ps -q'), '', 'Ctrl-C stops the containers')
  // Run these only after `up` has exited, because an attached Compose panics when a container is
  // removed right after it exits.
  t.equal(await works(t, 'docker compose run -T web echo kept'), 'kept')
  t.equal(await works(t, 'docker compose run -T --rm web echo removed'), 'removed')
  await works(t, 'docker compose down --remove-orphans')
  t.match(await works(t, 'docker volume ls -q'), /shop_data/)
  await works(t, 'docker compose up -d')
  await works(t, 'docker compose down -v')
  t.notMatch(await works(t, 'docker volume ls -q'), /shop_data/)
  await dockerEvents.prints(/volume destroy shop_data/)
  t.equal(await works(t, 'docker ps -aq'), '')
})

await t.test('docker run works without a container name', async t => {
  t.equal(await works(t, `docker run ${IMAGE} echo hello`), 'hello')
  t.match(await works(t, `script -qec 'docker run --rm -it ${IMAGE} tty' /dev/null`), /dev\/pts/)
  await works(t, `docker run --rm -v shop_x:/x ${IMAGE} sh -c 'echo saved > /x/file'`)
  t.equal(await works(t, `docker run --rm -v shop_x:/x -v /y ${IMAGE} cat /x/file`), 'saved')
  const id = await works(t, `docker run -d -v /anonymous ${sleeper.join(' ')}`)
  t.equal(await works(t, `docker stats --no-stream --no-trunc --format '{{.ID}}'`), id)
  const stats = start(t, `docker stats --no-trunc --format '{{.ID}} {{.Name}}'`)
  await stats.prints(new RegExp(id))
  t.notMatch(stats.output(), /bank/)
  await works(t, `docker rm -fv ${id}`)
  await dockerEvents.prints(new RegExp(`container destroy ${id}`))
})

await t.test("creates and removes objects whose names have the stack's prefix", async t => {
  for (const [cli, name] of [
    ['docker', 'shop_key'],
    ['skein', 'shop_other'],
  ]) {
    await works(t, `${cli} secret create ${name} value.txt`)
    await works(t, `${cli} config create ${name} value.txt`)
    await works(t, `${cli} volume create ${name}`)
    await works(t, `${cli} network create ${name}`)
  }
  for (const kind of ['secret', 'config', 'volume', 'network']) {
    await works(t, `docker ${kind} rm shop_other`)
    // Docker volume events come from engines, and a volume that was never mounted does not exist on
    // any engine.
    if (kind !== 'volume')
      await dockerEvents.prints(new RegExp(`${kind} (?:remove|destroy) .*shop_other`))
    await skeinEvents.prints(new RegExp(`${kind} remove shop_other`))
  }
})

await t.test("prune commands remove only the stack's objects", async t => {
  await cluster.run(h1, 'network', 'create', 'bank_spare')
  await h1.docker('volume', 'create', 'bank_spare')
  await h1.docker('create', '--name', 'bank_stopped', IMAGE, 'true')
  t.equal(await works(t, 'docker network prune -f'), 'Deleted Networks:\nshop_key')
  t.notMatch(await works(t, 'docker container prune -f --filter label=other'), /Deleted/)
  t.match(await works(t, 'docker container prune -f'), /Deleted Containers/)
  t.equal(await works(t, 'docker ps -aq'), '')
  t.match(await works(t, 'docker volume prune -af'), /shop_x/)
  t.match(await h1.docker('volume', 'ls', '-q'), /bank_spare/)
  t.match(await h1.docker('ps', '-a'), /bank_stopped/)
})

await t.test('skein commands work on the stack', async t => {
  await works(t, 'skein deploy --name shop stack.yml')
  const tasks = await works(t, 'skein ps')
  t.match(tasks, /shop_api/)
  t.notMatch(tasks, /bank/)
  t.match(await works(t, 'skein why shop_api.1'), /shop_api/)
  t.match(await works(t, 'skein logs shop_api'), /the api is up/)
  t.equal(await works(t, "skein exec shop_api sh -c 'httpd -h /files; echo $MODE'"), 'live')
  await works(t, 'skein cp value.txt shop_api.1:/files')
  t.equal(await works(t, 'docker exec shop_api.1 cat /files/value.txt'), 'value')
  const forward = start(t, 'skein port-forward shop_api 18080:80')
  await forward.prints(/Forwarding from 127/)
  t.equal(await works(t, 'curl -sS --noproxy "*" http://127.0.0.1:18080/value.txt'), 'value')
  forward.signal('SIGINT')
  await forward.exits()
  t.match(await cluster.run(h1, 'audit', '--format', 'json'), /"command":\["port-forward","80"\]/)
  t.match((await run('skein port-forward bank 80')).stderr, /no such service/)
  await works(t, 'skein stack rm shop')
  await skeinEvents.prints(/service remove shop_api/)
  await dockerEvents.prints(/service remove .*shop_api/)
  await dockerEvents.prints(/container destroy .*shop_api/)
})

await t.test('a permission error specifies the permission and the object', async t => {
  for (const [line, permission, object] of [
    ['docker volume create bank_data', 'deploy', 'bank_data'],
    ['docker network create bank_net', 'deploy', 'bank_net'],
    ['docker secret create bank_key value.txt', 'deploy', 'bank_key'],
    [`docker run --rm -v bank_data:/x ${IMAGE} true`, 'deploy', 'bank_data'],
    [`docker run --rm -v /etc:/x ${IMAGE} true`, 'host', '/etc'],
    ['docker system df', 'view', 'system/df'],
    ['skein deploy --name bank stack.yml', 'deploy', 'bank'],
    ['skein node update --availability drain h1', 'nodes', 'node '],
  ] as const) {
    const { code, stderr } = await run(line)
    t.not(code, 0, line)
    t.match(stderr, `"${permission}" permission`, `${line}: ${stderr}`)
    t.match(stderr, object, `${line}: ${stderr}`)
  }
})

await t.test(
  'event streams hide other stacks and close when the credentials are revoked',
  async t => {
    t.notMatch(dockerEvents.output() + skeinEvents.output(), /bank/)
    await cluster.run(h1, 'user', 'rm', 'dev')
    await cluster.run(h1, 'token', 'rm', 'team')
    await Promise.all([dockerEvents.exits(), skeinEvents.exits()])
  },
)

await t.test('a manager that has lost quorum closes shells on its local engine', async t => {
  await cluster.run(h1, 'user', 'create', '--role', 'admin', 'root')
  await cluster.run(h1, 'user', 'cert', '--out', dir, 'root')
  const id = await h2.docker('ps', '-q', '--filter', 'label=io.skein.service.name=bank')
  const session = start(t, `docker exec ${id} sh -c 'echo inside; sleep 1000'`)
  await session.prints(/inside/)
  await cluster.stopDaemon(h1, 'SIGKILL')
  await session.exits()
  t.match(session.output(), /has had no leader/)
})
