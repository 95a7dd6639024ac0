// Goal: a role without the `images` permission can change only image names that belong to its
// stacks, and a build can access the host only with the `host` permission. This applies to query
// parameters and to BuildKit messages.
// Method: send requests to an in-memory manager whose engine records them. For BuildKit, the engine
// is an HTTP/2 server that echoes each request message.
import { once } from 'node:events'
import { request } from 'node:http'
import { type ServerHttp2Stream, connect, createServer } from 'node:http2'
import { type AddressInfo, type Socket, connect as dial } from 'node:net'
import t, { type Test } from 'tap'
import { issueAttemptToken } from '../../../../manager/git/tokens.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, v1 } from '../../../../proto/index.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import {
  writeEntry as entry,
  writeField as field,
} from '../../../../services/docker/buildkit/wire.ts'
import { aSpec } from '../../../manager/api/fixture.ts'
import { ROOT, startHttpsApi } from './fixture.ts'

const DIGEST = `sha256:${'d'.repeat(64)}`
const ON_ENGINE: Readonly<Record<string, object>> = {
  'crm/web:latest': { Id: 'sha256:built', RepoDigests: [] },
  'shop/web:latest': { Id: 'sha256:own', RepoDigests: [] },
  'redis:7': { Id: 'sha256:pulled', RepoDigests: [`redis@${DIGEST}`] },
  'shop-alias': { Id: 'sha256:pinned', RepoTags: ['shop-alias:latest'] },
}

async function managerFor(t: Test) {
  const manager = await startHttpsApi(
    t,
    line => ON_ENGINE[/^GET \/images\/(.+)\/json/.exec(line)?.[1] ?? ''],
  )
  const { roleOf, tokenOf, ask, control } = manager
  await roleOf('shop', ['view', 'logs', 'deploy', 'exec'], ['shop', 'redis', 'mongo', 'library'])
  const tokens = {
    shop: await tokenOf('shop', 'shop'),
    operator: await tokenOf('operator', 'operator'),
    admin: await tokenOf('admin', 'admin'),
  }
  /** Returns the rejection message, or an empty string if the request is allowed. */
  const rejection = async (role: keyof typeof tokens, line: string): Promise<string> => {
    const { status, text } = await ask(line, { token: tokens[role] })
    return status === 403 ? (JSON.parse(text) as { message: string }).message : ''
  }
  const deploy = async (stack: string, name: string, container: object): Promise<void> => {
    const annotations = {
      name: `${stack}_${name}`,
      labels: { 'com.docker.stack.namespace': stack },
    }
    const spec = aSpec(annotations.name, { annotations, task: { container } })
    await control.createService({ spec }, ROOT)
  }
  return { ...manager, tokens, rejection, deploy }
}

t.test('image names belong to stacks', async t => {
  const { rejection, deploy, roleOf } = await managerFor(t)
  const bind = { type: MountType.BIND, source: '/', target: '/host' }
  const mounted = { type: MountType.IMAGE, source: 'shop-data', target: '/data', readOnly: true }
  await deploy('shop', 'web', { image: 'shop-web' })
  await deploy('shop', 'agent', { image: 'shop-agent', mounts: [bind] })
  await deploy('shop-eu', 'web', { image: 'nginx' })
  await deploy('crm', 'web', { image: 'docker.io/library/shop-shared:1', mounts: [mounted] })
  await roleOf('us', ['deploy'], ['shop-us'])
  await roleOf('lead', ['deploy'], ['shop', 'shop-*'])
  const own = `shop-web shop_web:2 shop-my-web shop/web shop/a/b:1 docker.io/library/shop-web
    r.example:5000/shop/web shop-shared:2 redis-cache`
  const foreign = `shop redis redis:7 library/redis docker.io/library/redis mongo-express crm-web
    shopping-web crm/shop-web r.example/shop-web r.example/library/redis shop.example/web
    shop-eu shop-eu-web shop-eu_web shop-eu/web shop-us-web shop-shared:1 shop-data shop-agent`
  const requests = (name: string): readonly string[] => [
    `POST /build?t=shop-ok&t=${name}`,
    `POST /images/nginx/tag?repo=${name}`,
    `POST /images/${name.includes(':', name.lastIndexOf('/')) ? name : `${name}:latest`}/push`,
    `DELETE /images/${name}`,
  ]
  const rejected = async (role: 'operator' | 'shop', lines: readonly string[]) => {
    const messages = await Promise.all(lines.map(line => rejection(role, line)))
    return lines.filter((_, i) => messages[i] !== '')
  }
  t.strictSame(await rejected('shop', own.split(/\s+/).flatMap(requests)), [])
  const lines = foreign.split(/\s+/).flatMap(requests)
  t.strictSame(await rejected('shop', lines), lines)
  t.strictSame(await rejected('operator', requests('redis')), [])
  t.match(
    await rejection('shop', 'POST /build?t=web'),
    /image web .*"images" permission.* shop-NAME/,
  )
  t.match(await rejection('shop', 'POST /images/x/tag?repo=shop-shared:2&tag=1'), /another stack/)
  t.match(await rejection('shop', `DELETE /images/${DIGEST}`), /"images" permission/)
  t.match(await rejection('shop', 'POST /images/shop-shared/push'), /all tags/)
})

