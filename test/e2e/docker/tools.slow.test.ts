// Goal: Portainer's agent stack, OpenTofu and docker-py work as they do on Swarm.
// Method: on a manager and a worker, makes Portainer's requests from inside the tasks of the
// manual's stack (portainer/agent: cmd/agent/main.go, docker/docker.go, docker_operation.go), and
// runs the real OpenTofu, its Docker provider and Debian's docker-py.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { condaPackage } from '../../lab/conda.ts'
import type { Host } from '../../lab/lab.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { DATA_ROOT, dataRootOf, stackOfPage, taskOn } from './tools/portainer.ts'

const SERVICE_NAME = 'com.docker.swarm.service.name'
const FILES = join(import.meta.dirname, 'tools')

interface Endpoint {
  readonly NetworkID: string
  readonly IPAddress: string
}

const cluster = await clusterFor(t, 'tools', { hosts: 2, managers: 1 })
const [h1, h2] = cluster.lab.hosts as [Host, Host]
const idsOf = (rows: readonly { Id: string }[]): string[] => rows.map(({ Id }) => Id)

t.test("Portainer's stack", async t => {
  for (const host of [h1, h2]) await host.exec(['ln', '-s', dataRootOf(host), DATA_ROOT])
  h1.disk.write('/srv/portainer/portainer.yml', stackOfPage(0, [9001, 7946, 9443]))
  const deployed = await h1.exec(
    cluster.command('deploy', '--name', 'portainer', 'portainer.yml'),
    { cwd: '/srv/portainer', timeoutMs: 120_000 },
  )
  t.equal(deployed.code, 0, 'deploys', deployed)
  await h2.docker('network', 'create', 'own')
  await h2.docker('run', '-d', '--init', '--network', 'own', 'skein/tools:1', 'sleep', '1000')
  const server = await taskOn(h1, 'portainer_portainer')
  await server.run('touch', '/data/portainer.db')
  const addresses: string[] = []

  for (const host of [h1, h2]) {
    await t.test(`the agent on ${host.name} starts`, async t => {
      const { get, run } = await taskOn(host, 'portainer_agent')
      const { Name, Swarm } = await get('/info')
      t.same([Name, Swarm.ControlAvailable], [host.name, host === h1])
      t.ok(Swarm.NodeID)
      if (host === h1)
        t.has(await get(`/nodes/${Swarm.NodeID}`), { ManagerStatus: { Leader: true } })
      const own = await get(`/containers/${await run('hostname')}/json`)
      t.equal(own.Config.Labels[SERVICE_NAME], 'portainer_agent')
      const [{ NetworkID, IPAddress }] = Object.values(own.NetworkSettings.Networks) as [Endpoint]
      t.has(await get(`/networks/${NetworkID}`), { Scope: 'swarm', Ingress: false })
      t.match(await run('nslookup', '-type=a', 'tasks.portainer_agent'), IPAddress)
      addresses.push(IPAddress)
    })

    await t.test(`everything that the socket on ${host.name} returns resolves`, async t => {
      const { get, text } = await taskOn(host, 'portainer_agent')
      const [rows, networks] = [await get('/containers/json?all=1'), await get('/networks')]
      t.equal(rows.length, 2, 'only local containers')
      for (const { Id, Names, Labels, NetworkSettings, HostConfig, Mounts } of rows) {
        t.has(await get(`/containers${Names.at(-1)}/json`), { Id, Config: { Labels } })
        t.ok(await get(`/networks/${HostConfig.NetworkMode}`))
        for (const [Name, { NetworkID }] of Object.entries<Endpoint>(NetworkSettings.Networks)) {
          t.has(await get(`/networks/${Name}`), {
            Id: NetworkID,
            Containers: { [Id]: { Name: Names[0].slice(1) } },
          })
          for (const value of [Name, NetworkID])
            t.ok(idsOf(await get('/containers/json', { network: [value] })).includes(Id))
          t.same(idsOf(await get('/networks', { id: [NetworkID] })), [NetworkID])
        }
        for (const { Name } of Mounts) if (Name) t.has(await get(`/volumes/${Name}`), { Name })
        if (!Labels[SERVICE_NAME]) continue
        const label = [`com.docker.swarm.task.id=${Labels['com.docker.swarm.task.id']}`]
        t.same(idsOf(await get('/containers/json?limit=1', { label })), [Id])
        for (const kind of host === h1 ? ['service', 'task', 'node'] : [])
          t.ok(await get(`/${kind}s/${Labels[`com.docker.swarm.${kind}.id`]}`))
      }
      for (const { Id, Name } of networks) {
        const network = await get(`/networks/${Id}`)
        t.equal(network.Name, Name)
        for (const id of Object.keys(network.Containers ?? {})) t.ok(idsOf(rows).includes(id))
      }
      const events = async (filters: object) =>
        (await text(`/events?since=1&until=${Math.floor(Date.now() / 1000)}`, filters))
          .split('\n')
          .map(line => JSON.parse(line).Actor)
      const [started] = await events({
        event: ['start'],
        label: [`${SERVICE_NAME}=portainer_agent`],
      })
      t.has(await get(`/containers/${started.ID}/json`), { Name: `/${started.Attributes.name}` })
      const { Id } = await get('/networks/portainer_agents')
      t.has(await events({ event: ['connect'], network: [Id] }), [
        { ID: Id, Attributes: { name: 'portainer_agents' } },
      ])
    })
  }

  await t.test(
    'the agents and the server reach each other, and volumes can be browsed',
    async t => {
      const [first, second] = [
        await taskOn(h1, 'portainer_agent'),
        await taskOn(h2, 'portainer_agent'),
      ]
      t.equal(await first.run('curl', '-fsS', `${addresses[1]}:7946`), await second.run('hostname'))
      t.equal(await second.run('curl', '-fsS', `${addresses[0]}:7946`), await first.run('hostname'))
      t.ok(await server.run('curl', '-fsS', 'tasks.agent:9001'))
      t.equal(await first.run('ls', '/var/lib/docker/volumes/portainer_data/_data'), 'portainer.db')
    },
  )

  await t.test('a limited user cannot mount the socket', async t => {
    const permissions = ['view', 'deploy'].flatMap(each => ['--permission', each])
    await cluster.run(h1, 'role', 'create', ...permissions, '--stack', 'shop', 'shop')
    await cluster.run(h1, 'user', 'create', '--role', 'shop', 'dev')
    await cluster.run(h1, 'user', 'cert', '--out', h1.disk.locate('/srv/portainer'), 'dev')
    const env = {
      DOCKER_HOST: `tcp://${h1.address}:2443`,
      DOCKER_TLS_VERIFY: '1',
      DOCKER_CERT_PATH: '/srv/portainer',
    }
    const mount = 'type=bind,src=/run/skein/local.sock,dst=/var/run/docker.sock'
    const create = `docker service create -d --name shop_agent --mount ${mount} skein/tools:1`
    t.match((await h1.exec(create.split(' '), { env })).stderr, /permission denied.*"host"/)
  })

  await t.test('labels replace x-skein in a stack that is deployed through the socket', async t => {
    h1.disk.write('/srv/blog.yml', stackOfPage(1, [8080, 8081]))
    const docker = ['docker', '-H', 'unix:///run/skein/local.sock']
    const deploy = 'stack deploy --resolve-image never -c /srv/blog.yml blog'.split(' ')
    t.has(await h1.exec([...docker, ...deploy]), { code: 0 })
    t.match(await cluster.run(h1, 'service', 'inspect', 'blog_web'), '"Service": "blog_db"')
    for (const name of ['shop', 'admin']) {
      const curl = ['curl', '-fsS', '-H', `Host: ${name}.example.com`, h1.address]
      await until(
        async () => (await h2.exec(curl)).code === 0,
        30_000,
        () => `${name}.example.com is not served`,
      )
    }
  })
})

