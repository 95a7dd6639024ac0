// Goal: `skein run` works for services that do not run, on the node that has their data; it passes
// data and exit codes through unchanged; and it runs at most once and leaves nothing behind.
// Method: three managers with real engines. The subtests build on each other.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { type ProcessOptions, type ProcessResult, runProcess } from './commands/process.ts'

const COMPOSE = `
x-common: &common
  image: skein/tools:1
  stop_signal: SIGKILL
services:
  web:
    <<: *common
    hostname: front
    command: sleep 1000
    volumes: [/kept]
  app:
    <<: *common
    command: sh -c 'echo crashed >> /data/log; exit 1'
    environment: { MODE: live }
    secrets: [key]
    volumes: [data:/data]
    deploy: { placement: { constraints: [node.hostname!=h1] } }
secrets:
  key: { file: key }
volumes:
  data:
`
const WAIT_MS = 60_000

const cluster = await clusterFor(t, 'run', { managers: 3 })
const [h1, h2] = cluster.lab.hosts as readonly [Host, Host]
const skein = (...args: string[]): Promise<string> => cluster.run(h1, ...args)
const run = (args: string[], options: ProcessOptions = {}, on = h2): Promise<ProcessResult> =>
  runProcess(on, cluster.command('run', ...args), options)
const sh = (service: string, script: string): string[] => [service, 'sh', '-c', script]
const jobs = async (): Promise<string[]> =>
  (await skein('service', 'ls')).match(/\S+-run-\S+/g) ?? []
const untilShown = (pattern: RegExp, ...args: string[]): Promise<unknown> =>
  until(
    async () => pattern.test((await cluster.skein(h1, ...args)).stdout),
    WAIT_MS,
    () => skein(...args),
  )

writeFileSync(join(h1.dir, 'key'), 'sesame')
writeFileSync(join(h1.dir, 'compose.yaml'), COMPOSE)
await skein('deploy', '--detach', '--name', 'shop', '-f', join(h1.dir, 'compose.yaml'))
await untilShown(/Running/, 'ps', 'shop_web')
await untilShown(/Failed/, 'ps', 'shop_app')

t.test('Ctrl-C reaches the command', async t => {
  const script = 'trap "echo bye; exit 9" INT; echo up; while :; do sleep 0.1; done'
  const result = await run(sh('shop_web', script), { stop: { after: /up/, signal: 'SIGINT' } })
  // On a busy machine, the command may be stopped before it has reacted.
  t.ok(result.exit === 130 || (result.exit === 9 && result.stdout === 'up\nbye\n'), { result })
  t.strictSame(await jobs(), [])
})

t.test('input needs -i or -T, and is not dropped silently', async t => {
  const piped = (flags: string) =>
    h2.exec([
      'bash',
      '-c',
      `echo data | "$@" ${flags} shop_web cat`,
      '-',
      ...cluster.command('run'),
    ])
  t.match(await piped('--rm -T'), { code: 0, stdout: /^data\n$/ })
  t.match(await piped(''), { code: 0, stdout: /^$/, stderr: /add -i/ })
})

t.test("an attached command does not make its stack's logs incomplete", async t => {
  const running = run(['--timeout', '4s', ...sh('shop_web', 'trap exit TERM; sleep 100 & wait')])
  await untilShown(/-run-\S+ .*Running/, 'stack', 'ps', 'shop')
  t.match(await cluster.skein(h1, 'logs', '--strict', 'shop'), { code: 0 })
  t.match(await running, { exit: 125, stderr: /stopped after 4s/ })
})

t.test('a crash-looping service, and one without replicas', async t => {
  const script = 'echo $MODE $(cat /run/secrets/key) $(head -n 1 /data/log); echo oh >&2; exit 42'
  const expected = { exit: 42, stdout: 'live sesame crashed\n', stderr: 'oh\n' }
  t.match(await run(sh('shop_app', script)), expected)
  await skein('service', 'scale', '--detach', 'shop_app=0')
  t.match(await run(sh('shop_app', script)), expected)
})

t.test("the command shares the service's anonymous volume, but not its names", async t => {
  const script =
    'echo new > /kept/file; hostname -i; for name in web front; do nslookup -type=a $name. | tail -n +3; done'
  const { stdout } = await run(sh('shop_web', script))
  const [own = '', ...answers] = stdout.match(/\d+\.\d+\.\d+\.\d+/g) ?? []
  t.equal(answers.length, 2, 'each name has one address', { stdout })
  t.notOk(answers.includes(own))
  const read = cluster.command('exec', 'shop_web', 'cat', '/kept/file')
  t.match(await runProcess(h1, read, {}), { stdout: 'new\n' })
})

t.test('a service outside a stack keeps what it has stored in an anonymous volume', async t => {
  const options = ['--name', 'lone', '--stop-signal', 'SIGKILL', '--mount', 'type=volume,dst=/kept']
  const script = 'echo start >> /kept/log; exec sleep 1000'
  await skein('service', 'create', ...options, 'skein/tools:1', 'sh', '-c', script)
  await skein('service', 'update', '--force', 'lone')
  const read = cluster.command('exec', 'lone', 'cat', '/kept/log')
  t.match(await runProcess(h1, read, {}), { stdout: 'start\nstart\n' })
  await skein('service', 'rm', 'lone')
})

