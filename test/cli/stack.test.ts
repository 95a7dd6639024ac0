// Goal: the stack commands report what a deploy changes and remove everything that it created.
// Method: run CLI commands over gRPC against the real control API with an in-memory store.
import t from 'tap'
import { resolve } from 'node:path'
import { deployRequest } from '../../services/compose/request/request.ts'
import { loopDeps } from '../../manager/controller/loop.ts'
import { stackReconciler } from '../../manager/workloads/stack/lifecycle/reconciler.ts'
import { make } from '../../proto/codec.ts'
import { TaskState, UpdateState, v1, type StreamFrame } from '../../proto/index.ts'
import { aTask } from '../manager/api/fixture.ts'
import { realControl } from './real-control.ts'
import { duplexPair } from '../../runtime/duplex.ts'
import { withStage } from '../../manager/upgrade/rollouts.ts'

const FILE = (content: string): string =>
  `name: shop\nservices:\n  web:\n    image: img:1\n    configs: [conf]\nconfigs:\n  conf:\n    content: ${content}\n`

t.test('deploy reports its changes, and a second deploy changes nothing', async t => {
  const { skein, files, store } = await realControl(t)
  const deploy = (...flags: string[]) => skein('deploy', '-d', ...flags, '/stack.yml')
  files.set('/stack.yml', FILE('one'))
  t.match(await deploy('--dry-run'), { code: 0, stdout: /^Plan for shop\n {2}\+ network/ })
  t.equal(store.view(tx => tx.list('service')).length, 0, 'a dry run changes nothing')
  t.match(await deploy(), {
    code: 0,
    stdout: /\+ network {2}shop_default\n {2}\+ config {3}shop_conf\n {2}\+ service {2}shop_web/,
  })
  t.match(await deploy('--verbose'), {
    stdout:
      /= service {2}shop_web {3}unchanged\nshop is being deployed. 0 services changed, 1 unch/,
  })
  files.set('/stack.yml', FILE('two'))
  t.match(await deploy(), {
    stdout:
      /~ config {3}shop_conf {3}new content as shop_conf-[0-9a-f]{8}[\s\S]*tasks will be replaced/,
  })
  files.set('/stack.yml', 'name: shop\nservices:\n  api:\n    image: img:1\n')
  t.match(await deploy(), {
    stdout: /! service {2}shop_web {3}no longer in the compose file; use --prune to remove it/,
  })
  t.match(await deploy('--prune'), { stdout: /- service {2}shop_web\n/ })
  t.match(await skein('stack', 'ls'), { stdout: /NAME +SERVICES\nshop +1\n/ })
  t.match(await skein('stack', 'services', 'shop'), { stdout: /shop_api/ })
  t.match(await skein('stack', 'ps', 'none'), { code: 1, stderr: /nothing found in stack: none/ })
})

t.test('preserves the names under which an earlier release stored data', async t => {
  const { skein, files, store } = await realControl(t)
  const mounted = () =>
    store
      .view(tx => tx.list('service'))
      .map(({ spec }) => [
        spec?.annotations?.name,
        ...(spec?.task?.container?.mounts ?? []).map(({ source }) => source),
      ])
  const file = (name: string): string =>
    `name: ${name}\nservices: {a: {image: img:1, volumes: ["data:/data"]}}\nvolumes: {data: }`

  // With --name, the stack uses the name that earlier releases read from the file.
  files.set('/app/compose.yml', file('MyApp'))
  t.match(await skein('deploy', '--dry-run', '/app/compose.yml'), { stdout: /myapp_a/ })
  await skein('deploy', '-d', '--name', 'MyApp', '/app/compose.yml')
  t.match(await skein('deploy', '-d', '--verbose', '/app/compose.yml'), {
    code: 0,
    stdout: /= service +MyApp_a/,
    stderr:
      /stack MyApp already exists and keeps its name and volumes; Compose would name it myapp/,
  })
  t.same(mounted(), [['MyApp_a', 'MyApp_data']])

  // In an override file, earlier releases replaced COMPOSE_PROJECT_NAME with the directory name.
  const deployWith = async (project: string) => {
    files.set(
      '/app/over.yml',
      `services: {a: {volumes: ["more:/more"]}}\nvolumes: {data: {name: "${project}_db"}, more: }`,
    )
    const { stderr } = await skein('deploy', '-d', '/app/compose.yml', '/app/over.yml')
    return { stderr, sources: mounted().find(([name]) => name === 'shop_a') }
  }
  files.set('/app/compose.yml', file('shop'))
  await deployWith('app')
  t.match(await deployWith('${COMPOSE_PROJECT_NAME}'), {
    stderr: /still using app_db because it holds the stack's data; Compose would use shop_db/,
    sources: ['shop_a', 'app_db', 'shop_more'],
  })
  t.same(
    (await deployWith('shop')).sources,
    ['shop_a', 'shop_db', 'shop_more'],
    'later edits to the file are applied',
  )
})

