// Goal: each stack builds and runs images with its own names.
// Method: deploy against the real control API, and record the builds instead of running them.
import t, { type Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { realControl } from './real-control.ts'

const APP = 'web: { build: ., image: shop-app }, worker: { image: "shop-app:latest" }'

async function start(t: Test) {
  const { skein, store, files, shown, serveBuilder } = await realControl(t)
  const images = await serveBuilder()
  let warnings = ''
  const run = async (...words: string[]): Promise<void> => {
    const { code, stderr } = await skein(...words)
    if (code !== 0) throw new Error(stderr)
    warnings = stderr
  }
  return {
    warnings: () => warnings,
    images,
    container: (name: string) =>
      store.view(tx => tx.resolve('service', name)).spec?.task?.container,
    /** Returns the arguments of the builds. */
    async deploy(stack: string, services: string, ...flags: string[]) {
      files.set('/p/compose.yml', `services: { ${services} }`)
      await run('deploy', '-d', '--build', '--name', stack, '/p/compose.yml', ...flags)
      return shown.splice(0).map(line => line.replace(/^.*?--tag | (--file - )?\/p$/g, ''))
    },
  }
}

t.test("services and mounts use their own stack's build", async t => {
  const s = await start(t)
  const db = 'db: { image: "shop-app:1", volumes: [{ type: image, source: shop-app, target: /a }] }'
  for (const stack of ['shop', 'shop-staging']) {
    const image = `${stack}_shop-app`
    t.strictSame(await s.deploy(stack, `${APP}, ${db}`), [image])
    for (const key of ['web', 'worker']) t.equal(s.container(`${stack}_${key}`)?.image, image)
    t.has(s.container(`${stack}_db`), { image: 'shop-app:1', mounts: [{ source: image }] })
  }
})

t.test('builds extend the renamed images, and also get their declared names', async t => {
  const s = await start(t)
  const services = `a: { build: { dockerfile_inline: "FROM postgres:16" } },
    b: { build: { additional_contexts: { base: "service:db" }, tags: ["r.test:5000/a/b:V1"] } },
    db: { image: "postgres:16", build: { dockerfile_inline: "FROM postgres:16" } }`
  t.strictSame(await s.deploy('shop', services), [
    'shop_postgres:16',
    'shop-a --build-context postgres:16=docker-image://shop_postgres:16',
    'shop-b --tag shop_r.test-5000__a__b:V1 --build-context base=docker-image://shop_postgres:16',
  ])
  t.equal(s.images.get('r.test:5000/a/b:V1'), s.images.get('shop-b:latest'))
  const pushed = await s.deploy('shop', 'a: { build: ., image: r.test/a }', '--push')
  t.strictSame(pushed, ['shop_r.test__a', 'docker push r.test/a'])
})

t.test('warns of the name that a build has in another stack, and each remedy works', async t => {
  const s = await start(t)
  const from = 'dockerfile_inline: "FROM shop-web"'
  const deploy = (stack: string, worker: string, web = 'build: .') =>
    s.deploy(stack, `web: { ${web} }, worker: { ${worker} }`)
  for (const worker of [
    'image: shop-web',
    'image: a, volumes: [{ type: image, source: "shop-web:latest", target: /a }]',
    `build: { ${from} }`,
  ]) {
    await deploy('shop', worker)
    await deploy('staging', worker)
    t.match(s.warnings(), /^Warning: .*uses image shop-web, but .* as staging-web/m)
  }
  const deployQuietly = async (worker: string, web?: string) => {
    await deploy('staging', worker, web)
    t.notMatch(s.warnings(), /uses image/)
  }
  await deployQuietly(`image: "\${COMPOSE_PROJECT_NAME}-web"`)
  t.equal(s.container('staging_worker')?.image, 'staging-web')
  await deployQuietly(`build: { ${from}, additional_contexts: { shop-web: 'service:web' } }`)
  await deployQuietly('image: shop-web', 'build: ., image: staging-web')
  await deployQuietly('image: acme/shop-web', `build: { ${from} }`)
})

t.test('stops if another build takes the name of a base or of a pushed image', async t => {
  const s = await start(t)
  s.images.get = () => 'sha256:other'
  const base = 'a: { build: ., image: r.test/a }'
  const child = 'b: { build: { dockerfile_inline: "FROM r.test/a" } }'
  await t.rejects(s.deploy('shop', `${base}, ${child}`), /shop_r.test__a:latest was replaced/)
  await t.rejects(s.deploy('shop', base, '--push'), /was replaced/)
})

t.test('sends the ID of its build to the leader', async t => {
  const paths: string[] = []
  const { skein, store, files, serveBuilder } = await realControl(
    t,
    {},
    {
      async openStream(_nodeId, request) {
        if (request.kind === 'engine') paths.push(request.engine.path)
        throw new Error('the builder is down')
      },
    },
  )
  const description = make(v1.NodeDescription, { engine: { storageDriver: 'overlay2' } })
  await store.update(tx => tx.update('node', { ...tx.resolve('node', 'm1'), description }))
  await serveBuilder()
  files.set('/p/compose.yml', 'services: { web: { build: . } }')
  t.match(
    (await skein('deploy', '-d', '--build', '/p/compose.yml')).stderr,
    /p-web is not available/,
  )
  t.ok(paths.includes(`/images/sha256:${'1'.padStart(64, '0')}/json`))
})
