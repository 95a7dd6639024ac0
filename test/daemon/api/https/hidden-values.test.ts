// Goal: commands, health checks, labels and driver options require the "secrets" permission in both
// APIs, and survive an update by a user who cannot see them.
// Method: put a marker into each field of a service and of a fake engine's responses, read them as
// an administrator and as a viewer, and send the specs back.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  EditAction,
  NodeState,
  type ServiceSpec,
  type StandaloneContainer,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { aTask } from '../../../manager/api/fixture.ts'
import { startTeams } from './teams.ts'

const STACK = { 'com.docker.stack.namespace': 'shop' }
const USERS = 'traefik.http.middlewares.staff.basicAuth.users'
const hash = (letter: string): string => `{SHA}private${letter.repeat(20)}=`
const labels = {
  token: 'private',
  [USERS]: `ada:${hash('a')}, bob:${hash('b')}`,
  'skein.route.admin': `shop.test,port=80,"basic_auth=ada:${hash('d')}",tls=off`,
}
const command = ['private', '--password', 'private']
const options = { token: 'private' }
const ID = 'c'.repeat(64)

function engine(line: string): unknown {
  const Labels = { ...labels, 'io.skein.task.id': 'task' }
  const NetworkSettings = { Networks: { bridge: { DriverOpts: options } } }
  const row = { Id: ID, Names: ['/web'], Created: 1, Labels, RepoTags: ['a:1'] }
  const container = { ...row, Command: command.join(' '), NetworkSettings }
  if (line.startsWith('GET /containers/json')) return [container]
  if (line.startsWith('GET /images/json')) return [row]
  if (line.startsWith('GET /system/df')) return { Containers: [container], Images: [row] }
  if (line.startsWith('GET /events')) {
    const Action = 'exec_start: /bin/sh -c check private'
    const Actor = { ID, Attributes: { ...Labels, name: 'web' } }
    return { Type: 'container', Action, status: Action, Actor, timeNano: 2_000_000_000 }
  }
  if (!line.startsWith('GET /containers/')) return undefined
  const error = 'exec: "/private": stat /private: no such file or directory'
  return {
    Id: ID,
    Path: 'private',
    Args: command,
    State: { Error: error, Health: { Log: [{ Output: error }] } },
    Config: {
      Labels,
      Cmd: command,
      Entrypoint: command,
      Healthcheck: { Test: ['CMD', ...command] },
    },
    HostConfig: { LogConfig: { Type: 'json-file', Config: options } },
    NetworkSettings,
  }
}

async function setUp(t: Test) {
  const teams = await startTeams(t, engine)
  const { admin } = teams
  const annotations = { name: 'shop_back', labels: { ...STACK, ...options } }
  await admin.call('createNetwork', { spec: { annotations } })
  const container = {
    image: 'web:1',
    labels,
    command,
    args: command,
    healthcheck: { test: ['CMD', ...command] },
    postStart: [{ command }, { command: ['other'] }],
    preStop: [{ command }],
  }
  const task = {
    container,
    logDriver: { name: 'json-file', options: { tag: 'private' } },
    networks: [{ target: 'shop_back', driverOptions: options }],
  }
  await admin.save('shop', 'shop_web', { labels, task, rollout: { after: { command } } })
  return teams
}

t.test('every read hides the values', async t => {
  const { admin, userOf, store, service, ask } = await setUp(t)
  const { id: serviceId, spec } = service('shop_web')
  await store.update(tx => {
    const status = make(v1.TaskStatus, { state: TaskState.RUNNING, container: { containerId: ID } })
    const fields = { serviceId, nodeId: 'm1', spec: spec?.task ?? null, status }
    const localNetworks = [make(v1.LocalNetwork, { driverOptions: options })]
    tx.create('task', aTask('task', { ...fields, serviceLabels: labels, localNetworks }))
    tx.update('node', {
      ...tx.resolve('node', 'm1'),
      description: make(v1.NodeDescription, { hostname: 'm1', engine: {} }),
      status: make(v1.NodeStatus, { state: NodeState.NODE_READY }),
    })
  })
  const viewer = await userOf('viewer')
  const check = async (what: string, read: (user: typeof admin) => Promise<unknown>) => {
    t.match(JSON.stringify(await read(admin)), 'private', `${what} as an admin`)
    const shown = JSON.stringify(await read(viewer))
    t.notMatch(shown, 'private', what)
    t.match(shown, '(hidden)', what)
  }
  for (const method of ['getService', 'listRevisions'])
    await check(method, user => user.call(method, { id: 'shop_web' }))
  for (const method of ['listTasks', 'listNetworks'])
    await check(method, user => user.call(method, {}))
  const paths = `services tasks networks containers/json containers/${ID}/json images/json system/df events?since=1&until=3`
  for (const path of paths.split(' '))
    await check(path, ({ token }) => ask(`GET /${path}`, { token }))
  const { text } = await ask('GET /events?since=1&until=3', { token: viewer.token })
  t.hasStrict(JSON.parse(text), {
    Action: 'exec_start: (hidden)',
    Actor: { Attributes: { name: 'web', token: '(hidden)' } },
  })
})

