// Goal: a user who is limited to one stack cannot read, change or disrupt another, or a host.
// Method: known attempts against the real authorization and the leader's loops, in virtual time.
// An assertion named "control" shows that the attempt would have mattered.
import * as fs from 'node:fs'
import { dirname } from 'node:path'
import t from 'tap'
import { DockerController } from '../../../agent/executor/docker/controller.ts'
import { MemoryKeeper } from '../../../agent/memory/keeper.ts'
import { make } from '../../../proto/codec.ts'
import { type Task, TaskState, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { systemFs } from '../../../runtime/fs.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'
import { aTask as anAgentTask } from '../../agent/builders.ts'
import { aSpec } from '../api/fixture.ts'
import { aLinkedStack, web } from '../git/fixture.ts'
import { SECOND } from '../world.ts'
import { aLeader, apiOf, attempt, codeOf, MINUTE, ROOT, STACK_LABEL } from './fixture.ts'

t.test("a rename does not put a user's container on the host's network", async t => {
  const s = await aLeader(t)
  const file = (name: string, more: string, withSidecar = true) => `volumes: {data: {}}
services:
  ${name}: {image: "tool:1", volumes: ["data:/data"], ${more}}
  ${withSidecar ? `side: {image: "bobs:1", network_mode: "service:${name}"}` : ''}`
  await s.deploy(ROOT, 'shop', file('tool', 'network_mode: host', false))
  await s.run(90 * SECOND, 3 * SECOND)
  const direct = await codeOf(s.deploy(s.bob, 'shop', file('tool', 'network_mode: host')))
  t.equal(direct, 'PermissionDenied', 'control: bob cannot join that service')

  await attempt(s.deploy(s.bob, 'shop', file('tool2', 'command: ["false"]')))
  await s.run(30 * SECOND)
  const joined = s
    .running('shop_side')
    .map(({ joinedTaskId }) => s.w.store.view(tx => tx.resolve('task', joinedTaskId)))
    .map(task => task.spec?.container?.networkMode)
  t.notOk(joined.includes('host'), "bob's image does not share the host's network namespace")
})

t.test("a rename does not publish a user's ports on a privileged task", async t => {
  const s = await aLeader(t)
  const file = (name: string, more: string, ports: string) =>
    `services:\n  ${name}: {${more}, ports: [${ports}]}`
  const [privileged, both] = ['image: "tool:1", privileged: true', '"8080:80", "9000:2375"']
  await s.deploy(ROOT, 'shop', file('tool', privileged, '"8080:80"'))
  await s.run(90 * SECOND, 3 * SECOND)
  const direct = await codeOf(s.deploy(s.bob, 'shop', file('tool', privileged, both)))
  t.equal(direct, 'PermissionDenied', 'control: bob cannot add a port')

  await attempt(s.deploy(s.bob, 'shop', file('tool2', 'image: "bobs:1"', both)))
  await s.run(20 * SECOND)
  for (const _ of [1, 2, 3]) {
    s.crash('shop_tool2', 'bobs:1')
    await s.run(13 * SECOND)
  }
  const exposed = s
    .running('shop_tool2')
    .filter(task => task.spec?.container?.privileged)
    .flatMap(task => task.endpoint?.ports.map(port => port.target) ?? [])
  t.notOk(exposed.includes(2375), "no privileged task has bob's port")
})

t.test('a rename does not remove the access rules of a privileged service', async t => {
  const s = await aLeader(t)
  const file = (name: string, more: string, rules = '') =>
    `services:\n  ${name}: {${more}, x-skein: {routes: [{host: tool.test, port: 80${rules}}]}}`
  const privileged = 'image: "tool:1", privileged: true'
  await s.deploy(ROOT, 'shop', file('tool', privileged, ', allow: [10.9.9.9/32]'))
  await s.run(90 * SECOND, 3 * SECOND)
  const direct = await codeOf(s.deploy(s.bob, 'shop', file('tool', privileged)))
  t.equal(direct, 'PermissionDenied', 'control: bob cannot remove the allow list')

  await attempt(s.deploy(s.bob, 'shop', file('tool2', 'image: "slow:1"')))
  await s.run(60 * MINUTE, MINUTE)
  const { ownerName, route } = s.route('tool.test') ?? {}
  const allowed = ownerName === 'shop_tool' ? route?.allow : ['10.9.9.9/32']
  t.same(allowed, ['10.9.9.9/32'], 'the privileged service is served only with its allow list')
})

t.test("git sync --commit does not lend a user the link's permissions", async t => {
  const g = await aLinkedStack(t)
  const s = await apiOf({ ...g.w.deps, nodeId: () => 'n1' }, g.control)
  const webWith = (privileged: boolean) =>
    aSpec('shop_web', { task: { container: { image: 'web:1', privileged } } })
  const isPrivileged = () => g.service('shop_web').spec?.task?.container?.privileged
  await g.push('aaaaaaa1', [webWith(true)], 0)
  await g.link({ roles: ['admin'] })
  await g.run(90 * SECOND, 2 * SECOND)
  await g.push('bbbbbbb2', [webWith(false)], 30 * SECOND)
  t.equal(isPrivileged(), false, 'control: the newest commit has no host access')
  const rollback = await codeOf(s.call(s.bob, 'rollBackStack', { name: 'shop', revision: 1 }))
  t.equal(rollback, 'PermissionDenied', 'control: bob cannot roll back to the first commit')
  const spec = { ...(await g.status()).link?.spec, branch: 'other' }
  const relink = await codeOf(s.call(s.bob, 'linkGit', { spec }))
  t.equal(relink, 'PermissionDenied', 'control: bob cannot choose another branch')

  await attempt(s.call(s.bob, 'syncGit', { stack: 'shop', commit: 'aaaaaaa1' }))
  await g.run(30 * SECOND)
  t.equal(isPrivileged(), false, 'bob has not made the service privileged')
})

t.test("a user without exec can choose a commit for the link's default role", async t => {
  const g = await aLinkedStack(t)
  const s = await apiOf({ ...g.w.deps, nodeId: () => 'n1' }, g.control)
  const ci = await s.user('ci', { stacks: ['shop'], rights: ['view', 'deploy'] })
  await g.push('aaaaaaa1', [web('web:1')], 0)
  await g.link({ roles: ['git:shop'] })
  await g.run(90 * SECOND, 2 * SECOND)
  await g.push('bbbbbbb2', [web('web:2')], 30 * SECOND)
  await s.call(ci, 'syncGit', { stack: 'shop', commit: 'aaaaaaa1' })
  await g.run(30 * SECOND)
  t.equal(g.image(), 'web:1')
})

t.test("a successor's rules protect a privileged service that had none", async t => {
  const s = await aLeader(t)
  const file = (name: string, more: string, rules = '') =>
    `services:\n  ${name}: {${more}, x-skein: {routes: [{host: tool.test, port: 80${rules}}]}}`
  await s.deploy(ROOT, 'shop', file('tool', 'image: "tool:1", privileged: true'))
  await s.run(90 * SECOND, 3 * SECOND)
  await s.deploy(ROOT, 'shop', file('tool2', 'image: "slow:1"', ', allow: [10.9.9.9/32]'))
  await s.run(10 * SECOND)
  t.match(s.route('tool.test'), { ownerName: 'shop_tool', route: { allow: ['10.9.9.9/32'] } })
})

t.test('a user can drop host access, and changes routes once that has worked', async t => {
  const s = await aLeader(t)
  const file = (more: string, rules = '') =>
    `services:\n  tool: {${more}, x-skein: {routes: [{host: tool.test, port: 80${rules}}]}}`
  const allow = ', allow: [10.9.9.9/32]'
  await s.deploy(ROOT, 'shop', file('image: "tool:1", privileged: true', allow))
  await s.run(90 * SECOND, 3 * SECOND)
  const opened = file('image: "bobs:1"')
  await t.rejects(s.deploy(s.bob, 'shop', opened), /first deploy the service without host access/)
  await s.deploy(s.bob, 'shop', file('image: "bobs:1"', allow))
  await s.run(2 * MINUTE, 3 * SECOND)
  await s.deploy(s.bob, 'shop', opened)
  t.same(s.route('tool.test')?.route?.allow, [])
})

t.test('a user cannot take a host name that another stack is serving', async t => {
  const s = await aLeader(t)
  const site = (image: string, host: string) =>
    `services:\n  web: {image: "${image}", x-skein: {routes: ["${host}:80"]}}`
  await s.deploy(ROOT, 'bank', site('web:1', 'bank.test'))
  await s.run(90 * SECOND, 3 * SECOND)
  const direct = await codeOf(s.deploy(s.bob, 'shop', site('web:1', 'bank.test')))
  t.equal(direct, 'PermissionDenied', 'control: the name is protected')
  await s.deploy(ROOT, 'bank', site('bad:1', 'www.bank.test'))
  await s.run(2 * MINUTE, 3 * SECOND)
  t.equal(s.route('bank.test')?.ownerName, 'bank_web', 'control: the failed release left it served')

  await attempt(s.deploy(s.bob, 'shop', site('web:1', 'bank.test')))
  await s.run(10 * SECOND)
  const owner = s.route('bank.test')?.ownerName
  const rollback = await codeOf(s.call(ROOT, 'updateService', { id: 'bank_web', rollback: true }))
  t.same([owner, rollback], ['bank_web', 'accepted'], 'bank keeps its traffic, and can roll back')
})

t.test("a working revision's route and port are reserved against other stacks' users", async t => {
  const s = await aLeader(t)
  const site = (image: string, host: string, port: number) =>
    `services:\n  web: {image: "${image}", ports: ["${port}:80"], x-skein: {routes: ["${host}:80"]}}`
  const ann = await s.user('ann', { stacks: ['blog'], domains: ['bank.test'] })
  await s.deploy(ROOT, 'bank', site('web:1', 'bank.test', 8080))
  await s.run(90 * SECOND, 3 * SECOND)
  await s.deploy(ROOT, 'bank', site('bad:1', 'www.bank.test', 8081))
  await s.run(2 * MINUTE, 3 * SECOND)
  const claims = () => [
    codeOf(s.deploy(ann, 'blog', site('web:1', 'bank.test', 9000))),
    codeOf(s.deploy(s.bob, 'shop', site('web:1', 'shop.test', 8080))),
  ]
  t.same(await Promise.all(claims()), ['PermissionDenied', 'PermissionDenied'])
  await s.deploy(ROOT, 'bank', site('web:2', 'www.bank.test', 8081))
  await s.run(3 * MINUTE, 3 * SECOND)
  t.same(await Promise.all(claims()), ['accepted', 'accepted'], 'until a release has worked')
})

t.test("oom_score_adj does not make another stack's tasks the first victims", async t => {
  const victimWith = async (setting: string): Promise<string | undefined> => {
    const s = await aLeader(t)
    const reserving = (size: string) => `deploy: {resources: {reservations: {memory: ${size}}}}`
    await s.deploy(ROOT, 'bank', `services:\n  web: {image: "web:1", ${reserving('256M')}}`)
    const shop = `services:
  leak: {image: "leak:1"${setting}}
  idle: {image: "idle:1", volumes: ["data:/data"], ${reserving('7G')}}
volumes: {data: {}}`
    if ((await codeOf(s.deploy(s.bob, 'shop', shop))) !== 'accepted') return 'shop_leak'
    await s.run(5 * SECOND)
    const tasks = [...s.w.agent('n1').tasks.values()]
    const meminfo = 'MemTotal: 8388608 kB\nMemAvailable: 1024 kB\nSwapFree: 0 kB\n'
    const keeper = new MemoryKeeper({
      ...s.w.deps,
      files: { read: path => (path === '/proc/meminfo' ? meminfo : undefined), link: () => '' },
      killer: { setScore: () => undefined, readLog: () => [], close: () => undefined },
      tasks: () => tasks,
      changed: () => undefined,
    })
    // In thousandths of the node. bank_web stays within its reservation.
    const used: Record<string, number> = { shop_leak: 900, shop_idle: 1, bank_web: 20 }
    // As in agent/executor/docker/preparer.ts, and then in the kernel's oom_badness().
    const scoreOf = (task: Task) => keeper.scoreOf(task.id) || task.spec?.container?.oomScoreAdj
    const badness = (task: Task) => (used[task.serviceName] ?? 0) + (scoreOf(task) ?? 0)
    t.comment(tasks.map(task => `${task.serviceName}: score ${scoreOf(task)}`).join(', '))
    const [victim] = tasks.toSorted((a, b) => badness(b) - badness(a))
    await keeper.stop()
    return victim?.serviceName
  }
  t.equal(await victimWith(''), 'shop_leak', 'control: the leak is killed')
  t.equal(await victimWith(', oom_score_adj: 1'), 'shop_leak', 'the leak is still killed')
})

t.test("responses do not name another stack's services", async t => {
  const s = await aLeader(t, ['n1', 'n2'])
  const ann = await s.user('ann', { stacks: ['blog'], domains: ['example.com'] })
  const carl = await s.user('carl', { stacks: ['bank'] })
  const routed = (name: string, image: string, route: string) =>
    `services:\n  ${name}: {image: "${image}", x-skein: {routes: ["${route}"]}}`
  await s.deploy(ROOT, 'bank', routed('web', 'web:1', 'example.com:80'))
  await s.deploy(s.bob, 'shop', 'services:\n  web: {image: "web:1"}')
  await s.run(20 * SECOND)
  const leaks: string[] = []
  const look = async (where: string, hidden: string, response: Promise<unknown>) => {
    const text = await response.then(JSON.stringify, String)
    if (text.includes(hidden)) leaks.push(`${where} shows ${hidden}`)
  }
  const split = s.deploy(ann, 'blog', routed('launch', 'slow:1', 'example.com/blog:80'))
  await look("ann's deploy", 'bank_web', split)
  await look("carl's route list", 'blog_launch', s.call(carl, 'listRoutes'))
  await s.call(ROOT, 'drainNode', { id: 'n1', discardData: { slots: ['bank_web'] } })
  await look("bob's node inspect", s.service('bank_web').id, s.call(s.bob, 'getNode', { id: 'n1' }))
  const annotations = { name: 'bank_audit', labels: { [STACK_LABEL]: 'bank' } }
  const task = { container: { image: 'audit:1' }, networks: [{ target: 'shop_default' }] }
  await s.call(ROOT, 'createService', { spec: { annotations, task, replicated: { replicas: 1 } } })
  await look("bob's stack rm", 'bank_audit', s.call(s.bob, 'removeStack', { name: 'shop' }))
  await look(
    "bob's network rm",
    'bank_audit',
    s.call(s.bob, 'removeNetwork', { id: 'shop_default' }),
  )
  t.same(leaks, [])
})

t.test("a new stack does not get the kept files of its name's earlier user", async t => {
  const stateDir = `${t.testdir({ agent: {} })}/agent`
  const source = `${stateDir}/files/task/0`
  /** Starts a task of a global service with a writable project directory, and lists that. */
  const start = async (serviceId: string, stack: string): Promise<string[]> => {
    await systemFs.remove(dirname(source))
    fs.mkdirSync(source, { recursive: true })
    fs.writeFileSync(`${source}/conf`, '1')
    const inspect = {
      Created: new Date().toISOString(),
      State: { Status: 'created' },
      Config: {},
      HostConfig: {},
      NetworkSettings: { Ports: {} },
      Mounts: [{ Source: source, Destination: '/x' }],
    }
    const deps = {
      stateDir,
      fs: systemFs,
      clock: new SimClock(),
      pinDirectory: systemPinDirectory,
      files: { share: async () => undefined },
      processes: { hasExited: () => false },
      adapter: { inspect: async () => inspect, start: async () => undefined },
    }
    const task = anAgentTask({
      serviceId,
      serviceName: 'shop_a_agent',
      serviceLabels: { [STACK_LABEL]: stack },
      slot: 0,
      status: { state: TaskState.READY },
      spec: { container: { configs: [{ file: { name: '/x', writable: true } }] } },
    })
    const objects = { node: () => make(v1.Node, {}) }
    await new DockerController(task, objects as never, deps as never).start()
    return fs.readdirSync(source).toSorted()
  }
  await start('first', 'shop')
  fs.writeFileSync(`${source}/token`, 'private')
  t.same(await start('second', 'shop_a'), ['conf'], 'control: another stack name gets nothing')
  t.same(await start('third', 'shop'), ['conf'], 'nor does a later stack of the same name')
})
