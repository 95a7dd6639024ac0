// Goal: a deploy builds, resolves and authenticates images as its flags and the file specify.
// Method: run CLI commands over gRPC against the real control API with an in-memory store.
import t from 'tap'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { imagesUsedBy } from '../../cli/stack/dockerfile.ts'
import { realControl } from './real-control.ts'

t.test('resolves images only on request and keeps them pinned', async t => {
  let body = '{"config":{"digest":"sha256:c"}}'
  const registry = createServer((request, response) => {
    if (request.url?.includes('/manifests/') === true) return void response.end(body)
    response.end('{"os":"linux","architecture":"amd64"}')
  })
  await new Promise<void>(resolve => registry.listen(0, '127.0.0.1', resolve))
  t.teardown(() => registry.close())
  const { port } = registry.address() as AddressInfo
  const { skein, files, store } = await realControl(t)
  files.set('/root/.docker/config.json', '{}')
  const file = (tag: string): void =>
    void files.set('/s.yml', `services: { web: { image: "127.0.0.1:${port}/web:${tag}" } }`)
  const deploy = async (...flags: string[]): Promise<string> => {
    const { code, stderr } = await skein('stack', 'deploy', '-d', '-c', '/s.yml', ...flags, 'shop')
    if (code !== 0) return stderr
    return store.view(tx => tx.list('service'))[0]?.spec?.task?.container?.image.split('/')[1] ?? ''
  }
  file('1')
  t.equal(await deploy(), 'web:1', 'the registry is not queried by default')
  const pinned = await deploy('--resolve-image', 'always')
  t.match(pinned, /^web:1@sha256:[0-9a-f]{64}$/)
  body = '{"config":{"digest":"sha256:d"}}'
  t.equal(await deploy(), pinned, 'redeploying the same file restarts nothing')
  t.equal(await deploy('--resolve-image=changed'), pinned)
  const later = await deploy('--resolve-image=always')
  t.not(later, pinned)
  file('2')
  t.equal(await deploy('--resolve-image=never'), 'web:2')
  t.equal(
    await deploy('--resolve-image=changed'),
    'web:2',
    'an image that is unchanged in the file is not resolved',
  )
  file('3')
  t.match(await deploy('--resolve-image=changed'), /^web:3@sha256:/)
  t.match(
    await deploy('--resolve-image=sometimes'),
    /"sometimes" is not one of always, changed, never/,
  )
})

t.test('with registry auth, nodes receive the credentials that docker login stored', async t => {
  const { skein, files, store } = await realControl(t)
  const auth = Buffer.from('me:secret').toString('base64')
  files.set('/root/.docker/config.json', JSON.stringify({ auths: { 'reg.example': { auth } } }))
  files.set('/stack.yml', 'name: shop\nservices:\n  web:\n    image: reg.example/web:1\n')
  t.match(await skein('deploy', '-d', '--with-registry-auth', '/stack.yml'), { code: 0 })
  const [web] = store.view(tx => tx.list('service'))
  const sent = web?.spec?.task?.container?.pull?.registryAuth ?? ''
  t.match(JSON.parse(Buffer.from(sent, 'base64url').toString()), {
    username: 'me',
    password: 'secret',
  })
})

t.test('builds missing images automatically and other images on request', async t => {
  const { skein, files, shown, serveBuilder } = await realControl(t)
  await serveBuilder()
  files.set(
    '/p/compose.yml',
    'services: { web: { build: ./web }, api: { image: r.example/api:1, build: . } }',
  )
  const plan = await skein('deploy', '--dry-run', '--build', '/p/compose.yml')
  t.match(plan, {
    code: 0,
    stdout: /^Would build p-web from \/p\/web\nWould build p_r.example__api:1 from \/p\n/,
  })
  t.same(shown, [])
  t.match(await skein('deploy', '-d', '--build', '/p/compose.yml'), { code: 0 })
  t.same(shown, [
    'docker buildx build --load --tag p-web /p/web',
    'docker buildx build --load --tag p_r.example__api:1 /p',
  ])
  t.match(await skein('deploy', '-d', '--build', '--push', '/p/compose.yml'), {
    code: 125,
    stderr: /--push: image name p-web does not include a registry/,
  })
})

