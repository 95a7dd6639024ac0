// Goal: each linked stack builds and runs its own images, and no upgrade or unlink renames one.
// Method: deploy against the real control API, and record the builds instead of running them.
import t, { type Test } from 'tap'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { realControl } from './real-control.ts'

const APP = 'web: { build: ., image: shop-app }, worker: { image: "shop-app:latest" }'

async function start(t: Test) {
  const { skein, store, files, shown, serveBuilder } = await realControl(t)
  await serveBuilder()
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  const run = async (...words: string[]): Promise<void> => {
    const { code, stderr } = await skein(...words)
    if (code !== 0) throw new Error(stderr)
  }
  return {
    run,
    link: (stack: string, role = '') =>
      run('git', 'link', stack, 'https://git.test/shop.git', '-d', '--role', role),
    container: (name: string) =>
      store.view(tx => tx.resolve('service', name)).spec?.task?.container,
    /** Returns the arguments of the builds. */
    async deploy(stack: string, services: string, ...flags: string[]) {
      files.set('/p/compose.yml', `services: { ${services} }`)
      await run('deploy', '-d', '--build', '--name', stack, '/p/compose.yml', ...flags)
      return shown.splice(0).map(line => line.replace(/^.*?--tag | (--file - )?\/p$/g, ''))
    },
    /** Stores what the managers would after a deploy with real images. */
    succeed: (imageDigest = '') =>
      store.update(tx => {
        for (const link of tx.list('link')) tx.update('link', { ...link, deployedCommit: 'c1' })
        for (const service of structuredClone(tx.list('service'))) {
          Object.assign(service.spec?.task?.container ?? {}, { imageId: 'sha256:1', imageDigest })
          tx.update('service', service)
        }
      }),
  }
}

t.test("services and mounts use their own stack's build", async t => {
  const s = await start(t)
  const db = 'db: { image: "shop-app:1", volumes: [{ type: image, source: shop-app, target: /a }] }'
  for (const [stack, role] of [
    ['shop', ''],
    ['shop-staging', 'admin'],
  ] as const) {
    await s.link(stack, role)
    const image = `${stack}_shop-app`
    t.strictSame(await s.deploy(stack, `${APP}, ${db}`), [image])
    for (const key of ['web', 'worker']) t.equal(s.container(`${stack}_${key}`)?.image, image)
    t.has(s.container(`${stack}_db`), { image: 'shop-app:1', mounts: [{ source: image }] })
  }
})

t.test('builds extend the renamed images, and tag no public name', async t => {
  const s = await start(t)
  await s.link('shop')
  const services = `a: { build: { dockerfile_inline: "FROM postgres:16" } },
    b: { build: { additional_contexts: { base: "service:db" }, tags: ["r.test:5000/a/b:V1"] } },
    db: { image: "postgres:16", build: { dockerfile_inline: "FROM postgres:16" } }`
  t.strictSame(await s.deploy('shop', services), [
    'shop_postgres:16',
    'shop-a --build-context postgres:16=docker-image://shop_postgres:16',
    'shop-b --tag shop_r.test-5000__a__b:V1 --build-context base=docker-image://shop_postgres:16',
  ])
  const pushed = await s.deploy('shop', 'a: { build: ., image: r.test/a }', '--push')
  t.strictSame(pushed, ['r.test/a', 'docker push r.test/a'])
})

t.test('a link of 0.4 keeps its names until it gets the default role', async t => {
  const s = await start(t)
  t.strictSame(await s.deploy('shop', APP), ['shop-app'])
  await s.link('shop', 'operator')
  await s.succeed()
  t.strictSame(await s.deploy('shop', APP), ['shop-app'])
  await s.link('shop')
  t.strictSame(await s.deploy('shop', APP), ['shop_shop-app'])
  await s.succeed()
  await s.run('git', 'unlink', 'shop')
  t.strictSame(await s.deploy('shop', APP), ['shop_shop-app'])
})

t.test('a link keeps neither the name of a manual build nor that of a pulled image', async t => {
  const s = await start(t)
  await s.deploy('shop', `${APP}, db: { image: postgres }`)
  await s.succeed()
  await s.link('shop', 'operator')
  t.strictSame(await s.deploy('shop', APP), ['shop_shop-app'])
  await s.succeed('sha256:2')
  t.strictSame(await s.deploy('shop', 'db: { image: postgres, build: . }'), ['shop_postgres'])
})
