// Goal: a task that mounts an absolute host path runs on the node that has the data, and is never
// started with an empty directory instead.
// Method: run the leader's loops in virtual time, with three nodes that each have their own disk.
import t from 'tap'
import { createContainer, removeContainer } from '../../../../manager/api/container/container.ts'
import { drainNode } from '../../../../manager/api/node/drain.ts'
import { make } from '../../../../proto/codec.ts'
import { StackChange, v1 } from '../../../../proto/index.ts'
import { SECOND } from '../../world.ts'
import { aPathWorld, constrained, NODES, type PathWorld, planOf, service } from './path-world.ts'

const DB = service('db', ['/opt/db:/data'])
const THREE = 'deploy: { replicas: 3 }'

t.test('a service runs on the node that has the path', async t => {
  const p = await aPathWorld(t, { 'n3 /opt/db': 'directory', 'n1 /opt/db': 'empty' })
  t.same(planOf(await p.deploy(service('db', ['/opt/db/:/data'], THREE))), ['/opt/db: on n3'])
  t.same(p.where('db'), ['n3', 'n3', 'n3'])
})

t.test('a path that exists on no node is created on the node shown in the plan', async t => {
  const p = await aPathWorld(t)
  const text = service('db', ['/opt/db:/data'], THREE) + service('dump', ['/opt/db/dumps:/d:ro'])
  const plan = planOf(await p.deploy(text, { dryRun: true }))
  t.same(p.having('/opt/db'), [])
  t.same(planOf(await p.deploy(text)), plan)
  const [node] = p.having('/opt/db')
  t.same(plan, [`/opt/db: on ${node} (to be created)`, `/opt/db/dumps: on ${node} (to be created)`])
  t.same([...p.where('db'), ...p.where('dump')], [node, node, node, node])
  const again = await p.deploy(text)
  t.same(new Set(again.steps.map(({ change }) => change)), new Set([StackChange.KEEP]))
})

t.test('a writer waits for its node, although other nodes have the directory', async t => {
  const p = await aPathWorld(t, Object.fromEntries(NODES.map(id => [`${id} /opt/db`, 'empty'])))
  await p.deploy(DB)
  const [node = ''] = p.where('db')
  await p.lose(node)
  const [waiting, original, ...others] = p.where('db').toSorted((a, b) => b.length - a.length)
  t.match(waiting, `path /opt/db is on node ${node}, which is down`)
  t.same([original, others], [node, []])
  p.connect(node)
  await p.world.run(12 * SECOND)
  t.same(p.where('db'), [node])
})

t.test('a stack that is removed and deployed again waits for a node that is down', async t => {
  const p = await aPathWorld(t)
  await p.deploy(DB)
  const [node = ''] = p.where('db')
  await p.remove()
  await p.lose(node)
  await p.deploy(DB)
  t.match(p.where('db')[0], `is on node ${node}, which is down`)
  t.same(p.having('/opt/db'), [node])
})

t.test('a path is created again only after its service was removed', async t => {
  const p = await aPathWorld(t)
  await p.deploy(DB)
  const [node = ''] = p.where('db')
  p.disk.clear()
  const { warnings } = await p.deploy(service('db', ['/opt/db:/data'], 'user: "7"'))
  t.match(warnings.join(), `path /opt/db no longer exists on node ${node}; restore it`)
  await p.world.run(15 * SECOND)
  t.same(p.having('/opt/db'), [])
  await p.remove()
  await p.deploy(DB)
  t.same(p.having('/opt/db'), p.where('db'))
})

t.test('directories below /run and /tmp are shared, and created again after a reboot', async t => {
  const p = await aPathWorld(t)
  const paths = ['/run/mysqld:/run/mysqld', '/tmp/cache:/cache']
  await p.deploy(service('db', paths) + service('web', paths.slice(0, 1)))
  const nodes = p.where('db')
  t.same(p.where('web'), nodes)
  p.disk.clear()
  await p.deploy(service('db', paths, 'user: "7"'))
  await p.world.run(15 * SECOND)
  t.same([p.where('db'), p.having('/run/mysqld'), p.having('/tmp/cache')], [nodes, nodes, nodes])
})

t.test(
  'a task whose constraints exclude the node with its data waits until the data is copied',
  async t => {
    const p = await aPathWorld(t, { 'n1 /opt/db': 'directory' })
    const { warnings } = await p.deploy(service('db', ['/opt/db:/data'], constrained('n2')))
    t.match(warnings.join(), 'path /opt/db is on node n1, which the placement constraints exclude')
    t.same(p.having('/opt/db'), ['n1'])
    p.disk.set('n2 /opt/db', 'directory')
    await p.world.run(3 * SECOND)
    t.same(p.where('db'), ['n2'])
  },
)