t.test('a dry run does not report a service as unchanged if its image would be built', async t => {
  const { skein, files, serveBuilder } = await realControl(t)
  await serveBuilder()
  files.set('/p/compose.yml', 'services: { web: { build: . }, db: { image: db:1 } }')
  await skein('deploy', '-d', '--build', '/p/compose.yml')
  t.match(await skein('deploy', '--dry-run', '--exit-code', '--build', '/p/compose.yml'), {
    code: 2,
    stdout:
      /~ service {2}p_web +tasks will be replaced\n +starts; .*\n.* → p-web \(unbuilt\)\n +image p-web would be built.*\n {2}= service {2}p_db {3}unchanged/,
  })
})

t.test('builds images after the images that they depend on', async t => {
  const { skein, files, shown, serveBuilder } = await realControl(t)
  await serveBuilder()
  const deploy = async (services: string) => {
    files.set('/p/compose.yml', `services:\n${services}`)
    const { code, stderr } = await skein('deploy', '-d', '--build', '/p/compose.yml')
    return code !== 0 ? stderr : shown.splice(0).map(line => /--tag (\S+)/.exec(line)?.[1])
  }
  files.set('/p/a/Dockerfile', 'ARG BASE=none\nFROM ${BASE}\n')
  files.set('/p/b/other', 'FROM scratch\nCOPY --from=docker.io/library/p-c:latest /x /x\n')
  files.set('/p/c/Dockerfile', 'FROM p-a\n')
  const chain = `
  a: { build: { context: a, args: { BASE: p-b } } }
  b: { build: { context: b, dockerfile: other } }
  c: { build: { context: c, additional_contexts: { p-a: "service:d" } } }
  d: { build: { dockerfile_inline: "FROM alias:1" } }
  e: { image: "own:1", build: { dockerfile_inline: "FROM own:1", tags: ["alias:1"] } }`
  t.same(await deploy(chain), ['p_own:1', 'p-d', 'p-c', 'p-b', 'p-a'])
  t.match(
    await deploy(chain.replace('p-a: "service:d"', 'x: "service:d"')),
    /compose.yml:3:\d+: services.a.build: builds depend on each other: a -> b -> c -> a/,
  )
  t.same(shown, [], 'nothing is built before a cycle is reported')
})

t.test('finds the images that a Dockerfile uses', async t => {
  const stages = 'FROM a AS Base\nFROM b AS tools\nFROM c\nFROM base\nCOPY --link --from=1 /x /x'
  const cases: readonly (readonly [text: string, images: string, target?: string])[] = [
    ['from --platform=$BUILDPLATFORM a:1 as x', 'a:1'],
    [stages, 'a b'],
    [stages, 'b', 'tools'],
    ['FROM node AS node', 'node'],
    ['FROM a\nRUN --mount=type=bind,from=b,target=/b cp --from=c', 'a b'],
    ['FROM \\\n# comment\n  a\r\nCOPY \\ \r\n --from="b" x y', 'a b'],
    ['# escape=`\nFROM `\n a\nRUN dir c:\\\nCOPY --from=b x y', 'a b'],
    ['FROM a\nRUN python <<-"END"\nfrom b import c\n\tEND\nCOPY --from=d x y', 'a d'],
    ['FROM a\nRUN echo "<<END"\nCOPY --from=b x y', 'a b'],
    ['ARG R="r/" GIVEN=1\nARG I=${R}a\nFROM $I:$GIVEN', 'r/a:2'],
    ['ARG E=\nARG R\nFROM ${R:+$R/}${E:-${R:-a}}${E-b}${GIVEN}', 'a'],
    ['FROM a\nARG I=b\nONBUILD COPY --from=c x y', 'a'],
  ]
  for (const [text, images, target] of cases)
    t.equal(imagesUsedBy(text, { args: new Map([['GIVEN', '2']]), target }).join(' '), images, text)
})
