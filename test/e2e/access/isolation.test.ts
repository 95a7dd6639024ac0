// Goal: on a real cluster, a role that may deploy only its own stacks cannot access a host, another
// stack or a hidden value.
// Method: attempt each previously fixed privilege escalation over HTTPS with a real engine. An
// admin then sends the same request, to show that it failed only because of the missing permission.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { RunResult } from '../../lab/run.ts'
import { until } from '../../support/cluster.ts'
import { TeamClient, IMAGE, TEAM_PERMISSIONS, teamCluster } from './team.ts'

const PASSWORD = 'correct-horse'
/** The health check and the short monitor period let a deploy finish quickly. */
const IDLE = {
  image: IMAGE,
  command: ['sleep', '1000'],
  stop_signal: 'SIGKILL',
  healthcheck: { test: ['CMD', 'true'], interval: '300ms' },
  deploy: { update_config: { monitor: '1ms' } },
}
const NEEDS_HOST = /requires the "host" permission/
const CAPABILITIES = 'grep CapEff /proc/self/status'

const { cluster, host, root, role, client, containerOf, admin, team } = await teamCluster(t)

function succeeds(t: Test, { code, stdout, stderr }: RunResult): string {
  t.equal(code, 0, 'the command succeeds', { stderr })
  return stdout + stderr
}

function fails(t: Test, { code, stderr }: RunResult, reason: RegExp): void {
  t.not(code, 0, 'the command fails')
  t.match(stderr, reason)
}

const inside = async (service: string, command: string): Promise<string> =>
  (await host.docker('exec', await containerOf(service), 'sh', '-c', command)).trim()

await t.test('a privileged post_start or pre_stop hook requires the "host" permission', async t => {
  const hook = [{ command: ['sh', '-c', `${CAPABILITIES} > /hook`], privileged: true }]
  const file = (key: string) => ({ name: 'shop-hook', services: { x: { ...IDLE, [key]: hook } } })
  for (const key of ['post_start', 'pre_stop']) fails(t, await team.deploy(file(key)), NEEDS_HOST)
  t.notMatch(await root('service', 'ls'), /shop-hook/)
  succeeds(t, await admin.deploy(file('post_start')))
  const ofHook = await inside('shop-hook_x', 'cat /hook')
  t.not(
    ofHook,
    await inside('shop-hook_x', CAPABILITIES),
    'the hook had more capabilities than the container',
  )
})

await t.test(
  'a rollout hook in a service with a bind mount requires the "host" permission',
  async t => {
    const dir = join(host.dir, 'mounted')
    mkdirSync(dir)
    const services = { x: { ...IDLE, volumes: [`${dir}:/host`] } }
    succeeds(t, await admin.deploy({ name: 'shop-mount', services }))
    const update = ['service', 'update', '--force', '--before', 'touch /host/ran', 'shop-mount_x']
    fails(t, await team.skein(...update), NEEDS_HOST)
    t.equal(await inside('shop-mount_x', 'ls /host'), '')
    succeeds(t, await admin.skein(...update))
    t.equal(await inside('shop-mount_x', 'ls /host'), 'ran')
  },
)

await t.test(
  "using the ID of another stack's object as a name does not grant access to that object",
  async t => {
    const dir = join(host.dir, 'files')
    mkdirSync(dir)
    for (const text of ['theirs', 'ours']) writeFileSync(join(dir, text), text)
    const stack = (name: string, text: string, names: Record<string, string> = {}) => {
      const named = (kind: string) => (names[kind] === undefined ? {} : { name: names[kind] })
      return {
        name,
        services: { x: { ...IDLE, secrets: ['s'], configs: ['c'], networks: ['n'] } },
        secrets: { s: { file: join(dir, text), ...named('secret') } },
        configs: { c: { content: text, ...named('config') } },
        networks: { n: named('network') },
      }
    }
    succeeds(t, await admin.deploy(stack('bank', 'theirs')))
    t.equal(await inside('bank_x', 'cat /run/secrets/s /c'), 'theirstheirs')
    succeeds(t, await team.deploy(stack('shop-id', 'ours')))
    for (const kind of ['secret', 'config', 'network']) {
      const rows = await cluster.rows(host, kind, 'ls')
      const name = rows.find(row => row['Name']?.startsWith('bank_'))?.['Name'] ?? ''
      const [object] = JSON.parse(await root(kind, 'inspect', name)) as Record<string, string>[]
      const id = object?.['ID'] ?? object?.['Id'] ?? ''
      t.match(await root('service', 'inspect', 'bank_x'), id, `bank_x uses the ${kind}`)
      // The deploy may succeed by creating a new object with this name in the team's stack.
      await team.deploy(stack('shop-id', 'ours', { [kind]: id }))
      const spec = await root('service', 'inspect', 'shop-id_x')
      t.notMatch(spec, new RegExp(`(?:ID|Target)": "${id}"`), `shop-id_x does not use the ${kind}`)
      t.equal(await inside('shop-id_x', 'cat /run/secrets/s /c'), 'oursours')
    }
  },
)

