// Goal: a dry run plans a pending build like the deploy, and services that share a build stay safe.
// Method: run the real CLI on real files against simulated nodes, with a simulated builder.
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { TaskState } from '../../proto/index.ts'
import { versionOf } from '../../services/docker/images/version.ts'
import { SECOND } from '../manager/world.ts'
import { SimulatedBuilder } from './builder.ts'
import { aCluster } from './cluster.ts'

const WEB = { build: 'app', ports: ['80:80'], deploy: { update_config: { order: 'start-first' } } }
const APP = {
  image: 'app',
  depends_on: { migrate: { condition: 'service_completed_successfully' } },
}
const WIKI = { web: { ...WEB, ...APP }, runner: APP, migrate: { image: 'app' } }

async function start(t: Test, services: object) {
  const cluster = await aCluster(t, { nodes: [{}], isRemote: true })
  const builder = new SimulatedBuilder(cluster)
  for (const node of cluster.nodes)
    node.outcome = ({ serviceName, spec }) => {
      if (serviceName === 'app_migrate') return TaskState.COMPLETE
      const isBad = builder.textOf(versionOf(spec?.container)) === 'bad'
      return isBad && serviceName === 'app_web' ? TaskState.FAILED : TaskState.RUNNING
    }
  const skein = async (...words: string[]): Promise<string> => {
    await cluster.run(120 * SECOND)
    const { exit, output } = await cluster.skein(...words)
    if (exit !== 0) throw new Error(`skein ${words.join(' ')} exited with ${exit}: ${output}`)
    return output
  }
  const deploy = (source: string, ...flags: string[]): Promise<string> => {
    cluster.write({ 'app/source': source })
    return skein('deploy', '-f', join(cluster.project, 'compose.yml'), ...flags)
  }
  const versions = (): string[] =>
    Object.keys(services).map(name => {
      const { spec } = cluster.store.view(tx => tx.resolve('service', `app_${name}`))
      return builder.textOf(versionOf(spec?.task?.container)) ?? ''
    })
  const file = JSON.stringify({ name: 'app', services })
  cluster.write({ 'compose.yml': file, 'app/Dockerfile': 'FROM node:26\nCOPY . .' })
  return { builder, skein, deploy, versions }
}

const orders = (output: string): string[] => output.match(/^ +(start|stop)-first.*/gm) ?? []

t.test('a dry run predicts that a migration prevents the rollback', async t => {
  const s = await start(t, WIKI)
  await s.deploy('one')
  const plan = await s.deploy('two', '--dry-run')
  t.match(plan, /start-first.*no automatic rollback once the migration has run/)
  t.strictSame(orders(plan), orders(await s.deploy('two', '--verbose')))
})

t.test('after a rollback, a dry run plans an update to an unknown image', async t => {
  const deploy = { ...WEB.deploy, rollback_config: { order: 'stop-first' } }
  const s = await start(t, { web: { ...WEB, deploy } })
  await s.deploy('one')
  await s.deploy('two')
  await s.skein('stack', 'rollback', 'app')
  t.match(await s.deploy('three', '--dry-run'), /→ app-web \(unbuilt\)/)
  await s.deploy('three', '--no-build')
  const plan = await s.deploy('three', '--dry-run')
  t.match(orders(plan), [/start-first; no interruption/])
  t.notMatch(plan, /newer image|Warning/)
  const output = await s.deploy('three', '--fail-on', 'interruption', '--verbose')
  t.strictSame([orders(output), s.versions()], [orders(plan), ['three']])
})

t.test('a dry run changes a service that only mounts a pending build', async t => {
  const volumes = [{ type: 'image', source: 'app', target: '/app' }]
  const s = await start(t, { web: { ...WEB, image: 'app' }, files: { image: 'nginx:1', volumes } })
  s.builder.publish('nginx:1', 'nginx')
  await s.deploy('one')
  t.match(await s.deploy('two', '--dry-run'), /app_files +tasks will be replaced/)
})

for (const [service, versions] of [
  ['app_web', ['one', 'two', 'two']],
  ['app_runner', ['two', 'one', 'two']],
] as const)
  t.test(`--no-build keeps each image after a rollback of ${service}`, async t => {
    const s = await start(t, WIKI)
    await s.deploy('one')
    await s.deploy('two')
    await s.skein('service', 'rollback', service)
    await s.deploy('two', '--no-build', '--dry-run', '--exit-code')
    for (const _ of [1, 2]) await s.deploy('two', '--no-build')
    t.strictSame(s.versions(), versions)
    await s.deploy('two')
    t.strictSame(s.versions(), ['two', 'two', 'two'], 'without it, the source decides')
  })

t.test('an image without recorded inputs does not replace that of other services', async t => {
  const s = await start(t, { web: WEB, runner: { image: 'app-web' } })
  s.builder.build('manual', 'app-web')
  await s.deploy('one')
  await s.deploy('two', '--build')
  await s.skein('service', 'rollback', 'app_web')
  for (const _ of [1, 2]) await s.deploy('two')
  t.strictSame(s.versions(), ['manual', 'two'])
})

t.test('a failed release of a shared image is rolled back with the stack', async t => {
  const s = await start(t, WIKI)
  await s.deploy('one')
  const error = await s.deploy('bad').catch(String)
  t.match(error, 'skein stack rollback app')
  t.notMatch(error, 'service rollback')
  await s.skein('stack', 'rollback', 'app')
  t.strictSame(s.versions(), ['one', 'one', 'one'])
  await s.deploy('two')
  await s.skein('service', 'update', '--env-add', 'A=1', 'app_web')
  s.builder.build('bad', 'other')
  await t.rejects(s.skein('service', 'update', '--image', 'other', 'app_web'), /service rollback/)
})