t.test("pull, load, import, commit and remove cannot affect another team's image", async t => {
  const { rejection, deploy, store } = await managerFor(t)
  await deploy('crm', 'web', { image: 'crm-web' })
  await store.update(tx => {
    const service = tx.resolve('service', 'crm_web')
    const container = { image: 'crm-web', imageId: 'sha256:pinned' }
    tx.update('service', { ...service, spec: aSpec('crm_web', { task: { container } }) })
  })
  for (const [line, expected] of [
    ['POST /images/create?fromImage=redis&tag=7', /^$/],
    ['POST /images/create?fromImage=nginx:1', /^$/],
    ['POST /images/create?fromImage=shop/web&tag=latest', /^$/],
    [`POST /images/create?fromImage=crm/web&tag=${DIGEST}`, /^$/],
    ['POST /images/create?fromImage=crm/web&tag=latest', /image crm\/web:latest/],
    ['POST /images/create?fromImage=crm/web:1&tag=latest', /image crm\/web:latest/],
    ['POST /images/create?fromImage=crm/web', /all tags/],
    ['POST /images/create?fromSrc=-&repo=crm/web', /images/],
    ['POST /images/load', /images/],
    ['POST /commit?container=x&repo=crm/web', /images/],
    ['DELETE /images/shop-alias', /last tag/],
  ] as const)
    t.match(await rejection('shop', line), expected, line)
})

t.test('build parameters that give host access require "host", even with "images"', async t => {
  const { rejection, control, ask, tokens } = await managerFor(t)
  const spec = make(v1.NetworkSpec, { annotations: { name: 'crm_default' }, attachable: true })
  await control.createNetwork({ spec }, ROOT)
  for (const query of [
    'networkmode=host',
    'networkmode=container:x',
    'networkmode=known-only-to-the-engine',
    'cgroupparent=x',
    'securityopt=seccomp=unconfined',
    'remote=https://r.example/x.git',
    'version=2&remote=client-session',
    'new=1',
  ]) {
    t.match(await rejection('operator', `POST /build?${query}`), /host/, query)
    t.equal(await rejection('admin', `POST /build?${query}`), '', query)
  }
  t.equal(await rejection('shop', 'POST /build?networkmode=none&version=1&nocache=1'), '')
  t.match(await rejection('shop', 'POST /build?networkmode=crm_default'), /crm_default/)
  t.match(await rejection('shop', 'POST /build?pull=1'), /"images" permission.*docker pull/)
  const { headers } = await ask('GET /_ping', { token: tokens.shop })
  t.equal(headers['builder-version'], '1')
})

const SOLVE = '/moby.buildkit.v1.Control/Solve'
const GATEWAY = '/moby.buildkit.v1.frontend.LLBBridge/'
const output = (type: string, key: string, value: string): Buffer =>
  field(13, field(1, type), entry(2, key, value))
const step = (...exec: readonly Buffer[]): Buffer => field(1, field(1, field(2, ...exec)))

/**
 * Opens a BuildKit connection through `POST /grpc`. Returns a function that makes one call and
 * resolves to either the error or the echoed request.
 */
async function buildKitAt(t: Test, manager: Awaited<ReturnType<typeof managerFor>>, token: string) {
  const engine = createServer().on('stream', (stream: ServerHttp2Stream) => {
    stream.respond({ ':status': 200 }, { waitForTrailers: true })
    stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
    stream.pipe(stream)
  })
  await once(engine.listen(0, '127.0.0.1'), 'listening')
  const upstream = dial((engine.address() as AddressInfo).port, '127.0.0.1')
  manager.engines.call = async () => ({
    status: 101,
    headers: {},
    output: upstream,
    input: upstream,
  })
  const headers = { authorization: `Bearer ${token}`, connection: 'Upgrade', upgrade: 'h2c' }
  const upgrade = request({ port: manager.port, method: 'POST', path: '/grpc', headers }).end()
  const [, socket, head] = (await once(upgrade, 'upgrade')) as [unknown, Socket, Buffer]
  socket.unshift(head)
  const client = connect('http://buildkit', { createConnection: () => socket })
  t.teardown(() => {
    client.destroy()
    upstream.destroy()
    engine.close()
  })
  return async (path: string, message: Buffer, flag = 0) => {
    const prefix = Buffer.from([flag, 0, 0, 0, 0])
    prefix.writeUInt32BE(message.length, 1)
    const stream = client.request({ ':method': 'POST', ':path': path })
    stream.end(Buffer.concat([prefix, message]))
    const [response] = (await once(stream, 'response')) as [Record<string, string>]
    const echo = Buffer.concat(await stream.toArray()).subarray(5)
    return { error: decodeURIComponent(response['grpc-message'] ?? ''), echo }
  }
}

