// Checks that all tasks of a revision run the same image, even when its tag moves in a private
// registry or the registry is unavailable. Requires three managers, and h2 must use a graph driver.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { FROM_BUSYBOX } from '../../lab/images.ts'
import type { Host } from '../../lab/lab.ts'
import { ensurePackages } from '../../lab/install.ts'
import { type Cluster, until } from '../../support/cluster.ts'
import { Registry } from './registry.ts'

const QUICK = '--stop-signal SIGKILL --update-monitor 200ms --rollback-monitor 200ms'
const AT_ONCE = '--update-parallelism 0 --rollback-parallelism 0 --restart-delay 1s'

export async function revisionsRunOneVersion(t: Test, cluster: Cluster): Promise<void> {
  await ensurePackages(['docker-registry'])
  const { hosts, client } = cluster.lab
  const [h1, h2] = hosts
  if (!h1 || !h2) throw new Error('the lab has too few hosts')
  let registry = await Registry.start(client, 5002)
  const repository = `${registry.at}/app`
  const dir = join(h2.dir, 'versions')
  mkdirSync(dir, { recursive: true })

  /** @returns standard output and standard error */
  const shell = async (host: Host, script: string): Promise<string> => {
    const env = { DOCKER_CONFIG: join(dir, 'login'), NO_COLOR: '1' }
    const { code, stdout, stderr } = await host.exec(['bash', '-ec', script], {
      timeoutMs: 120_000,
      env,
    })
    if (code !== 0) throw new Error(`${script} exited with ${code}: ${stderr}${stdout}`)
    return stdout + stderr
  }
  const skein = (line: string): Promise<string> =>
    shell(h2, `${cluster.command().join(' ')} ${line}`)
  /** Returns the image versions that a service's containers are running. */
  const versions = async (service: string): Promise<string> => {
    const script = `for id in $(docker ps -q -f 'name=^/${service}\\.'); do docker exec $id cat /version; done`
    const texts = await Promise.all(hosts.map(host => shell(host, script)))
    return texts.join('').trim().split('\n').join()
  }
  const removeImages = (): Promise<unknown> =>
    Promise.all(
      hosts.map(host => shell(host, `docker images -q ${repository} | xargs -r docker rmi -f`)),
    )

  await shell(h2, `docker login -u ${registry.user} -p ${registry.password} ${registry.at}`)
  for (const [index, host] of [h2, h1, h2, h1].entries()) {
    const [version, image] = [index + 1, `${repository}:v${index + 1}`]
    await shell(
      host,
      `printf '${FROM_BUSYBOX}\\nRUN echo ${version} > /version\\n' | docker build -q -t ${image} -
      docker push -q ${image}`,
    )
  }
  await removeImages()

  await t.test('scaling, updates and rollbacks while the tag moves', async t => {
    const image = `${repository}:web`
    await registry.retag('app', 'v1', 'web')
    await skein(
      `service create --name web --with-registry-auth ${QUICK} ${AT_ONCE} --replicas-max-per-node 1 ${image} sleep 1000`,
    )
    await registry.retag('app', 'v2', 'web')
    await skein('service scale web=3')
    t.equal(await versions('web'), '1,1,1')
    await skein(`service update --force --image ${image} web`)
    t.equal(await versions('web'), '2,2,2')
    for (const host of hosts)
      t.equal(await host.docker('ps', '-f', 'name=^/web\\.', '--format', '{{.Image}}'), image)
    await skein('service rollback web')
    t.equal(await versions('web'), '1,1,1')
    await skein('service update --force web')
    t.equal(await versions('web'), '1,1,1', 'a restart keeps the image')
    await shell(h2, 'docker -H unix:///run/skein/skein.sock container prune -f')
    await shell(h2, 'docker -H unix:///run/skein/skein.sock image prune -f')
    await registry.stop()
    await skein('service rollback --to 3 web')
    t.equal(await versions('web'), '2,2,2', 'after a prune, and without the registry')
    await skein('service rm web')
  })

  await t.test('a service that was created while the registry was down', async t => {
    const image = `${repository}:late`
    await skein(
      `service create -d --name late --with-registry-auth ${QUICK} ${AT_ONCE} --replicas-max-per-node 1 ${image} sleep 1000`,
    )
    registry = await Registry.start(client, 5002)
    await registry.retag('app', 'v1', 'late')
    await until(
      async () => (await versions('late')) === '1',
      60_000,
      () => versions('late'),
    )
    await registry.retag('app', 'v2', 'late')
    await skein('service scale late=3')
    t.equal(await versions('late'), '1,1,1')
    await skein('service rm late')
  })

  await t.test('redeploys, an expired password and a new leader', async t => {
    const file = join(dir, 'compose.yml')
    writeFileSync(
      file,
      `name: shop
services:
  api:
    image: ${repository}:api
    command: sleep 1000
    stop_signal: SIGKILL
    deploy: { placement: { max_replicas_per_node: 1 }, update_config: { monitor: 200ms } }
`,
    )
    const deploy = (): Promise<string> => skein(`deploy --with-registry-auth ${file}`)
    await registry.retag('app', 'v3', 'api')
    await deploy()
    t.match(await deploy(), /0 services changed, 1 unchanged/)
    await registry.retag('app', 'v4', 'api')
    t.match(await deploy(), /1 service changed/)
    t.equal(await versions('shop_api'), '4')
    await registry.retag('app', 'v1', 'api')
    registry.setPassword('another-word-9')
    t.match(await deploy(), /1 unchanged[\s\S]*could not check the registry/)
    const leader = (await cluster.leader()) ?? h1
    await cluster.stopDaemon(leader)
    await cluster.startDaemon(leader)
    const states = async (): Promise<string> =>
      (await cluster.rows(h2, 'node', 'ls')).map(row => row['Status']).join()
    await until(async () => (await states()) === 'Ready,Ready,Ready', 30_000, states)
    await skein('service scale shop_api=3')
    t.equal(await versions('shop_api'), '4,4,4', 'the image is copied from the node that has it')
    await skein('stack rollback --to 1 shop')
    t.equal(await versions('shop_api'), '3')
    await skein('stack rm shop')
  })

  await t.test('an image of another platform is neither copied nor started', async t => {
    const platform = process.arch === 'x64' ? 'linux/arm64' : 'linux/amd64'
    const image = `${repository}:foreign`
    await shell(h2, `tar -cC /etc hosts | docker import --platform ${platform} - ${image}`)
    await skein(`service create -d --name foreign --replicas 3 ${image} /hosts`)
    const tasks = (): Promise<string> => cluster.run(h2, 'service', 'ps', '--no-trunc', 'foreign')
    const reason = new RegExp(`Pending.*image requires ${platform}`, 'g')
    await until(async () => (await tasks()).match(reason)?.length === 3, 20_000, tasks)
    t.equal(await h1.docker('images', '-q', image), '')
    await skein('service rm foreign')
  })

  await t.test('a digest and a rate limit', async t => {
    const docker = 'docker -H unix:///run/skein/skein.sock'
    await shell(h2, `docker login -u ${registry.user} -p ${registry.password} ${registry.at}`)
    const build = `printf '${FROM_BUSYBOX}\\nRUN echo 7 > /version\\n' | docker build -q -t ${repository}:v7 -`
    const pushed = await shell(h1, `${build}; docker push ${repository}:v7`)
    const image = `${repository}@${/digest: (\S+)/.exec(pushed)?.[1]}`
    await registry.stop()
    await registry.rateLimit(3_600)
    const run = `${docker} run --rm -e constraint:node.hostname==${h2.name} ${image} cat /version`
    t.equal(await shell(h2, run), '7\n')
    // Each kind of image store reports the limit in its own words, so every node gets a task.
    await skein(`service create -d --name limited --mode global ${repository}:unknown`)
    const errors = (): Promise<string> => cluster.run(h2, 'service', 'ps', '--no-trunc', 'limited')
    const pauseEnds = async (): Promise<string[] | false> => {
      const ends = [...(await errors()).matchAll(/Preparing.*is rate-limited until (\S+Z)/g)]
      return ends.length === hosts.length && ends.map(([, end = '']) => end)
    }
    for (const end of await until(pauseEnds, 20_000, errors))
      t.ok(Date.parse(end) - Date.now() > 3_500_000, 'Retry-After is honored')
    await skein('service rm limited')
  })
}