await t.test('rejects mounting an engine volume that is backed by a host path', async t => {
  const dir = join(host.dir, 'www')
  mkdirSync(dir)
  writeFileSync(join(dir, 'marker'), 'on the host')
  const file = (name: string) => ({
    name: 'shop-volume',
    services: { x: { ...IDLE, volumes: ['www:/www'] } },
    volumes: { www: { name } },
  })
  const options = ['type=none', 'o=bind', `device=${dir}`].flatMap(option => ['--opt', option])
  for (const name of ['old_www', 'shop-volume_www']) {
    await host.docker('volume', 'create', ...options, name)
    fails(t, await team.deploy(file(name)), new RegExp(name))
  }
  t.notMatch(await root('service', 'ls'), /shop-volume/)
  succeeds(t, await admin.deploy(file('old_www')))
  t.equal(await inside('shop-volume_x', 'cat /www/marker'), 'on the host')
})

await t.test('a label cannot claim the volume of a stack that is deployed later', async t => {
  const Labels = { 'com.docker.stack.namespace': 'shop' }
  const create = (Name: string) => team.http('POST /volumes/create', { Name, Labels })
  t.equal((await create('shop_data')).status, 201)
  t.equal((await create('crm_data')).status, 403)
  const file = (name: string) => ({
    name,
    services: { x: { ...IDLE, volumes: ['data:/data'] } },
    volumes: { data: { name: 'crm_data' } },
  })
  fails(t, await team.deploy(file('shop-claim')), /crm_data/)
  succeeds(t, await admin.deploy(file('crm')))
  fails(t, await team.deploy(file('shop-claim')), /crm_data/)
})

await t.test("a container cannot take the name of another stack's task", async t => {
  const create = (name: string) =>
    team.http(`POST /containers/create?name=${name}`, { Image: IMAGE, Cmd: IDLE.command })
  const enter = () => admin.exec('erp_web.1', 'echo "stack=$STACK"')
  t.equal((await create('erp_web.1')).status, 201, 'the service does not exist yet')
  t.equal((await team.http('POST /containers/erp_web.1/start')).status, 204)
  const web = { ...IDLE, environment: { STACK: 'erp' } }
  succeeds(t, await admin.deploy({ name: 'erp', services: { web } }))
  t.match(await enter(), { status: 400, text: /is ambiguous/ })
  t.equal((await team.http('DELETE /containers/erp_web.1?force=1')).status, 204)
  for (const name of ['erp_web.1', 'erp_web.2', await containerOf('erp_web')])
    t.match(await create(name), { status: 403, text: /choose another name/ }, name)
  t.match((await enter()).text, /stack=erp/)
})

await t.test('fromSrc in a form body cannot replace an image', async t => {
  await host.docker('tag', IMAGE, 'bank/app:1')
  const idOf = () => host.docker('image', 'inspect', '--format', '{{.Id}}', 'bank/app:1')
  const before = await idOf()
  // The engine downloads the archive from a container on its own host.
  const serve = 'mkdir /www; tar -cf /www/a.tar /etc/passwd; exec busybox httpd -f -h /www'
  await host.docker(
    'run',
    '-d',
    '--name',
    'files',
    '-p',
    '127.0.0.1:8099:80',
    IMAGE,
    'sh',
    '-c',
    serve,
  )
  const source = 'http://127.0.0.1:8099/a.tar'
  await until(
    async () => (await host.exec(['curl', '-sfI', '--noproxy', '*', source])).code === 0,
    10_000,
    () => 'the archive is not being served',
  )
  const form = `fromSrc=${source}&repo=bank/app&tag=1`
  t.equal((await team.http('POST /images/create', undefined, '-d', form)).status, 403)
  t.equal(await idOf(), before)
  t.equal((await admin.http('POST /images/create', undefined, '-d', form)).status, 200)
  t.not(await idOf(), before)
})

