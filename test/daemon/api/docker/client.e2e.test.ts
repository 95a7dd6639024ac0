// Goal: the docker CLI can parse the API's responses, and its commands that wait for a result
// terminate.
// Method: run the real docker CLI against a control API with an in-memory store. The test creates
// the tasks.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'
import { until } from '../../node-fixture.ts'
import { aTask } from '../../../manager/api/fixture.ts'
import { rig } from './engines.ts'
import { type DockerApi, dockerApi } from './fixture.ts'

const run = async (api: DockerApi, line: string): Promise<string> => {
  const { code, stdout, stderr } = await api.docker(...line.split(' '))
  if (code !== 0) throw new Error(`docker ${line}: ${code}: ${stderr}`)
  return stdout.trim()
}

/** Creates a service directly through the API, because the docker CLI is slow to start. */
async function create(
  api: DockerApi,
  Name: string,
  change: object = {},
  task: object = {},
): Promise<void> {
  const TaskTemplate = { ContainerSpec: { Image: 'nginx:1' }, ...task }
  const { status, text } = await api.ask('POST', '/services/create', {
    Name,
    TaskTemplate,
    ...change,
  })
  if (status !== 201) throw new Error(text)
}

/** Stores a task for the service and marks it as running on the manager. */
async function putTask(api: DockerApi, service: string, slot: number): Promise<string> {
  const { id: serviceId } = api.store.view(tx => tx.resolve('service', service))
  const id = api.newId()
  await api.store.update(tx => {
    const { spec } = tx.resolve('service', serviceId)
    const labels = spec?.annotations?.labels ?? {}
    const facts = { serviceId, serviceName: service, serviceLabels: labels, slot, nodeId: 'm1' }
    const status = make(v1.TaskStatus, {
      state: TaskState.RUNNING,
      container: { containerId: `${slot}`.repeat(64) },
    })
    tx.create('task', aTask(id, { ...facts, spec: spec?.task ?? null, status }))
  })
  return id
}

t.test('services, tasks and nodes are shown', async t => {
  const api = await dockerApi(t)
  const made =
    'service create -d --no-resolve-image --name web --replicas 2 --publish 80:80 nginx:1'
  t.match(await run(api, made), /^\S{25}$/)
  const id = await putTask(api, 'web', 1)
  t.equal(
    await run(api, 'service ls --format {{.Name}}:{{.Replicas}}:{{.Image}}'),
    'web:1/2:nginx:1',
  )
  t.match(await run(api, 'service ps web'), /web\.1 +nginx:1 +host-m1 +Running +Running/)
  t.equal(await run(api, 'ps --format {{.Names}}'), `web.1.${id}`)
  t.match(await run(api, 'service inspect --pretty web'), /Service Mode:\s+Replicated/)
  t.match(await run(api, 'node ls'), /\* +host-m1 +Ready +Active +Reachable/)
  t.match(
    await run(api, 'swarm join-token worker'),
    /docker swarm join --token SKNTKN-1-\S+ m1:2377/,
  )
  t.match(await run(api, 'swarm ca'), /^-----BEGIN CERTIFICATE-----/)
  const none = await api.docker('inspect', 'nothing')
  t.match(none.stderr, /No such object: nothing/)
  const refused = await api.docker('run', 'nginx')
  t.match(refused.stderr, /Unable to find image 'nginx:latest' locally/)
  t.match(refused.stderr, /node m1 is not connected/)
})

t.test(
  'a service on the host network reports that network and keeps it across updates',
  async t => {
    const api = await dockerApi(t)
    await run(api, 'service create -d --no-resolve-image --name web --network host nginx:1')
    const mode = (): string | undefined =>
      api.store.view(tx => tx.resolve('service', 'web')).spec?.task?.container?.networkMode
    t.equal(mode(), 'host')
    await run(api, 'service update -d --env-add A=1 web')
    t.equal(mode(), 'host')
  },
)

t.test('Skein-specific settings survive docker service update', async t => {
  const api = await dockerApi(t)
  await create(api, 'web')
  await api.store.update(tx => {
    const service = tx.resolve('service', 'web')
    const { spec } = service
    if (!spec?.task?.container) throw new Error('no spec')
    const container = { ...spec.task.container, privileged: true, shmSizeBytes: 1024 }
    tx.update(
      'service',
      { ...service, spec: { ...spec, task: { ...spec.task, container } } },
      { spec: true },
    )
  })
  await run(api, 'service update -d --no-resolve-image --image nginx:2 web')
  const { container } = api.store.view(tx => tx.resolve('service', 'web')).spec?.task ?? {}
  t.match(container, { image: 'nginx:2', privileged: true, shmSizeBytes: 1024 })
})

t.test('stack rm finishes even when its tasks disappear between two requests', async t => {
  const api = await dockerApi(t)
  const Labels = { 'com.docker.stack.namespace': 'st' }
  await create(api, 'st_a', { Labels })
  await create(api, 'st_b', { Labels })
  const tasks = [
    await putTask(api, 'st_a', 1),
    await putTask(api, 'st_a', 2),
    await putTask(api, 'st_b', 1),
  ]
  const removing = api.docker('stack', 'rm', '--detach=false', 'st')
  await until(
    () => api.store.view(tx => tx.list('service').length === 0),
    'the services to be removed',
  )
  for (const id of tasks) await api.store.update(tx => tx.delete('task', id))
  const { code, stderr } = await removing
  t.equal(code, 0, stderr)
})