t.test('binary data passes through unchanged, also over HTTPS', async t => {
  await cluster.untilHttpsListens(h2)
  const token = await skein('token', 'create', '--role', 'operator', 'laptop')
  const env = { SKEIN_HOST: `https://${h2.address}:2443`, SKEIN_TOKEN: token }
  const script = 'head -c 10000000 /dev/urandom > "$0" && "$@" < "$0" | cmp - "$0" && echo same'
  const cat = cluster.command('run', '-i', 'shop_app', 'cat')
  const argv = ['sh', '-c', script, join(h1.dir, 'random'), ...cat]
  t.match(await runProcess(cluster.lab.client, argv, { env }), { exit: 0, stdout: 'same\n' })
})

t.test('a detached command keeps its output and exit code', async t => {
  const name = (await run(['--detach', ...sh('shop_web', 'echo done; exit 3')])).stdout.trim()
  await untilShown(/exit(?:ed with)? code 3|\s3\s/, 'job', 'history', name)
  t.match(await skein('logs', name), /done/)
  await skein('service', 'rm', '--detach', name)
})

t.test("a CPU limit above the node's cores is lowered in every kind of container", async t => {
  const cores = Number(await h1.docker('info', '--format', '{{.NCPU}}'))
  const flags = [
    '--limit-cpu',
    '999',
    '--stop-signal',
    'SIGKILL',
    '--constraint',
    'node.hostname==h1',
  ]
  const create = (name: string, ...args: string[]): Promise<string> =>
    skein('service', 'create', '--name', name, ...flags, ...args)
  await create('wide', '--before', 'true', 'skein/tools:1', 'sleep', '999')
  await create('wide-job', '--mode', 'replicated-job', 'skein/tools:1', 'true')
  t.match(await run(['wide', 'true']), { exit: 0 })
  t.match(await skein('service', 'inspect', 'wide'), /"NanoCPUs": 999000000000/)
  const limitOf = async (name: string): Promise<number> =>
    Number(await h1.docker('inspect', '--format', '{{.HostConfig.NanoCpus}}', name.trim())) / 1e9
  t.equal(await limitOf(await h1.docker('ps', '-q', '--filter', 'name=wide.1')), cores)

  const docker = (line: string) =>
    h2.exec(['docker', ...line.split(' ')], {
      env: { DOCKER_HOST: 'unix:///run/skein/skein.sock' },
    })
  const created = await docker(
    'create --name box --cpus 999 -e constraint:node==h1 skein/tools:1 true',
  )
  t.match(created, { code: 0, stderr: /limit of 999 CPUs was lowered/ })
  for (const [given, applied] of [
    [0.5, 0.5],
    [998, cores],
  ]) {
    t.match(await docker(`update --cpus ${given} box`), { code: 0 })
    t.equal(await limitOf('box'), applied)
  }
  await docker('rm box')
  await skein('service', 'rm', 'wide', 'wide-job')
})

t.test("a dependent starts after the engine's first passing probe", async t => {
  const create = (name: string, ...flags: string[]): Promise<string> =>
    skein(
      'service',
      'create',
      '--name',
      name,
      '--constraint',
      'node.hostname==h1',
      '--stop-signal',
      'SIGKILL',
      ...flags,
      'skein/tools:1',
      'sleep',
      '999',
    )
  const timeOf = async (name: string, field: string): Promise<number> => {
    const id = (await h1.docker('ps', '-q', '--filter', `name=${name}.1`)).trim()
    return Date.parse(JSON.parse(await h1.docker('inspect', '--format', `{{json ${field}}}`, id)))
  }
  await Promise.all([
    create('broker', '--health-cmd', 'true', '--health-interval', '8s'),
    create('consumer', '--depends-on', 'broker=healthy'),
  ])
  const probedMs = await timeOf('broker', '(index .State.Health.Log 0).End')
  t.ok((await timeOf('consumer', '.State.StartedAt')) > probedMs)
  await skein('service', 'rm', 'consumer', 'broker')
})

t.test('a command is stopped at its timeout', async t => {
  const result = await run(['--timeout', '1s', 'shop_web', 'sleep', '999'])
  t.match(result, { exit: 125, stderr: 'stopped after 1s' })
})

t.test('a command outlives the leader, and fails with its node', async t => {
  const home = /\bh[23]\b/.exec(await skein('volume', 'ls'))?.[0] ?? ''
  const [lost, other] = [home, home === 'h2' ? 'h3' : 'h2'].map(name => cluster.lab.host(name))
  if (!lost || !other) throw new Error('the volume has no node')
  const output = join(h1.dir, 'output')
  const script = 'while :; do echo tick; sleep 0.2; done'
  const argv = ['sh', '-c', '"$@" > "$0" 2>&1', output, ...cluster.command('run')]
  writeFileSync(output, '')
  const running = runProcess(other, [...argv, ...sh('shop_app', script)], {})
  const read = (): string => readFileSync(output, 'utf8')
  await until(async () => read().includes('tick'), WAIT_MS, read)
  // Restarting all managers but the client's includes the leader or removes its quorum.
  for (const host of [h1, lost]) await cluster.stopDaemon(host)
  await Promise.all([h1, lost].map(host => cluster.startDaemon(host)))
  await until(async () => /reconnected.*\ntick/.test(read()), WAIT_MS, read)
  await lost.kill()
  t.equal((await running).exit, 125)
  t.match(read(), `node ${home} is down, so the result of the command is unknown`)
})