t.test('a later --env-file sees the variables of an earlier one', async t => {
  const { skein, files } = await realControl(t)
  files.set(
    '/c.yml',
    'name: shop\nservices: {a: {image: "img:${TAG}", user: $COMPOSE_PROJECT_NAME}}',
  )
  files.set('/1.env', 'MAJOR=1\n')
  files.set('/2.env', 'TAG=${MAJOR}.2\n')
  const flags = ['-c', '/c.yml', '--env-file', '/1.env', '--env-file', '/2.env']
  t.match(await skein('stack', 'config', ...flags), { stdout: /image: img:1.2\n +user: shop\n/ })
})

t.test(
  'without a file argument, deploy uses COMPOSE_FILE or the first default file name',
  async t => {
    const { skein, files } = await realControl(t)
    const stack = (name: string): string => `name: shop\nservices: { ${name}: { image: img:1 } }\n`
    files.set(resolve('compose.yml'), stack('known'))
    t.match(await skein('deploy', '--dry-run'), { code: 0, stdout: /shop_known/ })
    files.set(resolve('one.yml'), stack('one'))
    files.set(resolve('two.yml'), stack('two'))
    files.set(resolve('.env'), 'COMPOSE_FILE=one.yml:two.yml\nA=$NONE\n')
    const { stdout, stderr } = await skein('deploy', '--dry-run')
    t.match(stdout, /shop_one[\s\S]*shop_two/)
    t.notMatch(stdout, /known/)
    t.equal(stderr.match(/"NONE" variable is not set/g)?.length, 1)
  },
)

t.test('rejects an oversized stack and reports its size and a workaround', async t => {
  const env = [`TEXT=${'x'.repeat(500 * 1024)}`]
  const stackOf = (services: number) => {
    const specs = Array.from({ length: services }, (_, i) => ({
      annotations: { name: `shop_${i}` },
      task: { container: { image: 'img:1', env } },
    }))
    const none = new Map<string, never>()
    return {
      name: 'shop',
      services: new Map(specs.map(spec => [spec.annotations.name, spec])),
      networks: none,
      secrets: none,
      configs: none,
      volumes: none,
      places: none,
      isAtomic: false,
      builds: [],
      hostPaths: [],
      pathSettings: new Map(),
      warnings: [],
      remarks: [],
      unsetVariables: [],
      fileNames: [],
      ciphertexts: [],
    }
  }
  const options = { prune: false, dryRun: false }
  t.equal(deployRequest(stackOf(8), options).services.length, 8)
  t.throws(() => deployRequest(stackOf(9), options), {
    code: 'ResourceExhausted',
    message:
      /^stack shop: the deploy request is too large \(46\d{5} bytes, limit 4194304\); split the services/,
  })
})

t.test('a deploy without changes still waits for an earlier deploy to converge', async t => {
  const { skein, files, store } = await realControl(t)
  files.set('/stack.yml', 'name: shop\nservices:\n  web:\n    image: img:1\n')
  t.match(await skein('deploy', '-d', '/stack.yml'), { code: 0 })
  const early = await skein('deploy', '--timeout', '1s', '/stack.yml')
  t.match(early, { code: 3, stderr: /shop_web did not converge within/ })
  t.notMatch(early.stdout, /is up/)
  await store.update(tx => {
    const [web] = tx.list('service')
    if (!web) throw new Error('no service')
    const about = { serviceId: web.id, serviceName: 'shop_web', slot: 1, nodeId: 'm1' }
    tx.create('task', aTask('t1', { ...about, specVersion: web.meta?.specVersion ?? 0 }))
    // A deploy that changes nothing must not fail because of the previous update's result.
    const updateStatus = make(v1.UpdateStatus, { state: UpdateState.ROLLBACK_COMPLETED })
    tx.update('service', withStage({ ...web, updateStatus }))
  })
  t.match(await skein('deploy', '--timeout', '20s', '/stack.yml'), {
    code: 0,
    stdout: /shop is up\. 0 services changed, 1 unchanged\.\n$/,
  })
})