await t.test(
  'repeating the Privileged key in lower case does not allow a privileged exec',
  async t => {
    const container = await containerOf('shop-id_x')
    const plain = await team.exec(container, CAPABILITIES)
    t.match(plain.text, /CapEff/)
    const twice = await team.exec(container, CAPABILITIES, { Privileged: true, privileged: null })
    t.ok([400, 403].includes(twice.status), twice.text)
    const privileged = await admin.exec(container, CAPABILITIES, { Privileged: true })
    t.match(privileged.text, /CapEff/)
    t.not(privileged.text, plain.text)
  },
)

await t.test('open shells and log streams are closed when the permission is revoked', async t => {
  const command = ['sh', '-c', 'while echo tick; do sleep 0.5; done']
  succeeds(t, await team.deploy({ name: 'shop-log', services: { x: { ...IDLE, command } } }))
  const container = await containerOf('shop-log_x')
  for (const user of ['removed', 'demoted']) await root('user', 'create', '--role', 'shop', user)
  await role('watcher', ['view'])
  const ofUser = async (user: string): Promise<TeamClient> => {
    const dir = join(host.dir, `certs-${user}`)
    await root('user', 'cert', '--out', dir, user)
    return new TeamClient(cluster, { certificates: dir })
  }
  const cases = [
    ['token', await client('revoked', '--role', 'shop'), ['token', 'rm', 'revoked']],
    ['removed', await ofUser('removed'), ['user', 'rm', 'removed']],
    ['demoted', await ofUser('demoted'), ['user', 'update', '--role', 'watcher', 'demoted']],
  ] as const
  const open = (name: string, user: TeamClient) => [
    user.exec(container, `touch /tmp/${name}; while echo tick; do sleep 0.5; done`),
    user.http(`GET /containers/${container}/logs?stdout=1&follow=1`),
    user.http('GET /services/shop-log_x/logs?stdout=1&follow=1'),
  ]
  const streams = cases.map(([name, user]) => open(name, user))
  const ended = new Set<unknown>()
  for (const stream of streams.flat())
    stream.then(
      () => ended.add(stream),
      error => t.error(error),
    )
  const started = async () => (await inside('shop-log_x', 'sleep 1; ls /tmp')).split(/\s+/)
  await until(
    async () => (await started()).length >= cases.length,
    10_000,
    () => 'the shells did not start',
  )
  for (const [index, [name, , revoke]] of cases.entries()) {
    t.equal(ended.size, index * 3, "the other users' streams are still open")
    await root(...revoke)
    // The container prints forever, so only the revocation can close these streams.
    for (const { text } of await Promise.all(streams[index]!)) t.match(text, /tick/, name)
  }
})

await t.test('hides values in deploy plans, hook environments and volume options', async t => {
  const file = (value: string) => {
    const environment = { PASSWORD: value }
    const post_start = [{ command: ['true'], environment }]
    return { name: 'shop-db', services: { x: { ...IDLE, environment, post_start } } }
  }
  succeeds(t, await admin.deploy(file(PASSWORD)))
  const DriverOpts = { type: 'cifs', device: '//files/shop', o: `password=${PASSWORD}` }
  const Labels = { 'com.docker.stack.namespace': 'shop' }
  await admin.http('POST /volumes/create', { Name: 'shop_share', DriverOpts, Labels })
  const text = JSON.stringify(file('other'))
  const reads = [
    ['POST /api/stack', { text, dryRun: true }],
    ['POST /api/call/Control/getService', { id: 'shop-db_x' }],
    ['POST /api/call/Control/listRevisions', { id: 'shop-db_x' }],
    ['POST /api/call/Control/listVolumes', {}],
    ['GET /api/stack/shop-db'],
    ['GET /volumes/shop_share'],
    ['GET /volumes'],
    [`GET /containers/${await containerOf('shop-db_x')}/json`],
  ] as const
  for (const [line, body] of reads) {
    t.match((await admin.http(line, body)).text, PASSWORD, `${line} shows the password to an admin`)
    const { status, text: shown } = await team.http(line, body)
    t.equal(status, 200)
    t.notMatch(shown, PASSWORD, `${line} hides the password from the team`)
  }
})