t.test('an empty directory does not replace the data of a service that changes nodes', async t => {
  const p = await aPathWorld(t, { 'n1 /opt/db': 'directory', 'n2 /opt/db': 'empty' })
  await p.deploy(DB)
  const { warnings } = await p.deploy(service('db', ['/opt/db:/data'], constrained('n2')))
  t.match(warnings.join(), 'or rename it on n1 to start without its data')
  await p.world.run(15 * SECOND)
  t.equal(p.disk.get('n2 /opt/db'), 'empty')
})

t.test('writers that are constrained to different nodes each have their own directory', async t => {
  const p = await aPathWorld(t)
  const first = service('a', ['/data:/data'], constrained('n1'))
  await p.deploy(first)
  await p.deploy(first + service('b', ['/data:/data'], constrained('n2')))
  t.same([p.where('a'), p.where('b'), p.having('/data')], [['n1'], ['n2'], ['n1', 'n2']])
})

t.test(
  "a reader moves from its newly created directory to the writer's node once the writer has data",
  async t => {
    const p = await aPathWorld(t)
    await p.deploy(service('dump', ['/opt/db:/d:ro']))
    const other = NODES.find(id => !p.where('dump').includes(id)) ?? ''
    p.disk.set(`${other} /opt/db`, 'directory')
    await p.deploy(DB + service('dump', ['/opt/db:/d:ro'], 'user: "7"'))
    await p.world.run(15 * SECOND)
    t.same([p.where('db'), p.where('dump')], [[other], [other]])
  },
)

t.test('a deploy warns about multiple copies', async t => {
  const p = await aPathWorld(t, { 'n1 /opt/db': 'directory', 'n2 /opt/db': 'directory' })
  t.match((await p.deploy(DB)).warnings[0], 'path /opt/db has content on n1, n2')
})

t.test('no directory is created while a node that may have the data is down', async t => {
  const p = await aPathWorld(t, { 'n3 /opt/db': 'directory' })
  await p.lose('n3')
  await p.deploy(DB)
  t.match(p.where('db'), [/path \/opt\/db, and n3 could not be checked/])
  t.match(await run(p, 'box', '/opt/box:/d', ''), /n3 could not be checked/)
  t.equal(await run(p, 'own', '/opt/own:/d', 'n1'), 'n1')
  await p.deploy(service('web', ['./a:/a', './a/b:/b']), { on: 'n1' })
  await p.deploy(service('api', ['/opt/api:/a'], constrained('n2')))
  p.disk.set('n2 /opt/db', 'empty')
  await p.deploy(DB)
  t.same(p.where('db'), ['n2'])
})

t.test('a service that mounts an old anonymous volume by name runs on its node', async t => {
  const [p, name] = [await aPathWorld(t), 'a'.repeat(64)]
  p.volumes.add(`n3 ${name}`)
  await p.deploy(
    `${service('db', ['old:/data'], THREE)}volumes: { old: { name: ${name}, external: true } }`,
  )
  t.same(p.where('db'), ['n3', 'n3', 'n3'])
})

t.test('replicas spread over prepared directories, and share one that has data', async t => {
  const prepared = Object.fromEntries(NODES.map(id => [`${id} /opt/db`, 'empty' as const]))
  const p = await aPathWorld(t, prepared)
  await p.deploy(service('db', ['/opt/db:/data'], THREE))
  t.same(p.where('db').toSorted(), NODES)
  const q = await aPathWorld(t, prepared)
  await q.deploy(DB)
  await q.deploy(service('db', ['/opt/db:/data'], THREE))
  t.equal(new Set(q.where('db')).size, 1)
})

t.test('sockets, system files, shares and preferred paths tie no task to a node', async t => {
  const p = await aPathWorld(t)
  for (const id of NODES) p.disk.set(`${id} /mnt/nfs`, 'network').set(`${id} /srv/a.sock`, 'other')
  const volumes = [
    '/var/run/docker.sock:/s',
    '/etc/timezone:/t:ro',
    '/mnt/nfs:/n',
    '/srv/a.sock:/a',
    '/srv/cache:/c',
  ]
  const cache = 'x-skein: { volumes: { /srv/cache: { locality: preferred } } }'
  await p.deploy(service('web', volumes, `${THREE}, ${cache}`))
  t.same(p.where('web').toSorted(), NODES)
  await p.lose('n2')
  t.same(new Set(p.where('web')), new Set(['n1', 'n3']))
})

t.test(
  'a task stays with its preferred path on a drained node until that is discarded',
  async t => {
    const p = await aPathWorld(t)
    const cache = 'x-skein: { volumes: { /srv/cache: { locality: preferred } } }'
    await p.deploy(service('web', ['/srv/cache:/c'], cache))
    const [home = ''] = p.where('web')
    const drain = async (...slots: string[]): Promise<void> => {
      await drainNode(p.deps, { id: home, moveData: false, cancel: false, discardData: { slots } })
      await p.world.run(8_000)
    }
    await drain()
    t.match(p.where('web').toSorted(), [
      home,
      /does not move the host path .*--discard-data shop_web\.1 /,
    ])
    await drain('shop_web.1')
    t.match(p.where('web').join(), new RegExp(`^(?!${home})n.$`))
  },
)