t.test('a stack is not up if a service failed while the deploy waited for another', async t => {
  const { skein, files, store } = await realControl(t)
  const service = '{ image: "img:1", healthcheck: { test: "true" } }'
  files.set('/stack.yml', `name: shop\nservices: { db: ${service}, web: ${service} }`)
  await skein('deploy', '-d', '/stack.yml')
  const taskOf = (id: string, serviceName: string, more = {}) => {
    const { id: serviceId, meta } = store.view(tx => tx.resolve('service', serviceName))
    const specVersion = meta?.specVersion ?? 0
    return aTask(id, { serviceId, serviceName, specVersion, slot: 1, nodeId: 'm1', ...more })
  }
  await store.update(tx => tx.create('task', taskOf('db1', 'shop_db')))
  const deploying = skein('deploy', '--timeout', '3s', '/stack.yml')
  await new Promise(resume => setTimeout(resume, 1_500))
  await store.update(tx => {
    const status = make(v1.TaskStatus, { state: TaskState.FAILED })
    tx.update('task', { ...tx.resolve('task', 'db1'), status, desiredState: TaskState.SHUTDOWN })
    tx.create('task', taskOf('db2', 'shop_db', { status: { state: TaskState.PREPARING } }))
    tx.create('task', taskOf('web1', 'shop_web'))
  })
  t.match(await deploying, { code: 3, stderr: /did not converge/ })
})

t.test('a plan with changes exits with 2 when --exit-code is set', async t => {
  const { skein, files } = await realControl(t)
  files.set('/stack.yml', FILE('one'))
  const plan = () => skein('deploy', '--dry-run', '--exit-code', '/stack.yml')
  t.match(await plan(), { code: 2, stdout: /\+ service {2}shop_web/, stderr: '' })
  await skein('deploy', '-d', '/stack.yml')
  t.match(await plan(), { code: 0, stdout: /= service {2}shop_web/ })
  files.set('/stack.yml', 'name: shop\nservices: {}\n')
  t.match(await skein('deploy', '-d', '--exit-code', '/stack.yml'), { code: 125 })
})

t.test('merges several files, one of which may be standard input', async t => {
  const { skein, files, stdin, store } = await realControl(t)
  files.set('/a.yml', 'services:\n  web: { image: "img:1", environment: { A: a, B: a } }\n')
  stdin.text =
    'services:\n  web: { environment: [B=b] }\n  dbg: { image: "img:1", profiles: [debug] }\n'
  const deploy = (...flags: string[]) =>
    skein('stack', 'deploy', '-d', '-c', '/a.yml', '-c', '-', ...flags, 'shop')
  t.match(await deploy(), {
    code: 0,
    stderr: /-:3:[\d:]+ services.dbg.profiles: service skipped/,
  })
  const web = () => store.view(tx => tx.list('service')).map(each => each.spec)
  t.match(web(), [{ task: { container: { env: ['A=a', 'B=b'] } } }])
  t.match(await deploy('--profile', 'debug'), { code: 0, stdout: /\+ service {2}shop_dbg/ })
  t.match(await skein('deploy', '-d', '--name', 'shop', '/a.yml', '-'), {
    stdout: /! service {2}shop_dbg/,
  })
  t.match(await skein('stack', 'config', '-c', '/a.yml', '-c', '-'), { stdout: /- A=a\n +- B=b/ })
  t.match(await skein('stack', 'deploy', '-c', '-', '-c', '-', 'shop'), {
    code: 125,
    stderr: /only one compose file can be read from standard input/,
  })
  t.match(await skein('deploy', '-'), { code: 125, stderr: /--name is required/ })
})

t.test('rm waits until nothing is left', async t => {
  const { skein, files, store, deps } = await realControl(t)
  const keeper = stackReconciler(loopDeps(deps))
  keeper.start()
  t.teardown(() => keeper.stop())
  files.set('/stack.yml', FILE('one'))
  await skein('stack', 'deploy', '-d', '-c', '/stack.yml', 'shop')
  const removed = await skein('stack', 'rm', '--wait', 'shop')
  t.match(removed, {
    code: 0,
    stdout: 'Removing service shop_web\nRemoving config shop_conf\nRemoving network shop_default\n',
  })
  for (const kind of ['stack', 'service', 'network', 'config'] as const)
    t.same(
      store.view(tx => tx.list(kind)),
      [],
      kind,
    )
  t.match(await skein('stack', 'rm', 'shop'), { code: 0, stderr: 'Nothing found in stack: shop\n' })
})