t.test('an update keeps the values that it sends back, and never stores a placeholder', async t => {
  const { shop, service, ask } = await setUp(t)
  const before = service('shop_web').spec
  const response = await shop.call('getService', { id: 'shop_web' })
  const { spec } = (response as { service: { spec: ServiceSpec } }).service
  await shop.call('updateService', { id: 'shop_web', spec })
  t.same(service('shop_web').spec, before, 'the control API')
  const { token } = shop
  const { Spec, Version } = JSON.parse((await ask('GET /services/shop_web', { token })).text)
  const update = `POST /services/shop_web/update?version=${Version.Index}`
  t.match(await ask(update, { token, body: Spec }), { status: 200 })
  t.same(service('shop_web').spec?.task, before?.task, 'the Docker API')
  t.same(service('shop_web').spec?.routes, before?.routes)

  const change = (fields: object) => {
    const task = { ...spec.task, container: { ...spec.task?.container, ...fields } }
    return shop.call('updateService', { id: 'shop_web', spec: { ...spec, task } })
  }
  await t.rejects(change({ args: ['(hidden)', '--debug'] }), /stands for a whole command/)
  await t.rejects(change({ postStart: [{ command: ['(hidden)'] }] }), /cannot be added or removed/)
  await t.rejects(change({ healthcheck: { test: ['CMD-SHELL', '(hidden)'] } }), /no stored value/)
  await t.rejects(change({ labels: { other: '(hidden)' } }), /label other .* no stored value/)
  await t.rejects(change({ labels: { [USERS]: 'bob:(hidden)' } }), /no stored value/)
})

t.test('a prune is rejected if its filter depends on a hidden value', async t => {
  const { admin, shop, store, ask } = await startTeams(t)
  const annotations = { name: 'shop_idle', labels: { ...STACK, keep: 'yes' } }
  await admin.call('createNetwork', { spec: { annotations } })
  const filters = encodeURIComponent(JSON.stringify({ 'label!': ['keep=yes'] }))
  const reply = await ask(`POST /networks/prune?filters=${filters}`, { token: shop.token })
  t.match(reply, { status: 403, text: /value of label keep requires the .*secrets/ })
  t.equal(store.view(tx => tx.byName('network', 'shop_idle')).length, 1)
})

t.test('the replacement of an edited container keeps its hidden values', async t => {
  const { shop, store } = await startTeams(t)
  const create = (name: string, body: { readonly Labels: object }) => {
    const engineConfig = Buffer.from(JSON.stringify(body))
    const annotations = { name, labels: body.Labels }
    return shop.call('createContainer', {
      spec: { annotations, engineConfig, task: { container: { image: 'web:1' } } },
    })
  }
  const stored = (name: string): StandaloneContainer =>
    store.view(tx => tx.resolve('container', name))
  const body = { Image: 'web:1', Entrypoint: command, Labels: { ...STACK, ...options } }
  await create('shop_app', body)
  const shown = { ...body, Entrypoint: ['(hidden)'], Labels: { ...STACK, token: '(hidden)' } }
  await t.rejects(create('shop_copy', shown), /no stored value/)
  const edit = { action: EditAction.EDIT_BEGIN, holder: 'console' }
  await shop.call('updateContainer', { id: 'shop_app', edit })
  const trial = stored('shop_app').edit?.trialName ?? ''
  await create(trial, shown)
  const { engineConfig = [], annotations } = stored(trial).spec ?? {}
  t.strictSame(JSON.parse(Buffer.from(engineConfig).toString()), body)
  t.strictSame(annotations?.labels, body.Labels)
})
