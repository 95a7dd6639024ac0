// Goal: an image is available across the cluster, whether it comes from an authenticated private
// registry, a file or a build. On every node, a service runs the image that its tag referred to
// when the request was made.
// Method: use three lab hosts and Debian's docker-registry with password authentication. The real
// docker CLI connects to a follower.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ensurePackages } from '../../lab/install.ts'
import type { RunResult } from '../../lab/run.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { Registry } from './registry.ts'

await ensurePackages(['docker-registry'])
/**
 * Engines with the containerd image store report the registry's HTTP status. Other engines report
 * its error message.
 */
const UNAUTHORIZED =
  /no basic auth credentials|unauthorized: authentication required|401\s+Unauthorized/

const cluster = await clusterFor(t, 'images', { hosts: 3, managers: 2 })
const { hosts, client } = cluster.lab
const [h1, h2] = hosts
if (!h1 || !h2) throw new Error('the lab has too few hosts')
const registry = await Registry.start(client)
const IMAGE = 'skein/tools:1'
/**
 * Runs one task on each node. A global service is not used because the docker CLI would report
 * convergence before all nodes are updated.
 */
const SPREAD = '--replicas 3 --replicas-max-per-node 1'
const AT_ONCE = '--update-parallelism 0 --rollback-parallelism 0'
const QUICK = '--stop-signal SIGKILL --update-monitor 200ms --rollback-monitor 200ms'

/**
 * Runs a docker or skein command on h2.
 * @param login name of the Docker config directory that holds the credentials
 */
const shell = (script: string, login = 'right'): Promise<RunResult> =>
  h2.exec(['bash', '-c', script], {
    timeoutMs: 120_000,
    env: {
      DOCKER_HOST: 'unix:///run/skein/skein.sock',
      DOCKER_CONFIG: join(h2.dir, 'login', login),
      DOCKER_BUILDKIT: '0',
      NO_COLOR: '1',
    },
  })
async function run(script: string): Promise<string> {
  const { code, stdout, stderr } = await shell(script)
  if (code !== 0) throw new Error(`${script} exited with ${code}: ${stderr}${stdout}`)
  return stdout.trimEnd()
}
const login = (password: string, as = 'right'): Promise<RunResult> =>
  shell(`docker login -u ${registry.user} --password-stdin ${registry.at} <<< ${password}`, as)
const skein = (line: string): string => `${cluster.command().join(' ')} ${line}`
/** Pushes an image to the registry and deletes it everywhere else. @returns its name */
async function pushed(name: string): Promise<string> {
  const image = `${registry.at}/${name}:1`
  await run(`docker tag ${IMAGE} ${image} && docker push -q ${image} && docker rmi ${image}`)
  return image
}
/** Runs a docker command on every host's engine and returns the outputs. */
const onEach = (...line: string[]): Promise<readonly string[]> =>
  Promise.all(hosts.map(host => host.docker(...line)))

t.test('after a login, images can be pushed, and pulled on every node', async t => {
  const refused = await login('wrong', 'wrong')
  t.match(refused, { code: 1, stderr: /401 Unauthorized|unauthorized/ })
  t.match(await login(registry.password), { code: 0, stdout: /Login Succeeded/ })
  const image = await pushed('pulled')
  const unknown = await shell(`docker pull ${image}`, 'nobody')
  t.match(unknown, { code: 1, stderr: UNAUTHORIZED })
  await run(`docker pull ${image}`)
  for (const found of await onEach('images', '-q', image)) t.match(found, /^[0-9a-f]{12}$/)
})

t.test('a build is pushed with the user’s credentials', async t => {
  const image = `${registry.at}/built:1`
  const build = `echo FROM ${IMAGE} | DOCKER_BUILDKIT=1 docker buildx build --push -t ${image} -`
  t.match(await shell(build, 'nobody'), { code: 1, stderr: UNAUTHORIZED })
  await run(`${build} && docker rmi ${image} && docker pull ${image}`)
})

t.test('services run with their creator’s credentials', async t => {
  const create = `service create --with-registry-auth --mode global --name`
  const [one, two, three] = await Promise.all(['one', 'two', 'three'].map(pushed))
  const made = await shell(`docker ${create} one ${QUICK} ${one} sleep 1000`)
  t.match(made, { code: 0, stdout: /Service \S+ converged/, stderr: '' })
  t.match(
    await run("docker service inspect -f '{{.Spec.TaskTemplate.ContainerSpec.Image}}' one"),
    `${one}@sha256:`,
  )
  await run(skein(`${create} two ${two} sleep 1000`))
  const file = join(h2.dir, 'private.yml')
  writeFileSync(
    file,
    `services: { three: { image: "${three}", command: sleep 1000, deploy: { mode: global, update_config: { monitor: 200ms } } } }\n`,
  )
  await run(`docker stack deploy --detach=false --with-registry-auth -c ${file} st`)
  for (const names of await onEach('ps', '--format', '{{.Names}}'))
    for (const name of ['one', 'two', 'st_three']) t.match(names, new RegExp(`^${name}\\.`, 'm'))
})

