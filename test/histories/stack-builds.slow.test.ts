// Goal: a stack runs only the builds that were made for it, whatever other stacks build.
// Method: run the real CLI against simulated nodes, with a simulated builder and registry.
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { deployText } from '../../daemon/api/console/stack.ts'
import type { UserCalls } from '../../daemon/api/https/site.ts'
import { make } from '../../proto/codec.ts'
import { CredentialKind, type Task, v1 } from '../../proto/index.ts'
import { mountedImageSpecs, versionOf } from '../../services/docker/images/version.ts'
import { caller } from '../manager/api/fixture.ts'
import { SECOND } from '../manager/world.ts'
import { documentContext } from '../support/documents.ts'
import { SimulatedBuilder } from './builder.ts'
import { aCluster } from './cluster.ts'

const PUSHED = 'r.test/shop/app'

/** Uses the image in every way that a file can. */
const shop = (level = 'info', image = 'shop-app', build: object = { build: '.' }) => ({
  web: {
    ...build,
    image,
    environment: { LEVEL: level },
    'x-skein': { before: 'migrate' },
  },
  worker: { image, environment: { LEVEL: level } },
  proxy: {
    image: 'proxy:1',
    environment: { LEVEL: level },
    volumes: [{ type: 'image', source: image, target: '/app' }],
    pre_start: [{ image, command: 'assets' }],
  },
  nightly: { image, 'x-skein': { schedule: { cron: '0 3 * * *' } } },
})

async function start(t: Test) {
  const cluster = await aCluster(t, { nodes: [{}], isRemote: true })
  const builder = new SimulatedBuilder(cluster)
  builder.publish('proxy:1', 'proxy')
  const started = new Map<string, Task>()
  for (const node of cluster.nodes) {
    const { outcome } = node
    node.outcome = task => {
      started.set(task.id, task)
      return outcome(task)
    }
  }
  const run = async (...words: readonly string[]): Promise<string> => {
    await cluster.run(SECOND)
    const { exit, output } = await cluster.skein(...words)
    if (exit !== 0) throw new Error(`skein ${words.join(' ')} exited with ${exit}: ${output}`)
    return output
  }
  const deploy = (stack: string, source: string, services: object, ...flags: string[]) => {
    cluster.write({ 'compose.yml': JSON.stringify({ services }), source, 'base/source': source })
    return run('deploy', '--name', stack, '-f', join(cluster.project, 'compose.yml'), ...flags)
  }
  const containerOf = (name: string) =>
    cluster.store.view(tx => tx.resolve('service', name)).spec?.task?.container
  return {
    cluster,
    builder,
    run,
    deploy,
    containerOf,
    /** Stores what 0.6 did: the declared name, pinned to the build, and no Compose file. */
    deployAsBefore(stack: string, source: string): Promise<string> {
      builder.build(source, 'shop-app')
      cluster.write({ 'more.yml': 'services: {}' })
      const more = join(cluster.project, 'more.yml')
      return deploy(stack, source, shop('info', 'shop-app', {}), '-f', more)
    },
    /** Returns the sources of what the stack's tasks have run or mounted since the last call. */
    started(stack = 'prod'): readonly (string | undefined)[] {
      const texts = [...started.values()]
        .filter(({ serviceName }) => serviceName.startsWith(`${stack}_`))
        .flatMap(({ spec }) => [spec?.container, ...mountedImageSpecs(spec?.container)])
        .map(container => builder.textOf(versionOf(container)))
      started.clear()
      return [...new Set(texts)].filter(text => text !== 'proxy')
    },
    async deployInConsole(stack: string, services: object) {
      const unary = (_service: string, method: string, request: unknown) =>
        Reflect.get(cluster.api.control, method)(request)
      const context = documentContext({ unary } as unknown as UserCalls, caller)
      const text = JSON.stringify({ services })
      await cluster.asClient(deployText(context, { name: stack, text, dryRun: false }))
      await cluster.run(30 * SECOND)
    },
    /** Sends what the Docker API does for `docker service update`. */
    async updateInDocker(id: string, container: object) {
      const { spec } = cluster.store.view(tx => tx.resolve('service', id))
      const task = { ...spec?.task, container: { ...spec?.task?.container, ...container } }
      const request = { id, spec: { ...spec, task }, dockerRequest: {}, refreshImage: false }
      await cluster.during(cluster.api.control.updateService(request))
      await cluster.run(30 * SECOND)
    },
  }
}

