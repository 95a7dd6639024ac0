// Goal: --resolve-image pins a tag to its digest and platforms, authenticates as the registry
// requires, and explains failures.
// Method: run the client over real HTTP against a loopback registry that is open, requires tokens,
// or is broken.
import t, { type Test } from 'tap'
import { createHash } from 'node:crypto'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { withImageFlags } from '../../cli/commands/image.ts'
import type { CommandContext } from '../../cli/context.ts'
import { resolveImage } from '../../cli/registry.ts'
import { Scope } from '../../cli/scope.ts'
import { Flags } from '../../cli/spec/flags.ts'
import { systemClock } from '../../runtime/clock.ts'
import type { Credentials } from '../../services/docker/images/registry-client.ts'
import { withDefaults } from '../../services/spec/defaults.ts'
import { validateService } from '../../services/spec/validate.ts'

const INDEX = JSON.stringify({
  mediaType: 'application/vnd.oci.image.index.v1+json',
  manifests: [
    { digest: 'sha256:1', platform: { os: 'linux', architecture: 'amd64' } },
    { digest: 'sha256:2', platform: { os: 'linux', architecture: 'arm64', variant: 'v8' } },
    { digest: 'sha256:3', platform: { os: 'unknown', architecture: 'unknown' } },
  ],
})
const SINGLE = JSON.stringify({ config: { digest: 'sha256:cfg' } })
const digestOf = (text: string): string =>
  `sha256:${createHash('sha256').update(text).digest('hex')}`

interface Answer {
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
}
type Handler = (request: IncomingMessage, url: string, body: string) => Answer

async function registry(t: Test, handle: Handler): Promise<{ host: string; asked: string[] }> {
  const asked: string[] = []
  const server = createServer((request, response) => {
    const chunks: Buffer[] = []
    request.on('data', (chunk: Buffer) => chunks.push(chunk))
    request.on('end', () => {
      asked.push(`${request.method} ${request.url}`)
      const text = Buffer.concat(chunks).toString()
      const { status = 200, headers = {}, body = '' } = handle(request, request.url ?? '', text)
      response.writeHead(status, headers).end(body)
    })
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    server.closeAllConnections()
    server.close()
  })
  return { host: `127.0.0.1:${(server.address() as AddressInfo).port}`, asked }
}

const open: Handler = (_request, url) => {
  if (url === '/v2/team/app/manifests/1.2') return { body: INDEX }
  if (url === '/v2/app/manifests/latest') return { body: SINGLE }
  if (url === '/v2/app/blobs/sha256:cfg')
    return { body: JSON.stringify({ os: 'linux', architecture: 's390x' }) }
  return { status: 404 }
}
const resolve = (image: string, credentials: Credentials = {}) =>
  resolveImage(image, credentials, fetch)

t.test('reads the platforms of an image index and of a single image', async t => {
  const { host, asked } = await registry(t, open)
  t.same(await resolve(`${host}/team/app:1.2`), {
    image: `${host}/team/app:1.2@${digestOf(INDEX)}`,
    platforms: [
      { os: 'linux', architecture: 'amd64' },
      { os: 'linux', architecture: 'arm64' },
    ],
  })
  t.same(await resolve(`${host}/app`), {
    image: `${host}/app:latest@${digestOf(SINGLE)}`,
    platforms: [{ os: 'linux', architecture: 's390x' }],
  })
  t.equal(
    (await resolve(`${host}/team/app:1.2@sha256:${'0'.repeat(64)}`)).image,
    `${host}/team/app:1.2@${digestOf(INDEX)}`,
    'an image that already has a digest is resolved again',
  )
  t.same(asked.slice(0, 3), [
    'GET /v2/team/app/manifests/1.2',
    'GET /v2/app/manifests/latest',
    'GET /v2/app/blobs/sha256:cfg',
  ])
})

