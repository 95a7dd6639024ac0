// Goal: `deploy --images-from` runs exactly the other stack's images, and keeps them.
// Method: run the real CLI against a simulated node, with a simulated builder and registry.
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { deployText } from '../../daemon/api/console/stack.ts'
import type { UserCalls } from '../../daemon/api/https/site.ts'
import { contentNeeds } from '../../manager/images/needs.ts'
import { imageNeeds } from '../../manager/nodes/engines/image-needs.ts'
import { make } from '../../proto/codec.ts'
import { CredentialKind, DeployState, type Task, TaskState, v1 } from '../../proto/index.ts'
import { mountedImageSpecs, versionOf } from '../../services/docker/images/version.ts'
import { caller } from '../manager/api/fixture.ts'
import { SECOND } from '../manager/world.ts'
import { documentContext } from '../support/documents.ts'
import { SimulatedBuilder } from './builder.ts'
import { aCluster } from './cluster.ts'
import type { SimulatedNode } from './node.ts'

const FROM_STAGING = ['--images-from', 'staging']
const WEB = { web: { build: '.' } }

/** Uses the image in every way that a file can. */
const shop = (level = 'info', image = 'app') => ({
  web: { build: '.', image, environment: { LEVEL: level }, 'x-skein': { before: 'migrate' } },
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
  const seen = new Set<string>()
  for (const node of cluster.nodes)
    node.onReport = (task, state) => {
      started.set(task.id, task)
      if (state === TaskState.RUNNING && task.spec?.container?.env.includes('LEVEL=crash'))
        cluster.clock.after(500, () => node.report(task, TaskState.FAILED))
    }
  const attempt = async (...words: readonly string[]) => {
    await cluster.run(SECOND)
    return cluster.skein(...words)
  }
  const run = async (...words: readonly string[]): Promise<string> => {
    const { exit, output } = await attempt(...words)
    if (exit !== 0) throw new Error(`skein ${words.join(' ')} exited with ${exit}: ${output}`)
    return output
  }
  const command = (stack: string, source: string, services: object, flags: readonly string[]) => {
    cluster.write({ 'compose.yml': JSON.stringify({ services }), source })
    return ['deploy', '--name', stack, '-f', join(cluster.project, 'compose.yml'), ...flags]
  }
  const containerOf = (name: string) =>
    cluster.store.view(tx => tx.resolve('service', name)).spec?.task?.container
  return {
    cluster,
    builder,
    run,
    containerOf,
    textOf: (name: string) => builder.textOf(versionOf(containerOf(name))),
    deploy: (stack: string, source: string, services: object, ...flags: string[]) =>
      run(...command(stack, source, services, flags)),
    /** Returns the output of a deploy that must fail. */
    async rejected(stack: string, source: string, services: object, ...flags: string[]) {
      const { exit, output } = await attempt(...command(stack, source, services, flags))
      if (exit === 0) throw new Error(`the deploy succeeded: ${output}`)
      return output
    },
    /** Returns the sources of what the tasks of `prod` have run or mounted since the last call. */
    started(): readonly (string | undefined)[] {
      const texts = [...started.values()]
        .filter(task => task.serviceName.startsWith('prod_') && !seen.has(task.id))
        .flatMap(({ spec }) => [spec?.container, ...mountedImageSpecs(spec?.container)])
        .map(container => builder.textOf(versionOf(container)))
      for (const id of started.keys()) seen.add(id)
      return [...new Set(texts)].filter(text => text !== 'proxy')
    },
    inConsole(services: object, more: object) {
      const unary = (_service: string, method: string, request: unknown) =>
        Reflect.get(cluster.api.control, method)(request)
      const context = documentContext({ unary } as unknown as UserCalls, caller)
      const text = JSON.stringify({ services })
      return cluster.asClient(deployText(context, { name: 'prod', text, dryRun: false, ...more }))
    },
  }
}

t.test('a promoted image reaches every use, and stays until the user asks for a build', async t => {
  const s = await start(t)
  await s.deploy('prod', 'live', shop())
  await s.deploy('staging', 'tested', shop('debug'))
  s.builder.publish('proxy:1', 'untested proxy')
  s.started()
  const plan = await s.deploy('prod', 'draft', shop(), ...FROM_STAGING, '--dry-run')
  t.match(plan, 'image from stack staging')
  t.notMatch(plan, /build|resolves to/)
  await s.deploy('prod', 'draft', shop(), ...FROM_STAGING)
  await s.run('job', 'run', 'prod_nightly')
  t.strictSame(s.started(), ['tested'])
  t.match(s.containerOf('prod_web'), { image: 'prod_app', env: ['LEVEL=info'] })
  t.match(await s.run('stack', 'history', 'prod'), /IMAGES FROM[^]*staging \(revision 1\)/)
  await s.deploy('prod', 'draft', shop(), ...FROM_STAGING, '--dry-run', '--exit-code')

  s.builder.publish('proxy:1', 'proxy')
  await s.deploy('staging', 'newer', shop('debug'))
  const output = await s.deploy('prod', 'draft', { ...shop('warn'), added: { image: 'app' } })
  t.match(output, /received from stack staging stay until you deploy with --build/)
  await s.run('service', 'update', '--force', 'prod_worker')
  await s.inConsole({ worker: { image: 'prod_app' } }, {})
  await s.cluster.run(30 * SECOND)
  t.strictSame(s.started(), ['tested'], 'later deploys and updates')
  t.strictSame(s.builder.builds, ['live', 'tested', 'newer'])

  t.notMatch(await s.deploy('prod', 'own', shop(), '--build', '--prune'), 'stay until')
  t.strictSame(s.started(), ['own'])
  await s.run('stack', 'rollback', '--to', '2', 'prod')
  t.match(await s.deploy('prod', 'own', shop('error')), 'stay until')
  t.strictSame(s.started(), ['tested'], 'a rollback returns to the promoted image')
  await s.run('stack', 'rollback', '--to', '1', 'prod')
  t.strictSame(s.started(), ['live'])
})

t.test('a build that equals the promoted image makes the stack follow its source', async t => {
  const s = await start(t)
  await s.deploy('staging', 'one', WEB)
  await s.deploy('prod', 'one', WEB, ...FROM_STAGING)
  await s.deploy('prod', 'one', WEB, '--build')
  await s.deploy('prod', 'two', WEB)
  t.equal(s.textOf('prod_web'), 'two')
})

t.test('a new stack builds only its databases, and what the other stack lacks', async t => {
  const s = await start(t)
  s.builder.publish('redis:7', 'old redis')
  const files = { ...shop(), cache: { image: 'redis:7' } }
  const db = { build: '.', volumes: ['/var/lib/postgresql/data'] }
  await s.deploy('staging', 'tested', { ...files, db })
  s.builder.publish('redis:7', 'new redis')
  const more = { cron: { image: 'app' }, report: { build: '.' } }
  const output = await s.deploy('prod', 'draft', { ...files, db, ...more }, ...FROM_STAGING)
  t.strictSame(
    ['web', 'cron', 'cache', 'db', 'report'].map(key => s.textOf(`prod_${key}`)),
    ['tested', 'tested', 'new redis', 'draft', 'draft'],
  )
  t.strictSame(s.builder.builds, ['tested', 'tested', 'draft', 'draft'])
  t.match(output, 'service prod_db: the image of a database is not promoted')
  t.match(output, 'service prod_report: its image is not promoted, because stack staging lacks it')
  t.match(
    await s.rejected('other', '', { db }, ...FROM_STAGING),
    'stack staging has no images for stack other',
  )
})

t.test('a build that extends a promoted image does not replace it', async t => {
  const s = await start(t)
  await s.deploy('staging', 'tested', WEB)
  const child = { build: { context: '.', additional_contexts: { base: 'service:web' } } }
  await s.deploy('prod', 'one', { ...WEB, child }, ...FROM_STAGING)
  await s.deploy('prod', 'two', { ...WEB, child })
  t.strictSame([s.textOf('prod_web'), s.textOf('prod_child')], ['tested', 'two+two'])
})

t.test("a registry's image is the other stack's, whatever the file or the tag says", async t => {
  const s = await start(t)
  s.builder.publish('r.test/app:1', 'one')
  s.builder.publish('r.test/app:2', 'tested')
  await s.deploy('staging', '', { web: { image: 'r.test/app:2' } })
  s.builder.publish('r.test/app:2', 'moved')
  await s.deploy('prod', '', { web: { image: 'r.test/app:1' } }, ...FROM_STAGING)
  t.strictSame([s.containerOf('prod_web')?.image, s.textOf('prod_web')], ['r.test/app:2', 'tested'])
  await s.deploy('prod', '', { web: { image: 'r.test/app:1' } })
  t.equal(s.textOf('prod_web'), 'one', 'a file without a build decides again')

  const pushed = shop('info', 'r.test/shop/app')
  await s.deploy('prod', 'live', pushed, '--build', '--push')
  await s.deploy('staging', 'pushed', pushed, '--build', '--push')
  s.started()
  await s.deploy('prod', 'draft', pushed, ...FROM_STAGING)
  await s.deploy('staging', 'later', pushed, '--build', '--push')
  await s.deploy('prod', 'draft', shop('warn', 'r.test/shop/app'))
  t.strictSame(s.started(), ['pushed'], 'a pushed build stays')
})

t.test('other build arguments are rejected by name, and their values appear nowhere', async t => {
  const s = await start(t)
  const file = (KEY: string) => ({ web: { build: { context: '.', args: { KEY, SAME: '1' } } } })
  await s.deploy('prod', 'live', file('hunter2'))
  await s.deploy('staging', 'tested', file('swordfish'))
  const output = await s.rejected('prod', '', file('hunter2'), ...FROM_STAGING)
  t.match(output, /with other build arguments than this file has \(KEY\).*--force/)
  t.match(await s.rejected('prod', '', WEB, ...FROM_STAGING), '(KEY, SAME)')
  await t.rejects(
    s.inConsole({ web: { image: 'prod-web' } }, { imagesFrom: 'staging' }),
    /than its current image has \(KEY\)/,
  )
  await s.deploy('trial', '', file('swordfish'), ...FROM_STAGING)
  t.match(await s.rejected('prod', '', file('hunter2'), '--images-from', 'trial'), '(KEY)')
  t.equal(s.textOf('prod_web'), 'live')
  const forced = await s.deploy('prod', '', file('hunter2'), ...FROM_STAGING, '--force')
  t.equal(s.textOf('prod_web'), 'tested')
  await s.inConsole(file('swordfish'), { name: 'pasted', imagesFrom: 'staging' })
  t.equal(s.textOf('pasted_web'), 'tested')
  const kinds = ['stack', 'service', 'revision', 'source'] as const
  const stored = s.cluster.store.view(tx => kinds.map(kind => tx.list(kind)))
  t.notMatch(JSON.stringify([output, forced, stored]), /hunter2|swordfish/)
  const listed = await s.cluster.during(s.cluster.api.control.listServices({}))
  t.notMatch(JSON.stringify(listed), 'hashes')
})

t.test('a revision that has not succeeded is rejected, unless the deploy is forced', async t => {
  const s = await start(t)
  const file = (LEVEL: string) => ({ web: { build: '.', environment: { LEVEL } } })
  await s.deploy('staging', 'good', file('info'))
  await s.cluster.run(90 * SECOND)
  await s.deploy('staging', 'bad', file('crash'), '--detach')
  const promote = () => s.rejected('prod', '', WEB, ...FROM_STAGING)
  t.match(await promote(), 'revision 2 of stack staging has not succeeded (in progress)')
  await s.cluster.run(120 * SECOND)
  t.match(await promote(), 'revision 2 of stack staging has not succeeded (failed)')
  t.match(await s.deploy('prod', '', WEB, ...FROM_STAGING, '--force'), 'promoted although')
  t.equal(s.textOf('prod_web'), 'good', 'the image that staging has fallen back to')
  t.match(await s.rejected('prod', '', WEB, '--images-from', 'prod'), 'from itself')
  t.match(await s.rejected('prod', '', WEB, '--images-from', 'stagign'), 'stagign not found')
  t.match(await s.rejected('prod', '', WEB, '--images-from', ''), /name/)
})

t.test('the user must be allowed to deploy both stacks', async t => {
  const s = await start(t)
  await s.deploy('staging', 'tested', WEB)
  const grants = { prod: ['prod'], staging: ['staging'], all: ['*'] }
  await s.cluster.store.update(tx => {
    for (const [id, stacks] of Object.entries(grants)) {
      const rights = id === 'all' ? ['view'] : ['view', 'deploy']
      tx.create('role', make(v1.Role, { id, spec: { annotations: { name: id }, rights, stacks } }))
    }
    for (const id of ['prod', 'staging', 'prod-all', 'prod-staging']) {
      const spec = { annotations: { name: id }, roles: id.split('-'), kind: CredentialKind.TOKEN }
      tx.create('credential', make(v1.Credential, { id, spec }))
    }
  })
  s.cluster.credentialId = 'prod'
  t.match(await s.rejected('prod', '', WEB, ...FROM_STAGING), 'stack staging not found')
  s.cluster.credentialId = 'prod-all'
  t.match(await s.rejected('prod', '', WEB, ...FROM_STAGING), '"deploy" permission on staging')
  const services = [{ annotations: { name: 'prod_web' }, task: { container: { image: 'a' } } }]
  const request = { name: 'prod', services, imagesFrom: 'staging', force: true }
  await t.rejects(s.cluster.during(s.cluster.api.control.deployStack(request)), /on staging/)
  s.cluster.credentialId = 'prod-staging'
  await s.deploy('prod', '', WEB, ...FROM_STAGING)
  s.cluster.credentialId = 'staging'
  await s.deploy('staging', 'next', WEB)
  t.strictSame([s.textOf('prod_web'), s.textOf('staging_web')], ['tested', 'next'])
})

t.test('a confirmed plan promotes only the images that it showed', async t => {
  const s = await start(t)
  await s.deploy('prod', 'live', WEB)
  await s.deploy('staging', 'reviewed', WEB)
  const promote = (more: object) =>
    s.inConsole({ web: { image: 'prod-web' } }, { imagesFrom: 'staging', ...more })
  const { planToken } = await promote({ dryRun: true })
  await s.deploy('staging', 'unreviewed', WEB)
  await t.rejects(promote({ planToken }), /has changed since it was shown/)
  t.equal(s.textOf('prod_web'), 'live')
  await promote({ planToken: (await promote({ dryRun: true })).planToken })
  await s.cluster.run(30 * SECOND)
  await s.deploy('prod', 'draft', WEB)
  t.equal(s.textOf('prod_web'), 'unreviewed')
})

t.test('the transaction checks the other stack again', async t => {
  const s = await start(t)
  await s.deploy('staging', 'tested', WEB)
  const [node] = s.cluster.nodes as [SimulatedNode]
  const { images } = node
  // The leader reads the image between its first decision and its transaction.
  node.images = path => {
    node.images = images
    void s.cluster.store.update(tx => {
      for (const revision of tx.list('revision'))
        if (revision.outcome) {
          const outcome = { ...revision.outcome, state: DeployState.DEPLOY_FAILED }
          tx.update('revision', { ...revision, outcome })
        }
    })
    return images?.(path)
  }
  t.match(await s.rejected('prod', '', WEB, ...FROM_STAGING), 'has not succeeded (failed)')
})

t.test('a database is mentioned only if it may differ from the tested one', async t => {
  const s = await start(t)
  const withCache = (image: string) => ({ ...WEB, cache: { image } })
  const promote = (image: string) =>
    s.deploy('prod', '', withCache(image), ...FROM_STAGING, '--dry-run', '--all-warnings')
  s.builder.publish('redis:7', 'seven')
  s.builder.publish('redis:8', 'eight')
  for (const stack of ['prod', 'staging']) await s.deploy(stack, stack, withCache('redis:7'))
  t.notMatch(await promote('redis:7'), 'prod_cache: ')
  t.match(await promote('redis:8'), 'prod_cache: the image of a database is not promoted')
  await s.deploy('staging', 'staging', withCache('redis:8'))
  t.match(await promote('redis:7'), 'prod_cache: the image of a database is not promoted')
})

t.test('a sealed copy receives images, and passes them on', async t => {
  const s = await start(t)
  await s.deploy('prod', 'live', shop())
  await s.deploy('staging', 'tested', shop())
  t.notMatch(await s.run('stack', 'clone', 'prod', 'trial'), 'has no tag')
  t.notMatch(await s.run('service', 'update', '--env-add', 'A=1', 'trial_worker'), 'has no tag')
  await s.deploy('trial', 'draft', shop(), ...FROM_STAGING)
  t.strictSame([s.textOf('trial_worker'), s.textOf('prod_worker')], ['tested', 'live'])
  s.started()
  await s.deploy('prod', 'draft', shop(), '--images-from', 'trial')
  t.strictSame([s.started(), s.builder.builds], [['tested'], ['live', 'tested']])
})

t.test("the credentials for the file's registry are not sent to another one", async t => {
  const s = await start(t)
  s.builder.publish('other.test/app:1', 'tested')
  await s.deploy('staging', '', { web: { image: 'other.test/app:1' } })
  const container = { image: 'r.test/app:1', pull: { registryAuth: btoa('{"password":"p"}') } }
  const services = [{ annotations: { name: 'prod_web' }, task: { container } }]
  const request = { name: 'prod', services, imagesFrom: 'staging' }
  await s.cluster.during(s.cluster.api.control.deployStack(request))
  t.equal(s.textOf('prod_web'), 'tested')
  t.notOk(s.containerOf('prod_web')?.pull?.registryAuth)
})

t.test('the image is kept for the stack after the other one is removed', async t => {
  const s = await start(t)
  await s.deploy('staging', 'tested', WEB)
  await s.deploy('prod', '', WEB, ...FROM_STAGING)
  const { id } = versionOf(s.containerOf('prod_web'))
  await s.run('stack', 'rm', 'staging')
  s.builder.names.clear()
  await s.deploy('prod', 'draft', WEB, '--dry-run', '--exit-code')
  const users = () => s.cluster.store.view(contentNeeds).get(id)?.serviceIds.size
  t.equal(users(), 1, 'it gets spare copies, and is in cluster backups')
  await s.deploy('prod', 'own', WEB, '--build')
  t.equal(users(), 0, 'a revision keeps its copies')
  const removal = make(v1.ImageRemoval, { id })
  const { needs } = s.cluster.store.view(tx => imageNeeds(tx, removal, 'n1'))
  t.match(needs, [{ reference: '' }], 'no node may collect it')
})

t.test('a lost image is not promoted, and a deploy replaces one that is lost later', async t => {
  const s = await start(t)
  await s.deploy('staging', 'tested', WEB)
  await s.deploy('prod', '', WEB, ...FROM_STAGING)
  s.builder.images.clear()
  t.match(await s.rejected('other', '', WEB, ...FROM_STAGING), 'no ready node has the image')
  await s.deploy('prod', 'own', WEB)
  t.equal(s.textOf('prod_web'), 'own')
})