t.test('nodes on one machine that see the same directory take over from each other', async t => {
  const p = await aPathWorld(t, { 'n1 /opt/db': 'directory', 'n2 /opt/db': 'directory' })
  p.shared.add('/opt/db')
  await p.deploy(DB)
  const [first = ''] = p.where('db')
  await p.lose(first)
  t.same([first, ...p.where('db')].toSorted(), ['n1', 'n2'])
})

t.test('a share is not replaced by its empty mount point', async t => {
  const p = await aPathWorld(t, {
    'n1 /mnt/a': 'empty',
    'n2 /mnt/a': 'network',
    'n3 /mnt/a': 'network',
  })
  await p.deploy(service('web', ['/mnt/a:/a'], THREE))
  t.same(new Set(p.where('web')), new Set(['n2', 'n3']))
})

t.test('a global service writes to each node, and reads only where the files are', async t => {
  const p = await aPathWorld(t, { 'n1 /etc/app': 'directory' })
  const global = 'deploy: { mode: global }'
  await p.deploy(service('a', ['/var/a:/a'], global) + service('b', ['/etc/app:/b:ro'], global))
  t.same([p.having('/var/a'), p.having('/etc/app')], [NODES, ['n1']])
  t.same(
    p.where('b').map(text => text.includes('path /etc/app is on node n1')),
    [false, true, true],
  )
})

t.test('a task waits for a path that must already exist', async t => {
  const p = await aPathWorld(t)
  const mount = '{ type: bind, source: /opt/db, target: /data, bind: { create_host_path: false } }'
  await p.deploy(`  db: { image: "web:1", volumes: [${mount}] }`)
  t.match(p.where('db')[0], 'path /opt/db does not exist on any eligible node')
  p.disk.set('n3 /opt/db', 'empty')
  await p.world.run(3 * SECOND)
  t.same(p.where('db'), ['n3'])
})

t.test('nothing is created while a node that is up has not responded', async t => {
  const p = await aPathWorld(t, { 'n3 /opt/db': 'directory' })
  p.mute.add('n3')
  await p.deploy(DB)
  await p.world.run(45 * SECOND)
  t.match(p.where('db')[0], 'checking which nodes have path /opt/db')
  p.mute.clear()
  await p.world.run(8 * SECOND)
  t.same([p.where('db'), p.having('/opt/db')], [['n3'], ['n3']])
})

t.test('nothing is created if that node then goes down, until the user does it', async t => {
  const p = await aPathWorld(t, { 'n3 /opt/db': 'directory' })
  p.mute.add('n3')
  await p.deploy(DB)
  await p.lose('n3')
  t.match(p.where('db')[0], 'create the directory')
  p.disk.set('n2 /opt/db', 'empty')
  await p.world.run(30 * SECOND)
  t.same(p.where('db'), ['n2'])
})

t.test('the wait for an unresponsive node ends even if the clock is set back', async t => {
  const p = await aPathWorld(t, { 'n1 /opt/db': 'empty' })
  p.mute.add('n3')
  p.world.clock.wrongMs = 3_600 * SECOND
  await p.deploy(DB)
  p.world.clock.wrongMs = 0
  await p.world.run(45 * SECOND)
  t.match(p.where('db')[0], /^n\d$/)
})

t.test('tasks that 0.2 placed keep their nodes', async t => {
  const p = await aPathWorld(t, Object.fromEntries(NODES.map(id => [`${id} /opt/db`, 'directory'])))
  await p.deploy(DB)
  const [node = ''] = p.where('db')
  await p.forgetPaths()
  await p.lose(node)
  t.match(p.where('db')[0], `path /opt/db is on node ${node}, which is down`)
})

async function run(
  p: PathWorld,
  name: string,
  bind: string,
  clientNodeId: string,
  content?: string,
): Promise<string> {
  const spec = make(v1.StandaloneContainerSpec, {
    annotations: { name },
    task: { container: { image: 'web:1' } },
    restartPolicy: 'always',
    engineConfig: Buffer.from(JSON.stringify({ Image: 'web:1', HostConfig: { Binds: [bind] } })),
    clientNodeId,
    files:
      content === undefined ? [] : [{ path: bind.split(':')[0] ?? '', data: Buffer.from(content) }],
  })
  await p.during(createContainer(p.deps, { spec }))
  await p.world.run(SECOND / 2)
  return p.where(name).join()
}