t.test(
  'removes a network after its last task has stopped, and never while a service uses it',
  async t => {
    const api = await dockerApi(t)
    await api.ask('POST', '/networks/create', { Name: 'net', Driver: 'overlay' })
    await create(api, 'web', {}, { Networks: [{ Target: 'net' }] })
    const id = await putTask(api, 'web', 1)
    const inUse = await api.ask('DELETE', '/networks/net')
    t.equal(inUse.status, 400)
    t.match(inUse.json, { message: 'network net is in use by service web' })
    await api.ask('DELETE', '/services/web')
    const removing = api.ask('DELETE', '/networks/net')
    await api.store.update(tx => {
      const task = tx.get('task', id)
      const status = make(v1.TaskStatus, { state: TaskState.SHUTDOWN })
      if (task) tx.update('task', { ...task, status })
    })
    t.equal((await removing).status, 204)
  },
)

t.test('a network with several subnets shows them all', async t => {
  const api = await dockerApi(t)
  const Config = [{ Subnet: '10.5.0.0/24' }, { Subnet: '10.6.0.0/29', Gateway: '10.6.0.1' }]
  const made = await api.ask('POST', '/networks/create', { Name: 'net', IPAM: { Config } })
  t.equal(made.status, 201)
  t.match((await api.ask('GET', '/networks/net')).json, { IPAM: { Config } })
  const subnets = ['--subnet=10.7.0.0/24', '--subnet=10.8.0.0/24', '--gateway=10.8.0.9']
  await run(api, `network create -d overlay ${subnets.join(' ')} two`)
  const format = '{{range .IPAM.Config}}{{.Subnet}}={{.Gateway}};{{end}}'
  const { stdout } = await api.docker('network', 'inspect', '--format', format, 'two')
  // The client sends the subnets in an unspecified order.
  t.same(stdout.trim().split(';').toSorted(), ['', '10.7.0.0/24=', '10.8.0.0/24=10.8.0.9'])
  const clash = {
    Name: 'bad',
    IPAM: { Config: [{ Subnet: '10.9.0.0/24' }, { Subnet: '10.9.0.0/24' }] },
  }
  t.match(await api.ask('POST', '/networks/create', clash), {
    status: 400,
    json: { message: /10.9.0.0\/24 overlaps 10.9.0.0\/24, another subnet of this network/ },
  })
})

t.test('network prune removes unused networks that match the filters', async t => {
  const api = await dockerApi(t)
  for (const name of ['served', 'mine', 'old'])
    await run(api, `network create -d overlay --label of=${name} ${name}`)
  await create(api, 'web', {}, { Networks: [{ Target: 'served' }] })
  const names = (): string[] =>
    api.store.view(tx => tx.list('network')).map(({ spec }) => spec?.annotations?.name ?? '')
  t.match(await run(api, 'network prune -f --filter label=of=old'), /Deleted Networks:\s+old$/)
  t.same(names().toSorted(), ['mine', 'served'])
  t.match(await run(api, 'network prune -f'), /Deleted Networks:\s+mine$/)
  t.same(names(), ['served'])
  await api.ask('DELETE', '/services/web')
  t.match(await run(api, 'network prune -f'), /Deleted Networks:\s+served$/)
})

t.test('log lines are prefixed with their task name', async t => {
  const ids: string[] = []
  const api = await dockerApi(t, {
    logs: {
      subscribe(request, outlet) {
        t.match(request, { query: { stdout: true, stderr: true, tail: 5 } })
        const entries = ids.map((taskId, i) => ({
          taskId,
          nodeId: 'm1',
          timeMs: 1_700_000_000_123,
          timeSubNs: 456,
          stderr: i === 1,
          data: Buffer.from(`line ${i}`),
        }))
        outlet.send({ entries })
        outlet.send({ warning: 'web.9: logs are unavailable because node w3 is down' })
        outlet.end()
      },
    },
  })
  await create(api, 'web', { Mode: { Replicated: { Replicas: 2 } } })
  ids.push(await putTask(api, 'web', 1), await putTask(api, 'web', 2))
  const { stdout, stderr, code } = await api.docker('service', 'logs', '-t', '--tail', '5', 'web')
  t.match(
    stdout,
    `2023-11-14T22:13:20.123000456Z web.1.${ids[0]?.slice(0, 12)}@host-m1    | line 0`,
  )
  t.match(stderr, /web\.2\.\S+@host-m1 +\| line 1/)
  t.match(stderr, /incomplete log stream.*logs are unavailable because node w3 is down/)
  t.equal(code, 1)
})

t.test('prune commands print the engines that failed', async t => {
  const api = await rig(t, {
    m1: () => ({ json: { ImagesDeleted: [{ Untagged: 'a:1' }], SpaceReclaimed: 2 } }),
    w1: () => ({ status: 409, json: { message: 'a prune operation is already running' } }),
  })
  t.match(
    await run(api, 'image prune -f'),
    /untagged: a:1\ndeleted: incomplete: node host-w1: a prune operation/,
  )
  t.match(await run(api, 'container prune -f'), /incomplete: node host-w1: a prune operation/)
})