for (const origin of ['this release', '0.6', '0.6, like staging'])
  t.test(`production, deployed by ${origin}, never runs the build of staging`, async t => {
    const s = await start(t)
    if (origin === 'this release') await s.deploy('prod', 'live', shop())
    else await s.deployAsBefore('prod', 'live')
    t.strictSame(s.started(), ['live'])
    if (origin === '0.6, like staging') await s.deployAsBefore('staging', 'draft')
    else await s.deploy('staging', 'draft', shop())
    t.strictSame(s.started('staging'), ['draft'], 'a new stack builds its own image')

    for (const command of [
      'service update --env-add A=1 prod_web',
      'service rollback prod_web',
      'service update --force prod_worker',
      'service scale prod_worker=2',
      'job run prod_nightly',
      'run --detach prod_web migrate',
    ]) {
      await s.run(...command.split(' '))
      await s.cluster.run(5 * SECOND)
      t.strictSame(s.started(), ['live'], command)
    }
    await s.updateInDocker('prod_worker', {})
    await s.updateInDocker('prod_worker', { env: ['A=2'] })
    t.strictSame(s.started(), ['live'], 'the Docker API')
    await s.deployInConsole('prod', shop('warn', s.containerOf('prod_web')?.image, {}))
    t.strictSame(s.started(), ['live'], 'the console')
    const added = { ...shop('debug'), added: { image: 'shop-app' } }
    await s.deploy('prod', 'live', added)
    t.strictSame(s.started(), ['live'], 'a deploy of a variable and another service')
    t.equal(s.containerOf('prod_web')?.image, 'prod_shop-app')
    await s.deploy('prod', 'next', added, '--build')
    t.strictSame(s.started(), ['next'], 'a build')
    await s.run('stack', 'rollback', 'prod')
    t.strictSame(s.started(), ['live'], 'a rollback')
  })

t.test('an unchanged deploy of a stack from 0.6 changes nothing', async t => {
  const s = await start(t)
  await s.deployAsBefore('prod', 'live')
  await s.deployAsBefore('staging', 'draft')
  s.started()
  await s.deploy('prod', 'draft', shop(), '--dry-run', '--exit-code')
  t.match(await s.deploy('prod', 'draft', shop()), /0 services changed/)
  t.strictSame(s.builder.builds, [])
  t.match(await s.deploy('prod', 'live', shop(), '--build'), /0 services changed/)
  t.strictSame(s.started(), [])
})

t.test('a stack that does not build the image follows the declared name', async t => {
  const s = await start(t)
  const tools = { shell: { image: 'shop-app' } }
  await s.deploy('staging', 'one', shop())
  await s.deploy('tools', '', tools)
  t.strictSame(s.started('tools'), ['one'])
  await s.deploy('staging', 'two', shop(), '--build')
  const output = await s.run('service', 'update', '--env-add', 'A=1', 'tools_shell')
  t.match(output, 'run: skein service update --image shop-app tools_shell')
  await s.run('service', 'update', '--env-add', 'A=1', 'tools_shell')
  await s.updateInDocker('tools_shell', { env: ['A=2'] })
  t.strictSame(s.started('tools'), ['one'], 'an update keeps the image')
  await s.run('service', 'update', '--force', 'tools_shell')
  t.strictSame(s.started('tools'), ['two'])
  await s.deploy('staging', 'three', shop(), '--build')
  await s.deploy('tools', '', tools)
  t.strictSame(s.started('tools'), ['three'])
  s.builder.build('four', 'shop-app')
  await s.updateInDocker('tools_shell', {})
  t.strictSame(s.started('tools'), ['four'], 'docker service update --image')
})

t.test("the name that Docker's client normalizes is not a new image", async t => {
  const s = await start(t)
  await s.deploy('staging', 'one', shop())
  const tools = { short: { image: 'shop-app' }, long: { image: 'docker.io/library/shop-app' } }
  await s.deploy('tools', '', tools)
  await s.deploy('staging', 'two', shop(), '--build')
  for (const [key, { image }] of Object.entries(tools)) {
    await s.updateInDocker(`tools_${key}`, { image: 'shop-app:latest', env: ['A=1'] })
    t.equal(s.containerOf(`tools_${key}`)?.image, image)
  }
  t.strictSame(s.started('tools'), ['one'])
})