t.test('authentication: anonymous tokens, passwords, refresh tokens, and basic', async t => {
  const seen: string[] = []
  const { host } = await registry(t, (request, url, body) => {
    if (url.startsWith('/token')) {
      seen.push(`${request.method} ${url.slice(6)} ${request.headers.authorization ?? '-'} ${body}`)
      return { body: JSON.stringify({ token: 'T' }) }
    }
    if (url.startsWith('/v2/basic'))
      return request.headers.authorization?.startsWith('Basic ')
        ? { body: SINGLE.replace('config', 'none') }
        : { status: 401, headers: { 'www-authenticate': 'Basic realm="x"' } }
    if (request.headers.authorization === 'Bearer T') return { body: INDEX }
    const realm = `http://${request.headers.host}/token`
    const challenge = `Bearer realm="${realm}",service="reg",scope="repository:a:pull"`
    return { status: 401, headers: { 'www-authenticate': challenge } }
  })
  const basic = `Basic ${Buffer.from('me:pw').toString('base64')}`
  for (const credentials of [{}, { username: 'me', password: 'pw' }, { identitytoken: 'R' }])
    t.match((await resolve(`${host}/a:1`, credentials)).image, /@sha256:/)
  t.strictSame((await resolve(`${host}/basic:1`, { username: 'me', password: 'pw' })).platforms, [])
  t.match(seen, [
    'GET ?service=reg&scope=repository%3Aa%3Apull - ',
    `GET ?service=reg&scope=repository%3Aa%3Apull ${basic} `,
    /^POST {2}- service=reg&scope=repository%3Aa%3Apull&grant_type=refresh_token&refresh_token=R/,
  ])
})

t.test('failures are reported with the registry and a remedy', async t => {
  const answers: Record<string, Answer> = {
    gone: { status: 404 },
    mine: { status: 403 },
    down: { status: 503 },
    odd: { body: 'no json' },
    strange: { status: 401, headers: { 'www-authenticate': 'Magic' } },
    big: { body: 'x'.repeat(5 * 1024 * 1024) },
  }
  const { host } = await registry(t, (_request, url) => answers[url.split('/')[2] ?? ''] ?? {})
  for (const [name, why] of [
    ['gone', /manifests\/latest not found in repository gone/],
    ['mine', /access to mine was denied: .* requires docker login/],
    ['down', /503 Service Unavailable/],
    ['odd', /JSON/],
    ['strange', /unsupported authentication scheme: "Magic"/],
    ['big', /exceeds the limit of 4194304 bytes/],
  ] as const)
    await t.rejects(resolve(`${host}/${name}`), {
      message: `image ${host}/${name} could not be accessed on a registry to record its digest`,
      why: [why],
      next: [/omit --resolve-image/],
    })
  await t.rejects(resolve('127.0.0.1:1/a'), /127\.0\.0\.1:1\/a could not be accessed/)
})

t.test('the spec is pinned only with the flag', async t => {
  const scope = new Scope(systemClock, new AbortController().signal)
  t.teardown(() => scope.close())
  const { host } = await registry(t, open)
  const context = {
    env: { HOME: '/none' },
    scope,
    readFile: async () => {
      throw new Error('no file')
    },
  } as unknown as CommandContext
  const constraints = ['node.role==worker']
  const spec = withDefaults({
    task: { container: { image: `${host}/team/app:1.2` }, placement: { constraints } },
  })
  t.equal(await withImageFlags(context, new Flags({}), spec), spec)
  t.equal(await withImageFlags(context, new Flags({ resolveImage: false }), spec), spec)
  const pinned = await withImageFlags(context, new Flags({ resolveImage: true }), spec)
  t.match(pinned.task, {
    container: { image: /\/team\/app:1\.2@sha256:[0-9a-f]{64}$/ },
    placement: { constraints, platforms: [{ architecture: 'amd64' }, { architecture: 'arm64' }] },
  })
  validateService({ ...pinned, annotations: { name: 'web', labels: {} } })
})

t.test('recognizes every name for Docker Hub', async t => {
  const urls: string[] = []
  const request = (async (url: string) => {
    urls.push(url)
    return new Response(INDEX)
  }) as unknown as typeof fetch
  for (const image of ['nginx', 'docker.io/nginx:1', 'team/app', 'index.docker.io/team/app:2'])
    await resolveImage(image, {}, request)
  t.same(
    urls.map(url => url.replace('https://registry-1.docker.io/v2/', '')),
    [
      'library/nginx/manifests/latest',
      'library/nginx/manifests/1',
      'team/app/manifests/latest',
      'team/app/manifests/2',
    ],
  )
})