t.test('containers follow the same rule, and new paths are on the client’s node', async t => {
  const p = await aPathWorld(t, Object.fromEntries(NODES.map(id => [`${id} /srv/a`, 'empty'])))
  t.equal(await run(p, 'new', '/srv/new:/d', 'n3'), 'n3')
  t.equal(await run(p, 'writer', '/srv/a:/d', 'n2'), 'n2')
  t.equal(await run(p, 'reader', '/srv/a:/d:ro', 'n1'), 'n2')
  await p.deploy(service('web', ['/srv/a:/d']))
  t.same(p.where('web'), ['n2'])
  await p.lose('n2')
  t.same(p.where('writer'), ['n2'], 'the path is not created again on another node')
})

t.test(
  "a path is placed with the container that uses its parent directory, unless the client's node has the path",
  async t => {
    const p = await aPathWorld(t, { 'n1 /home': 'directory', 'n2 /home': 'directory' })
    t.equal(await run(p, 'files', '/home:/d', 'n1'), 'n1')
    t.equal(await run(p, 'own', '/home/a/data:/d', 'n2'), 'n2')
    t.equal(await run(p, 'shared', '/home/b/data:/b', 'n3'), 'n1')
    await removeContainer(p.deps, { id: 'files', force: true })
    await p.world.run(SECOND / 2)
    t.equal(await run(p, 'later', '/home/c/data:/d', 'n3'), 'n3')
  },
)

t.test(
  'similar containers, such as the members of a database cluster, are spread across nodes',
  async t => {
    const p = await aPathWorld(t)
    const nodes: string[] = []
    for (const at of [1, 2, 3, 4, 5, 6])
      nodes.push(await run(p, `r${at}`, `/srv/${at}:/data`, 'n2'))
    t.same([nodes[0], nodes.toSorted()], ['n2', NODES.flatMap(id => [id, id])])
    const q = await aPathWorld(t)
    for (const at of [1, 2, 3]) await run(q, `r${at}`, `data-${at}:/data`, 'n2')
    t.same([1, 2, 3].flatMap(at => q.where(`r${at}`)).toSorted(), NODES)
  },
)

t.test('a writable file has one home, which outlives its containers', async t => {
  const p = await aPathWorld(t, { 'n2 /a': 'file', 'n2 /b': 'file', 'n2 /db': 'file' })
  t.equal(await run(p, 'app', '/a:/f', 'n2', 'text'), 'n2')
  t.equal(await run(p, 'worker', '/a:/f', 'n2', 'text'), 'n2')
  t.equal(await run(p, 'db', '/db:/f', 'n2', 'SQLite\0'), 'n2')
  const copied = await run(p, 'member', '/b:/f', 'n2', 'text')
  t.match(copied, /^n[13]$/, 'members with their own configuration are spread')
  await removeContainer(p.deps, { id: 'member', force: true })
  await p.world.run(SECOND)
  t.equal(await run(p, 'reader', '/b:/g:ro', 'n2', 'text'), copied)
  t.equal(await run(p, 'again', '/b:/h', 'n2', 'text'), copied)
  await p.lose('n2')
  t.match(await run(p, 'late', '/a:/f', 'n2', 'text'), 'writable file /a is on node n2')
})

t.test('a container prefers the original of a read-only file, but survives its node', async t => {
  const p = await aPathWorld(t, { 'n3 /a': 'file' })
  t.equal(await run(p, 'proxy', '/a:/f:ro', 'n3', 'text'), 'n3')
  await p.lose('n3')
  t.match(await run(p, 'other', '/a:/g:ro', 'n3', 'text'), /^n[12]$/)
})

t.test('the number of unused path records is bounded', async t => {
  const p = await aPathWorld(t)
  await p.deploy(DB)
  await p.world.store.batch(
    Array.from({ length: 1_020 }, (_, at) => `/tmp/${at}`),
    (tx, id) => tx.create('path', make(v1.HostPath, { id })),
  )
  await p.lose('n3')
  p.connect('n3')
  await p.world.run(SECOND)
  const ids = p.world.store.view(tx => tx.list('path').map(({ id }) => id))
  t.same([ids.length, ids.includes('/opt/db')], [1_001, true])
})

t.test('new paths are created on the node with the other data of their group', async t => {
  const p = await aPathWorld(t, { 'n3 /opt/files': 'directory' })
  await p.deploy(
    DB +
      service('cache', ['/opt/cache:/data']) +
      service('app', ['/opt/files:/files'], 'depends_on: [db]') +
      service(
        'dump',
        ['/opt/db:/1:ro', '/opt/cache:/2:ro', '/opt/files:/3:ro'],
        'depends_on: [app]',
      ),
  )
  await p.world.run(20 * SECOND)
  t.same(
    ['db', 'cache', 'app', 'dump'].flatMap(name => p.where(name)),
    ['n3', 'n3', 'n3', 'n3'],
  )
})