await t.test('editing a stack in the console preserves its hidden values', async t => {
  const { text } = JSON.parse((await team.http('GET /api/stack/shop-db')).text) as { text: string }
  t.match(text, '(hidden)')
  const before = await containerOf('shop-db_x')
  const edited = await team.http('POST /api/stack', {
    text: text.replace(/command:\s+- \(hidden\)/, 'command: [sleep, "2000"]'),
    dryRun: false,
  })
  t.equal(edited.status, 200)
  t.match(await root('service', 'inspect', 'shop-db_x'), '"2000"')
  await until(
    async () => (await containerOf('shop-db_x')) !== before,
    20_000,
    () => root('service', 'ps', 'shop-db_x'),
  )
  t.equal(await inside('shop-db_x', 'echo $PASSWORD'), PASSWORD)
  t.notMatch(await root('service', 'inspect', 'shop-db_x'), '(hidden)')
})

await t.test('a build on the host network requires the "host" permission', async t => {
  await role('builder', [...TEAM_PERMISSIONS, 'images'], ['*'])
  const builder = await client('builder', '--role', 'builder')
  const dir = join(host.dir, 'context')
  mkdirSync(dir)
  writeFileSync(join(dir, 'Dockerfile'), `FROM ${IMAGE}\nRUN cat /proc/net/fib_trie\n`)
  await host.exec(['tar', '-cf', `${dir}.tar`, '-C', dir, '.'])
  const tar = ['-H', 'Content-Type: application/x-tar', '--data-binary', `@${dir}.tar`]
  const build = (user: TeamClient, network: string) =>
    user.http(`POST /build?t=shop_app&nocache=1&networkmode=${network}`, undefined, ...tar)
  t.match((await build(builder, 'none')).text, /Successfully built/)
  for (const user of [builder, team]) t.equal((await build(user, 'host')).status, 403)
  t.match((await build(admin, 'host')).text, host.address, 'the build saw the host’s address')
})

await t.test('a container that is edited in the console keeps its data and address', async t => {
  const network = [
    '--attachable',
    '--subnet=10.77.0.0/24',
    '--label=com.docker.stack.namespace=shop',
  ]
  await root('network', 'create', ...network, 'shop_fixed')
  const name = 'shop-app'
  const inspect = async () => JSON.parse((await team.http(`GET /containers/${name}/json`)).text)
  const launch = (replaces: string, binds: readonly string[], fields: object = {}) => {
    const HostConfig = {
      NetworkMode: 'shop_fixed',
      RestartPolicy: { Name: 'always' },
      Binds: binds,
    }
    const EndpointsConfig = { shop_fixed: { IPAMConfig: { IPv4Address: '10.77.0.9' } } }
    const process = { Image: IMAGE, Cmd: IDLE.command, StopSignal: 'SIGKILL' }
    const body = { ...process, HostConfig, NetworkingConfig: { EndpointsConfig }, ...fields }
    return team.http('POST /api/containers', { name, replaces, body })
  }
  t.match(await launch('', [], { Volumes: { '/data': {} } }), { status: 200 })
  await team.exec(name, 'echo kept > /data/file')
  const { Id, Mounts, State } = await inspect()
  const binds = [`${Mounts[0].Name}:/data`]
  const running = {
    State: { Running: true },
    HostConfig: { RestartPolicy: { Name: 'always' } },
    NetworkSettings: { Networks: { shop_fixed: { IPAddress: '10.77.0.9' } } },
  }
  t.match((await launch(Id, [...binds, '/etc:/host'])).text, /requires the \\"host/)
  t.match(await inspect(), { Id, State: { StartedAt: State.StartedAt } })
  t.match((await launch(Id, binds, { Cmd: ['/missing'] })).text, 'previous container was restored')
  t.match(await inspect(), { ...running, Id })
  t.match((await launch(Id, binds, { Env: ['VERSION=2'] })).text, '{"warning":""}')
  t.match(await inspect(), running)
  t.match((await team.exec(name, 'echo $VERSION $(cat /data/file)')).text, '2 kept')
  t.notMatch((await team.http('GET /containers/json?all=1')).text, `${name}-`)
})
