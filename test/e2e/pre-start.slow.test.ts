// Goal: `pre_start` steps find and leave a service's volumes as they do with Docker Compose.
// Method: deploy one project with Compose on h1, and with Skein on h2 from images that h1 builds.
// The subtests build on each other.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { stringify } from 'yaml'
import { FROM_BUSYBOX } from '../lab/images.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const LIMIT = { timeout: 300_000 }
t.setTimeout(LIMIT.timeout)

const cluster = await clusterFor(t, 'pre-start', { hosts: 2, managers: 1 })
const [h1, h2] = [cluster.lab.host('h1'), cluster.lab.host('h2')]
const file = join(h1.dir, 'project/compose.yaml')
mkdirSync(join(h1.dir, 'project'))
writeFileSync(join(h1.dir, 'project/token'), 'secret')

const WEB = `RUN mkdir /empty /files /declared && echo image | tee /files/log > /declared/log
VOLUME /declared`
const REPORT = 'stat -c %u /empty; tail /files/log /declared/log /anonymous/log'
const logged = (text: string) => [
  'sh',
  '-c',
  `echo ${text} | tee -a /files/log /declared/log /anonymous/log`,
]

function write(version: string, last = logged('$$VERSION $$WHO'), toolName = 'one'): void {
  const build = (lines: string) => ({ dockerfile_inline: `${FROM_BUSYBOX}\n${lines}` })
  const idle = { command: ['sleep', '1d'], stop_signal: 'SIGKILL' }
  const tool = { ...idle, image: 'step-tool', build: build(`ENV TOOL=${toolName}\nVOLUME /own`) }
  const web = {
    ...idle,
    build: build(WEB),
    environment: { VERSION: version, WHO: 'service' },
    depends_on: ['tool'],
    secrets: ['token'],
    volumes: ['empty:/empty', 'files:/files', '/anonymous'],
    pre_start: [
      { image: 'step-tool', command: logged('$$TOOL $$(cat /run/secrets/token)') },
      { image: 'skein/tools:1', command: 'chown 1234 /empty' },
      { command: last, environment: { WHO: 'step' } },
    ],
  }
  const [volumes, secrets] = [{ empty: {}, files: {} }, { token: { file: './token' } }]
  writeFileSync(file, stringify({ services: { tool, web }, volumes, secrets }))
}

async function compose(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await h1.exec(['docker', 'compose', '-f', file, ...args])
  if (code !== 0) throw new Error(`exit code ${code}: ${stdout}${stderr}`)
  return stdout
}

const deploy = () => h1.exec(cluster.command('deploy', '--name', 'app', '--build', '-f', file))
const report = async (): Promise<string> =>
  (await h1.exec(cluster.command('exec', 'app_web', 'sh', '-c', REPORT))).stdout

async function compared(t: Test): Promise<string> {
  await compose('up', '--detach', '--build')
  const { code, stdout, stderr } = await deploy()
  if (code !== 0) throw new Error(stdout + stderr)
  const expected = await compose('exec', '-T', 'web', 'sh', '-c', REPORT)
  t.equal((await report()).trim(), expected.trim())
  return expected
}

await cluster.run(h1, 'node', 'update', '--availability', 'pause', 'h1')

t.test('the first deploy', LIMIT, async t => {
  write('1')
  t.match(await compared(t), /^1234\n.*\nimage\none secret\n1 step\n/)
})

t.test('an update, with a new image for a step', LIMIT, async t => {
  write('2', undefined, 'two')
  t.match(await compared(t), /1 step\ntwo secret\n2 step\s*$/)
})

t.test('neither a restart nor an unchanged file runs a step', LIMIT, async t => {
  const before = await report()
  await compose('restart', 'web')
  await cluster.run(h1, 'restart', 'app_web')
  const { stdout } = await deploy()
  t.match(stdout, '2 unchanged')
  t.equal(await report(), before)
  t.equal((await compose('exec', '-T', 'web', 'sh', '-c', REPORT)).trim(), before.trim())
})

t.test(
  'after a failed step with the same images, the previous revision starts again',
  LIMIT,
  async t => {
    const running = (): Promise<string> => h2.docker('ps', '-q', '-f', 'name=app_web.1')
    const before = await running()
    write('3', ['sh', '-c', 'echo no such $$WHO; exit 3'], 'two')
    const { code, stdout, stderr } = await deploy()
    t.not(code, 0)
    t.match(stdout + stderr, /pre_start step 3 .* exited with code 3[^]*no such step/)
    await until(
      async () => !['', before].includes(await running()),
      30_000,
      () => 'no new task runs',
    )
  },
)

t.test('the steps leave no container or volume behind', LIMIT, async t => {
  t.equal((await h2.docker('ps', '-aq', '-f', 'name=.volumes')).trim(), '')
  t.equal((await h2.docker('volume', 'ls', '-q', '-f', 'dangling=true')).trim(), '')
})
