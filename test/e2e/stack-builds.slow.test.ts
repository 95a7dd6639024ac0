// Goal: two stacks that build the same image name each run their own build.
// Method: one manager with a real engine. Each build writes its stack's text into the image.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { clusterFor } from '../support/e2e.ts'

const cluster = await clusterFor(t, 'stack-builds', { hosts: 1 })
const h1 = cluster.firstHost()
const project = join(h1.dir, 'shop')
const file = join(project, 'compose.json')
mkdirSync(project)
writeFileSync(join(project, 'Dockerfile'), 'FROM skein/tools:1\nCOPY text /\n')

/** Runs a command on the host, which has Buildx, with Docker pointed at the cluster. */
async function onHost(argv: readonly string[]): Promise<string> {
  const env = { DOCKER_HOST: 'unix:///run/skein/skein.sock', DOCKER_CONFIG: join(h1.dir, 'config') }
  const { code, stdout, stderr } = await h1.exec(argv, { env, timeoutMs: 120_000 })
  if (code !== 0) throw new Error(`${argv.join(' ')} exited with ${code}: ${stderr}${stdout}`)
  return stdout.trimEnd()
}
const skein = (line: string): Promise<string> => onHost(cluster.command(...line.split(' ')))
const docker = (line: string): Promise<string> => onHost(['docker', ...line.split(' ')])
const containersOf = (stack: string): Promise<string> => h1.docker('ps', '-qf', `name=^/${stack}_`)

function deploy(stack: string, text: string, web: object, ...flags: string[]): Promise<string> {
  const app = {
    image: 'shop-app',
    command: 'sleep 1000',
    stop_signal: 'SIGKILL',
    deploy: { update_config: { monitor: '200ms' }, rollback_config: { monitor: '200ms' } },
  }
  writeFileSync(join(project, 'text'), text)
  writeFileSync(file, JSON.stringify({ services: { web: { ...app, ...web }, worker: app } }))
  return onHost(cluster.command('deploy', '--name', stack, '-f', file, ...flags))
}

async function textsOf(stack: string): Promise<string> {
  const read = (service: string): Promise<string> => skein(`exec ${stack}_${service} cat /text`)
  return (await Promise.all(['web', 'worker'].map(read))).map(each => each.trim()).join()
}

t.test("a stack that runs its build under the declared name keeps the build's tasks", async t => {
  writeFileSync(join(project, 'text'), 'live')
  await docker(`build -t shop-app ${project}`)
  await deploy('prod', 'live', {})
  const before = await containersOf('prod')
  await deploy('staging', 'draft', { build: '.' })
  t.equal(await textsOf('staging'), 'draft,draft')
  t.match(await deploy('prod', 'draft', { build: '.' }), /0 services changed/)
  t.equal(await containersOf('prod'), before)
})

t.test('no update gives production the build of staging', async t => {
  t.match(await deploy('staging', 'newer', { build: '.' }), /because text has changed/)
  t.equal(await docker('run --rm --network none shop-app cat /text'), 'newer')
  await docker('service update --quiet --force prod_worker')
  t.equal(await textsOf('prod'), 'live,live')
  await deploy('prod', 'newer', { build: '.', environment: { LEVEL: 'debug' } })
  await skein('service update --env-add A=1 prod_web')
  t.equal(await textsOf('prod'), 'live,live')
})

t.test('a rollback and an export find the build after a prune', async t => {
  await deploy('prod', 'next', { build: '.' }, '--build')
  t.equal(await textsOf('prod'), 'next,next')
  await docker('image prune --all --force')
  await skein('stack rollback prod')
  t.equal(await textsOf('prod'), 'live,live')
  t.match(await deploy('staging', 'newer', { build: '.' }), /0 services changed/)
  await skein(`stack export prod ${h1.dir}/exported`)
  t.match(readFileSync(`${h1.dir}/exported/compose.yaml`, 'utf8'), /image: prod_shop-app:export-/)
})
