// Goal: a deploy ships the source: it builds an image again exactly if its inputs have changed.
// Method: run the real CLI on real files against simulated nodes, with a simulated builder.
import { execFileSync } from 'node:child_process'
import { chmodSync, cpSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { CheckoutFiles } from '../../cli/git-deploy/checkout.ts'
import { versionOf } from '../../services/docker/images/version.ts'
import { SECOND } from '../manager/world.ts'
import { SimulatedBuilder } from './builder.ts'
import { aCluster } from './cluster.ts'

const WEB = { web: { build: 'app' } }
const PUSHED = 'r.test/shop/app'

async function start(t: Test, services: object = WEB) {
  const cluster = await aCluster(t, { nodes: [{}], isRemote: true })
  const builder = new SimulatedBuilder(cluster)
  const commands: string[] = []
  const { showProgram } = cluster
  cluster.showProgram = async (name, words, options) => {
    commands.push(words.filter(word => !/^--metadata|^\//.test(word)).join(' '))
    if (words[0] !== 'pull') await showProgram?.(name, words, options)
  }
  const declare = (declared: object): void =>
    cluster.write({ 'compose.yml': JSON.stringify({ services: declared }) })
  declare(services)
  cluster.write({ 'app/source': 'one', 'app/Dockerfile': 'FROM node:26\nCOPY . .' })
  const skein = async (...words: readonly string[]): Promise<string> => {
    await cluster.run(SECOND)
    const { exit, output } = await cluster.skein(...words)
    if (exit !== 0) throw new Error(`skein ${words.join(' ')} exited with ${exit}: ${output}`)
    return output
  }
  const deployFrom = (directory: string, ...flags: string[]): Promise<string> =>
    skein('deploy', '--name', 'shop', '-f', join(directory, 'compose.yml'), ...flags)
  const deploy = (...flags: string[]): Promise<string> => deployFrom(cluster.project, ...flags)
  return {
    cluster,
    builder,
    commands,
    declare,
    skein,
    deploy,
    deployFrom,
    edit: (source: string): void => cluster.write({ 'app/source': source }),
    /** Deploys the files, and returns the reasons for its builds. */
    async reasons(
      files: Record<string, string> = {},
      ...flags: string[]
    ): Promise<readonly string[]> {
      cluster.write(files)
      const lines = (await deploy(...flags)).matchAll(
        /^Building \S+ from [^,\n]+(?:, because (.*))?$/gm,
      )
      return [...lines].map(([, reason = '']) => reason)
    },
    running(service = 'web'): string | undefined {
      const { spec } = cluster.store.view(tx => tx.resolve('service', `shop_${service}`))
      return builder.textOf(versionOf(spec?.task?.container))
    },
    git: (...words: string[]) => execFileSync('git', ['-C', cluster.project, ...words]),
  }
}

t.test(
  'an edit is shown by a dry run, shipped by a deploy, and held back by --no-build',
  async t => {
    const s = await start(t)
    await t.rejects(s.deploy('--no-build'), /no available node has image shop-web, and --no-build/)
    t.notMatch(await s.deploy('--dry-run'), /Warning/)
    t.notMatch(await s.deploy(), /Warning/)
    t.notMatch(await s.deploy('--dry-run', '--exit-code'), /Warning|built/)
    s.edit('two')
    await t.rejects(s.deploy('--dry-run', '--exit-code'), /exited with 2.*source has changed/s)
    t.match(await s.deploy('--dry-run', '--format', 'json'), '"built again, because source has')
    await s.deploy('--no-build')
    t.strictSame([s.running(), s.builder.builds], ['one', ['one']])
    t.match(await s.deploy('--verbose'), /shop_web[^]*built again, because source has changed/)
    t.equal(s.running(), 'two')
    t.strictSame(await s.reasons(), [])
    await s.reasons({ 'app/source': 'three' }, '--resolve-image', 'changed')
    t.equal(s.running(), 'three', 'no registry is asked for the build')
  },
)

t.test('another checkout of the same source builds nothing', async t => {
  const build = { context: 'app', dockerfile: 'Dockerfile', additional_contexts: { lib: 'lib' } }
  const s = await start(t, { web: { build } })
  s.cluster.write({ 'lib/a': 'a', 'app/.git/HEAD': 'main' })
  await s.deploy()
  const other = join(s.cluster.root, 'other')
  mkdirSync(join(other, 'app/empty'), { recursive: true })
  s.cluster.write({ 'app/.git/HEAD': 'detached' })
  cpSync(s.cluster.project, other, { recursive: true })
  chmodSync(join(other, 'app/source'), 0o664)
  await s.deployFrom(other)
  t.equal(s.builder.builds.length, 1)
})

t.test('the plan names each kind of input', async t => {
  const s = await start(t)
  await s.deploy()
  for (const [files, reasons] of [
    [{ 'app/src/a.js': 'a', 'app/.dockerignore': 'tmp' }, ['.dockerignore and src/ have changed']],
    [{ 'app/src/a.js': 'b' }, ['src/a.js has changed']],
    [{ 'app/tmp/log': 'a' }, []],
    [{ 'app/Dockerfile': 'FROM node:27 AS run\nCOPY . .' }, ['the Dockerfile has changed']],
  ] as const)
    t.strictSame(await s.reasons(files), reasons)
  rmSync(join(s.cluster.project, 'app/src/a.js'))
  t.strictSame(await s.reasons(), ['src/a.js has changed'])
  const build = { context: 'app' }
  for (const [more, name] of [
    [{ args: { MODE: 'secret' } }, 'build argument MODE'],
    [{ target: 'run' }, 'the build target'],
    [{ labels: { a: 'b' } }, 'the build section'],
    [{ additional_contexts: { lib: 'lib' } }, 'additional context lib'],
  ] as const) {
    s.declare({ web: { build: Object.assign(build, more) } })
    t.strictSame(await s.reasons(), [`${name} has changed`])
  }
  t.strictSame(await s.reasons({ 'lib/a': 'a' }), ['additional context lib has changed'])
  t.notMatch(JSON.stringify(s.cluster.store.view(tx => tx.list('stack'))), /"secret"/)
})

t.test('a build follows the build that it extends, and --pull refreshes other bases', async t => {
  const s = await start(t, { ...WEB, base: { image: 'base', build: 'base' } })
  const dockerfile = 'FROM tools:1 AS tools\nFROM base\nCOPY --from=tools /a /a'
  s.cluster.write({ 'base/source': 'a', 'app/Dockerfile': dockerfile })
  await s.deploy()
  t.strictSame(await s.reasons({ 'base/source': 'b' }), [
    'source has changed',
    'the image of base has changed',
  ])
  t.strictSame(await s.reasons({ 'app/source': 'two' }), ['source has changed'])
  t.equal(s.running(), 'b+two')
  s.commands.length = 0
  await s.deploy('--pull')
  t.match(s.commands, [
    /--tag shop_base .*--pull$/,
    /^pull tools:1$/,
    /--tag shop-web (?!.*--pull)/,
  ])
})

t.test('after a rollback, the checkout decides which image runs', async t => {
  const s = await start(t)
  await s.deploy()
  await s.reasons({ 'app/source': 'two' })
  await s.skein('stack', 'rollback', 'shop')
  await s.deploy('--no-build')
  t.equal(s.running(), 'one')
  t.strictSame(await s.reasons(), ['source has changed'])
  t.equal(s.running(), 'two')
  await s.skein('service', 'rollback', 'shop_web')
  s.edit('one')
  await s.deploy('--dry-run', '--exit-code')
  t.strictSame([await s.reasons(), s.running()], [[], 'one'])
})

t.test('the build of a rejected deploy or a removed stack hides no edit', async t => {
  const s = await start(t)
  const services = { web: { ...WEB.web, networks: ['missing'] } }
  const networks = { missing: { external: true } }
  s.cluster.write({ 'compose.yml': JSON.stringify({ services, networks }) })
  await t.rejects(s.deploy(), /missing/)
  t.strictSame(s.builder.builds, ['one'])
  s.declare(WEB)
  await s.reasons({ 'app/source': 'two' })
  t.equal(s.running(), 'two')
  await s.skein('stack', 'rm', 'shop')
  await s.reasons({ 'app/source': 'three' })
  t.equal(s.running(), 'three')
})

t.test('an image that no deploy has recorded stays until --build', async t => {
  const s = await start(t, { ...WEB, api: { image: PUSHED, build: 'app' } })
  s.builder.build('manual', 'shop-web')
  s.builder.publish(PUSHED, 'pulled')
  await s.deploy()
  s.edit('two')
  const output = await s.deploy('--pull')
  t.match(output, /shop_api.*\n +not built, because its image comes from the registry; use --build/)
  t.match(output, /shop_web.*\n +not built, because no deploy .* recorded the inputs/)
  t.strictSame([s.running(), s.running('api')], ['manual', 'pulled'])
  await s.deploy('--build')
  await s.reasons({ 'app/source': 'three' })
  t.strictSame([s.running(), s.running('api')], ['three', 'three'])
})

t.test('a pushed build follows its source too', async t => {
  const s = await start(t, { web: { image: PUSHED, build: 'app' } })
  t.notMatch(await s.deploy('--push'), /has no tag/)
  t.notMatch(await s.deploy(), /has no tag|built/)
  s.edit('two')
  await s.deploy('--push')
  t.strictSame([s.running(), s.builder.registry.get(`${PUSHED}:latest`)], ['two', 'two'])
})

t.test('a lost image is built again', async t => {
  const s = await start(t)
  await s.deploy()
  s.builder.images.clear()
  t.strictSame(await s.reasons(), ['no available node has it'])
})

t.test('data in the context is no input, but tracked source in a written path is', async t => {
  const web = { ...WEB.web, volumes: ['./app/var/data:/data', './app/lib:/lib'] }
  const s = await start(t, {
    web: { ...web, image: 'app' },
    worker: { image: 'app', volumes: ['./app/var/data:/data'] },
  })
  s.cluster.write({ 'app/lib/a.js': 'a', 'app/var/data/rows': '1' })
  s.git('init', '-q')
  s.git('add', '.')
  await s.deploy()
  t.strictSame(await s.reasons({ 'app/var/data/rows': '2', 'app/lib/cache': 'a' }), [])
  t.strictSame(await s.reasons({ 'app/lib/a.js': 'b' }), ['lib/a.js has changed'])
})

t.test('if the whole context is mounted, Git tells the source from the data', async t => {
  const s = await start(t, { web: { ...WEB.web, volumes: ['./app:/app'] } })
  const synced = (files: Record<string, string>) => s.reasons(files, '--sync', './app')
  await s.deploy()
  t.strictSame(await synced({ 'app/source': 'two' }), ['source has changed'], 'without Git')
  s.git('init', '-q')
  s.git('add', '.')
  t.strictSame(await synced({ 'app/db.sqlite': 'rows' }), [])
  t.strictSame(await synced({ 'app/source': 'three' }), ['source has changed'])
})

t.test('a Git link compares the same inputs, and reuses any image of them', async t => {
  const s = await start(t, { web: { image: 'app', build: 'app' }, api: { build: 'api' } })
  s.cluster.write({ 'api/source': 'api' })
  s.builder.build('manual', 'shop-api')
  await s.deploy()
  const files = new CheckoutFiles(s.cluster.project, [])
  s.cluster.attempt = { variables: {}, files, builds: new Map() }
  t.match(await s.deploy(), 'Reusing shop_app, because its inputs have not changed')
  t.strictSame(s.builder.builds, ['one', 'api'], 'an unrecorded image is built')
  t.strictSame(await s.reasons({ 'app/source': 'two' }), ['source has changed'])
  t.equal(s.builder.textOf({ id: s.builder.names.get('app:latest') ?? '' }), 'one')
  t.strictSame([await s.reasons({ 'app/source': 'one' }), s.running()], [[], 'one'], 'a revert')

  const rejected = { image: 'app', build: 'app', configs: ['missing'] }
  const configs = { missing: { external: true } }
  s.cluster.write({ 'compose.yml': JSON.stringify({ services: { web: rejected }, configs }) })
  s.edit('three')
  await t.rejects(s.deploy(), /missing/)
  s.declare({ web: { image: 'app', build: 'app' } })
  t.strictSame([await s.reasons(), s.running()], [[], 'three'], 'a repeated command')
  s.cluster.attempt = undefined
  t.strictSame(await s.reasons({ 'app/source': 'four' }), ['source has changed'])
})