t.test("a stack stops following others' builds once its file builds the image", async t => {
  const s = await start(t)
  await s.deploy('staging', 'one', shop())
  await s.deploy('tools', '', { shell: { image: 'shop-app' } })
  const building = { shell: { image: 'shop-app', build: '.' } }
  t.match(await s.deploy('tools', '', building), /0 services changed/)
  await s.deploy('staging', 'two', shop(), '--build')
  await s.run('service', 'update', '--force', 'tools_shell')
  t.strictSame(s.started('tools'), ['one'])
})

t.test("a pushed build stays, even if another stack pushes to the image's tag", async t => {
  const s = await start(t)
  await s.deploy('prod', 'live', shop('info', PUSHED), '--build', '--push')
  await s.deploy('staging', 'draft', shop('info', PUSHED), '--build', '--push')
  t.equal(s.builder.registry.get(`${PUSHED}:latest`), 'draft')
  await s.deploy('prod', 'live', shop('debug', PUSHED))
  t.strictSame(s.started(), ['live'])
  t.match(s.containerOf('prod_web'), { image: PUSHED, imageDigest: /^sha256:/ }, 'nodes pull it')
  const always = shop('debug', PUSHED, { build: '.', pull_policy: 'always' })
  await s.deploy('prod', '', always)
  t.strictSame(s.started(), ['draft'], 'unless the file asks for the registry')
})

t.test("a stack that pulls its image follows the registry, and no other stack's build", async t => {
  const s = await start(t)
  s.builder.publish(PUSHED, 'one')
  await s.deploy('staging', 'draft', shop('info', PUSHED), '--build')
  await s.deploy('prod', 'draft', shop('info', PUSHED))
  await s.deploy('staging', 'draft 2', shop('info', PUSHED), '--build')
  await s.deploy('prod', 'draft', shop('debug', PUSHED))
  await s.run('service', 'update', '--force', 'prod_web')
  t.strictSame(s.started(), ['one'])
  s.builder.publish(PUSHED, 'two')
  await s.deploy('prod', 'draft', shop('debug', PUSHED))
  t.strictSame(s.started(), ['two'])
  const child = { build: { context: '.', additional_contexts: { base: 'service:web' } } }
  await s.deploy('prod', 'own', { ...shop('debug', PUSHED), child })
  t.equal(s.builder.builds.at(-1), 'own+own', 'nor does it extend that build')
})

t.test('a build that has lost its name is rebuilt only if it is lost or extended', async t => {
  const s = await start(t)
  const base = { image: 'base', build: 'base' }
  await s.deploy('prod', 'one', { base })
  s.builder.names.clear()
  await s.deploy('prod', 'one', { base, other: { image: 'base' } })
  t.strictSame(s.started(), ['one'])
  await s.deploy('staging', 'draft', { base })
  s.builder.names.delete('prod_base:latest')
  const web = { build: { context: '.', dockerfile_inline: 'FROM base' } }
  await s.deploy('prod', 'one', { base, web })
  s.builder.images.clear()
  await s.deploy('prod', 'one', { base })
  t.strictSame(s.builder.builds, ['one', 'draft', 'one', 'one+one', 'one'])
})

t.test('a limited user builds for the stack, and cannot take a name of another', async t => {
  const s = await start(t)
  await s.deployAsBefore('prod', 'live')
  const host = { image: 'agent', build: '.', volumes: ['/var/run/docker.sock:/docker.sock'] }
  s.builder.build('trusted', 'agent')
  await s.deploy('staging', '', { agent: { ...host, build: undefined } }, '--detach')
  await s.cluster.store.update(tx => {
    const role = { annotations: { name: 'qa' }, rights: ['view', 'deploy'], stacks: ['staging'] }
    tx.create('role', make(v1.Role, { id: 'qa', spec: role }))
    const spec = { annotations: { name: 'qa' }, roles: ['qa'], kind: CredentialKind.TOKEN }
    tx.create('credential', make(v1.Credential, { id: 'qa', spec }))
  })
  s.cluster.credentialId = 'qa'
  const web = { image: 'shop-app', build: '.' }
  t.match(await s.deploy('staging', 'draft', { web }), /Warning: .*cannot be tagged shop-app/)
  t.equal(s.builder.textOf(versionOf(s.containerOf('staging_web'))), 'draft')
  t.equal(s.builder.textOf({ id: s.builder.names.get('shop-app:latest') ?? '' }), 'live')
  t.throws(() => s.builder.build('draft', 'prod_shop-app'), /"images" permission/)
  t.throws(() => s.builder.build('draft', 'staging_agent'), /"host" permission/)
})