t.test('OpenTofu has nothing to change after an apply', async t => {
  const tofu = join(await condaPackage('opentofu', console.error), 'bin/tofu')
  const plugins = join(await condaPackage('terraform-provider-docker', console.error), 'plugins')
  h1.disk.write('/srv/tofu/main.tf', readFileSync(join(FILES, 'main.tf'), 'utf8'))
  const run = async (line: string): Promise<void> => {
    const argv = [tofu, ...line.split(' '), '-no-color']
    const { code, stdout, stderr } = await h1.exec(argv, { cwd: '/srv/tofu', timeoutMs: 120_000 })
    t.equal(code, 0, line, { stdout, stderr })
  }
  await cluster.run(h1, 'swarm', 'update', '--encrypt-networks')
  await run(`init -plugin-dir=${plugins}`)
  for (const changed of [false, true]) {
    await run(`apply -auto-approve -var changed=${changed}`)
    await run(`plan -detailed-exitcode -var changed=${changed}`)
  }
  t.match(await cluster.run(h1, 'service', 'inspect', 'tf-bare'), '"UpdateConfig"')
  await run('destroy -auto-approve -var changed=true')
  for (const kind of ['service', 'network', 'secret', 'config', 'volume'])
    t.notMatch(await cluster.run(h1, kind, 'ls'), 'tf-')
})

t.test('docker-py', async t => {
  const python = ['/usr/bin/python3', join(FILES, 'client.py')]
  const { stdout, stderr } = await h1.exec(python, { timeoutMs: 120_000 })
  t.equal(stderr, '')
  const { outputs, versions } = JSON.parse(stdout)
  const all = Array.from({ length: 20 }, () => 'hello\n')
  t.same(outputs, { h1: all, h2: all }, 'attach returns the output of a finished container')
  t.ok(versions[0] < versions[1] && versions[1] < versions[2], 'every update has a new version')
})