t.test('config prints the resolved file and rejects the same errors as deploy', async t => {
  const { skein, files, stdin } = await realControl(t)
  files.set('/v.env', 'TAG=7\n')
  files.set('/s.yml', 'x-a: &a {restart: any}\nservices:\n  web:\n    image: img:${TAG}\n')
  const config = (...flags: string[]) => skein('stack', 'config', '-c', ...flags)
  t.match(await config('/s.yml', '--env-file', '/v.env'), { code: 0, stdout: /image: img:7/ })
  t.match(await config('/s.yml', '--skip-interpolation'), { stdout: /image: img:\$\{TAG\}/ })
  stdin.text = 'services:\n  web:\n    image: img:1\n    bulid: .\n'
  t.match(await config('-'), { code: 1, stderr: /-:4:5: .*bulid/ })
})

t.test('reports all manager-side validation errors in one run, with file locations', async t => {
  const { skein, files } = await realControl(t)
  files.set(
    '/p/c.yml',
    'services:\n  a: { image: x, ports: ["80:80"] }\n  b: { image: x, ports: ["80:80"] }\n  c: { image: x, user: "a b" }\n',
  )
  t.match(await skein('deploy', '-d', '/p/c.yml'), {
    code: 1,
    stderr: /\/p\/c.yml:4:24: services.c.user: "a b" must have the form USER/,
  })
  files.set(
    '/p/c.yml',
    (files.get('/p/c.yml') ?? '').replace(', user: "a b"', ', ports: ["80:81"]'),
  )
  t.match(await skein('deploy', '-d', '/p/c.yml'), {
    stderr:
      /found 2 errors\n {2}why {4}\/p\/c.yml:3:6: services.b: .*80.*\n +\/p\/c.yml:4:6: services.c: /,
  })
  files.set(
    '/p/c.yml',
    'services:\n  a: { image: x, networks: [n] }\nnetworks:\n  n: { external: true, name: proxy }\n',
  )
  t.match(await skein('deploy', '-d', '/p/c.yml'), {
    stderr: /\/p\/c.yml:4:6: networks.n: is declared as external.*skein network create proxy/,
  })
})

t.test('reads the .env next to the compose file unless --env-file is set', async t => {
  const { skein, files, store } = await realControl(t)
  files.set('/p/c.yml', 'services: { a: { image: "x:${TAG}" } }')
  files.set('/p/.env', 'TAG="1" # first')
  files.set('/other', 'TAG=2')
  const image = () => store.view(tx => tx.list('service'))[0]?.spec?.task?.container?.image
  await skein('deploy', '-d', '-f', '/p/c.yml')
  t.equal(image(), 'x:1')
  await skein('deploy', '-d', '-c', '/p/c.yml', '--env-file', '/other')
  t.equal(image(), 'x:2')
})

t.test('warns about a writable file mount that forces all replicas onto one node', async t => {
  const openStream = async () => {
    const [manager, node] = duplexPair<StreamFrame, StreamFrame>()
    const data = Buffer.from(JSON.stringify({ '/app/a.conf': { state: 'file' } }))
    node.send(make(v1.StreamFrame, { httpStatus: 200, data, end: true }))
    return manager
  }
  const local = { info: async () => ({ nodeId: 'm1' }) }
  const { skein, files, store } = await realControl(t, local, { openStream })
  const description = make(v1.NodeDescription, { hostname: 'h1', engine: { version: '28.5.2' } })
  await store.update(tx => tx.update('node', { ...tx.resolve('node', 'm1'), description }))
  files.set('/app/a.conf', 'text')
  const web = (mode: string): string =>
    `services: {web: {image: img:1, scale: 2, volumes: ["./a.conf:/a.conf${mode}"]}}`
  files.set('/app/compose.yml', web(''))
  const deploy = () => skein('deploy', '--dry-run', '/app/compose.yml')
  t.match((await deploy()).stderr, 'they can write to ./a.conf; mount it with :ro')
  files.set('/app/compose.yml', web(':ro'))
  t.equal((await deploy()).stderr, '')
})