t.test("without valid credentials, the command fails and shows the registry's error", async t => {
  const image = await pushed('refused')
  const config = { auths: { [registry.at]: { auth: btoa(`${registry.user}:wrong`) } } }
  mkdirSync(join(h2.dir, 'login/wrong'), { recursive: true })
  writeFileSync(join(h2.dir, 'login/wrong/config.json'), JSON.stringify(config))
  const create = 'docker service create --restart-delay 0s --with-registry-auth --name'
  const answers = await Promise.all([
    shell(`${create} nobody ${image} sleep 1000`, 'nobody'),
    shell(`${create} wrong ${image} sleep 1000`, 'wrong'),
  ])
  for (const [i, name] of ['nobody', 'wrong'].entries()) {
    t.match(answers[i], { code: 1, stderr: UNAUTHORIZED }, name)
    const reason = await run(`docker service ps --no-trunc --format '{{.Error}}' ${name}`)
    t.match(reason, UNAUTHORIZED)
  }
  const healed = await shell('docker service update --with-registry-auth wrong')
  t.match(healed, { code: 0, stdout: /converged/ })
  await run('docker service rm nobody wrong')
})

t.test('a new password is used for later pulls without replacing any task', async t => {
  const image = await pushed('changing')
  await run(
    `docker service create --with-registry-auth --name changing ${QUICK} ${image} sleep 1000`,
  )
  const before = await run('docker service ps -q --no-trunc changing')
  registry.setPassword('another-word-9')
  t.match(await login(registry.password), { code: 0 })
  await run('docker service update --with-registry-auth changing')
  t.equal(await run('docker service ps -q --no-trunc changing'), before)
  await run('docker service scale changing=3')
  t.equal((await onEach('ps', '-q', '--filter', 'name=changing')).filter(Boolean).length, 3)
})

t.test('passwords are never shown', async t => {
  const answers = await Promise.all([
    // The containers of removed services may disappear between the listing and the inspection.
    run(
      'docker inspect $(docker ps -q -f name=^one -f name=^two -f name=^st_three -f name=^changing) one two st_three changing $(docker service ps -q one)',
    ),
    run(`for s in one two changing; do ${skein('service inspect --format json $s')}; done`),
    run(
      `docker events --since 1h --until 0s --format json; ${skein('service ps one --format json')}`,
    ),
  ])
  const told = [...answers, ...hosts.map(host => readFileSync(cluster.logFile(host), 'utf8'))]
  t.match(told[0], registry.at)
  for (const secret of registry.passwords)
    for (const trace of traces(secret))
      t.notOk(
        told.some(text => text.includes(trace)),
        `${secret} as ${trace}`,
      )
})

t.test('images loaded or imported on one node run on every node', async t => {
  await run(`docker rm -f $(docker create --name box ${IMAGE} true) > /dev/null; cd ${h2.dir}
    printf 'FROM ${IMAGE}\\nRUN echo loaded > /text\\n' | docker build -q -t loaded:1 - > /dev/null
    docker save -o loaded.tar loaded:1 && docker rmi loaded:1 && docker load -i loaded.tar
    docker create --name box loaded:1 true && docker export box | docker import -c 'ENV PATH=/bin' - imported:1
    docker rm box`)
  const texts = ['loaded:1', 'imported:1'].flatMap(image =>
    ['h1', 'h3'].map(host => run(`docker run --rm -e constraint:node==${host} ${image} cat /text`)),
  )
  t.same(await Promise.all(texts), ['loaded', 'loaded', 'loaded', 'loaded'])
})

t.test(
  'services are updated to the newest build of a tag, even on nodes that have an older build',
  async t => {
    const build = (text: string, host = h2): Promise<RunResult> =>
      host.exec(
        [
          'bash',
          '-c',
          `printf 'FROM ${IMAGE}\\nRUN echo ${text} > /text\\n' | docker -H unix:///run/skein/skein.sock build -q -t app:1 -`,
        ],
        { env: { DOCKER_BUILDKIT: '0' } },
      )
    const texts = async (): Promise<string> => {
      const ids = await onEach('ps', '-q', '--filter', 'name=^/app\\.')
      const told = hosts.map((host, i) => host.docker('exec', ids[i] ?? '', 'cat', '/text'))
      return (await Promise.all(told)).join()
    }
    const tasks = () => run('docker service ps -q --filter desired-state=running app')
    await build('1')
    await run(`docker service create --name app ${SPREAD} ${QUICK} ${AT_ONCE} app:1 sleep 1000`)
    t.equal(await texts(), '1,1,1')
    await build('2')
    await run('docker service update --force app')
    t.equal(await texts(), '2,2,2')
    await build('3', h1)
    const before = await tasks()
    await run('docker service update --label-add a=b app')
    t.equal(await tasks(), before, 'a label update does not replace tasks or change their image')
    await run('docker service update --image app:1 app')
    t.equal(await texts(), '3,3,3')
    await run('docker service rollback app')
    t.equal(
      await texts(),
      '2,2,2',
      'a rollback restores the previous image even though the tag has moved',
    )
    await build('4')
    await run(skein('service update --force app'))
    await until(async () => (await texts()) === '4,4,4', 20_000, texts)
  },
)

/**
 * Returns the forms in which a secret could appear in output: as plain text, or inside base64 at
 * any alignment.
 */
function traces(secret: string): readonly string[] {
  const shifted = [0, 1, 2].map(shift =>
    Buffer.from(`${' '.repeat(shift)}${secret}`)
      .toString('base64')
      .slice(shift === 0 ? 0 : 4, -4),
  )
  return [secret, ...shifted]
}