t.test('BuildKit calls are authorized', async t => {
  const manager = await managerFor(t)
  const call = await buildKitAt(t, manager, manager.tokens.shop)
  const own = Buffer.concat([field(1, 'ref'), output('moby', 'name', 'shop-web,shop/web:1')])
  t.strictSame(await call(SOLVE, own), { error: '', echo: own })
  const large = Buffer.alloc(300_000, 1)
  const reads = await Promise.all(
    Array.from({ length: 10 }, () => call(`${GATEWAY}ReadFile`, large)),
  )
  t.ok(
    reads.every(({ echo }) => echo.equals(large)),
    'other calls are streamed',
  )
  const dockerfile = field(2, 'dockerfile.v0')
  t.strictSame(
    (await call(`${GATEWAY}Solve`, dockerfile)).echo,
    Buffer.concat([
      dockerfile,
      entry(3, 'cmdline', 'dockerfile'),
      entry(3, 'build-arg:BUILDKIT_CACHE_MOUNT_NS', 'roles:shop'),
    ]),
  )
  for (const [path, message, expected] of [
    [SOLVE, output('moby', 'name', 'shop-web,crm-web'), /image crm-web/],
    [SOLVE, Buffer.concat([own, output('image', 'name', '*')]), /image \*/],
    [SOLVE, Buffer.concat([field(3, 'moby'), entry(4, 'name', 'crm-web')]), /image crm-web/],
    [SOLVE, output('image', 'dangling-name-prefix', 'crm-web'), /"images" permission/],
    [SOLVE, output('image', 'new', 'x'), /unknown output option new/],
    [SOLVE, field(13, field(1, 'local'), field(1, 'moby')), /not a valid protobuf/],
    [SOLVE, field(8, field(4, field(1, 'registry'), entry(2, 'ref', 'crm/web'))), /image crm/],
    [SOLVE, field(8, field(5, field(1, 's3'))), /cache s3.* "host" permission/],
    [SOLVE, field(9, 'network.host'), /network\.host.* "host" permission/],
    [SOLVE, field(99, 'x'), /unknown field 99/],
    [SOLVE, own.subarray(0, -1), /not a valid protobuf/],
    [`${GATEWAY}Solve`, field(2, 'gateway.v0'), /frontend.* "host" permission/],
    [`${GATEWAY}Solve`, entry(3, 'cgroup-parent', 'x'), /cgroup parent/],
    [`${GATEWAY}Solve`, entry(3, 'context:base', 'https://r.example/x.git'), /remote context/],
    [`${GATEWAY}Solve`, entry(3, 'cache-imports', '[{"type":"s3"}]'), /cache s3/],
    [`${GATEWAY}Solve`, step(field(1, field(10, 'x'))), /cgroup parent/],
    [`${GATEWAY}Solve`, step(field(2, field(20, field(1, '//cache')))), /cache mount/],
    [`${GATEWAY}NewContainer`, own, /NewContainer.* "host" permission/],
    ['/moby.buildkit.v1.Control/Prune', own, /"images" permission/],
    ['/moby.buildkit.v1.Control/ListenBuildHistory', Buffer.alloc(0), /history of all builds/],
  ] as const)
    t.match((await call(path, message)).error, expected)
  t.match((await call(SOLVE, own, 1)).error, /uncompressed/)
  t.match((await call(SOLVE, Buffer.alloc(9_000_000))).error, /exceed the buffer limit/)
  await manager.deploy('crm', 'web', { image: 'shop-web' })
  t.match(
    (await call(SOLVE, own)).error,
    /another stack/,
    'each call is checked against the current state',
  )
})

t.test("a later link of a stack does not inherit the earlier link's cache mounts", async t => {
  const manager = await managerFor(t)
  const { control, store } = manager
  const spec = { annotations: { name: 'blog' }, url: 'https://git.test/blog.git' }
  const random = seededRandom(7)
  const optionsOfAttempt = async (): Promise<Buffer> => {
    await control.linkGit(make(v1.LinkGitRequest, { spec }), ROOT)
    const { token } = await store.update(tx =>
      issueAttemptToken(tx, tx.resolve('link', 'blog'), random, Date.now()),
    )
    const call = await buildKitAt(t, manager, token)
    return (await call(`${GATEWAY}Solve`, field(2, 'dockerfile.v0'))).echo
  }
  const first = await optionsOfAttempt()
  t.strictSame(await optionsOfAttempt(), first)
  await control.unlinkGit({ stack: 'blog' }, ROOT)
  t.notSame(await optionsOfAttempt(), first)
})
