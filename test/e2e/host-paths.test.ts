// Goal: compose files, services and containers that use host paths work on three hosts as they do
// on one, and keep their data.
// Method: uses real engines on hosts that each have a separate /opt, /srv and /home.
import t from 'tap'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const cluster = await clusterFor(t, 'paths')
const { hosts, client: outside } = cluster.lab
const [h1, h2, h3] = hosts as readonly [Host, Host, Host]
const IMAGE = 'skein/tools:1'
await cluster.run(
  h1,
  'role',
  'create',
  '--right',
  'view',
  '--right',
  'deploy',
  '--stack',
  'wiki',
  'wiki',
)
const tokens = {
  admin: await cluster.run(h1, 'token', 'create', '--role', 'admin', 'laptop'),
  wiki: await cluster.run(h1, 'token', 'create', '--role', 'wiki', 'ci'),
}

/** Returns the compose definition of a service that runs a shell command and then sleeps. */
function service(name: string, script: string, volumes: readonly string[], more = ''): string {
  const command = JSON.stringify(['sh', '-c', `${script}; exec sleep 100000`])
  return `  ${name}: { image: "${IMAGE}", stop_signal: SIGKILL, command: ${command}, volumes: ${JSON.stringify(volumes)}, ${more} }\n`
}

/**
 * Runs `skein deploy` in a directory on the host.
 * @returns the command's output
 */
async function deploy(
  host: Host,
  directory: string,
  services: string,
  ...flags: string[]
): Promise<string> {
  host.disk.write(`${directory}/compose.yml`, `services:\n${services}`)
  const remote = host === outside ? ['-H', `https://${h1.address}:2443`] : []
  const { code, stdout, stderr } = await host.exec(cluster.command(...remote, 'deploy', ...flags), {
    cwd: directory,
    env: {
      SKEIN_TOKEN: directory.endsWith('/wiki') ? tokens.wiki : tokens.admin,
      NO_COLOR: '1',
      CI: '1',
    },
    timeoutMs: 180_000,
  })
  if (code !== 0 || stderr.includes('(node:'))
    throw new Error(`deploy exited with ${code}:\n${stdout}${stderr}`)
  return stdout + stderr
}

async function nodesOf(name: string): Promise<readonly string[]> {
  return (await cluster.running(h1, name)).map(({ node }) => node).toSorted()
}

/** Reads a file in the container of a service's first task. */
async function inside(name: string, path: string): Promise<string> {
  const host = cluster.lab.host((await nodesOf(name))[0] ?? '')
  const id = await host.docker('ps', '-ql', '--filter', `label=io.skein.service.name=${name}`)
  return host.docker('exec', id, 'cat', path)
}

const having = (path: string): readonly string[] =>
  hosts.filter(host => host.disk.exists(path)).map(({ name }) => name)

function docker(host: Host, ...args: string[]): ReturnType<Host['exec']> {
  return host.exec(['docker', '-H', 'unix:///run/skein/skein.sock', ...args])
}

await t.test('project files reach every node', async t => {
  for (let page = 0; page < 120; page++) outside.disk.write(`/home/ann/docs/site/p${page}`, 'one\n')
  const mounts = ['./site:/site:ro', '/etc/passwd:/site/nested/users:ro']
  const text = service('web', 'true', mounts, 'deploy: { mode: global }')
  t.match(
    await deploy(outside, '/home/ann/docs', text),
    /\+ path +\.\/site +project files \(120 files/,
  )
  t.same(await nodesOf('docs_web'), ['h1', 'h2', 'h3'])
  await deploy(outside, '/home/ann/docs', text, '--dry-run', '--exit-code')
  t.equal(await inside('docs_web', '/site/p7'), 'one')
  await cluster.run(h1, 'stack', 'rm', 'docs')
})

await t.test('when deploying from a node, relative paths refer to files on that node', async t => {
  h2.disk.write('/srv/blog/app.conf', 'given\n')
  const text =
    service('db', 'echo start >> /data/log; echo written >> /app.conf', [
      './data:/data',
      './app.conf:/app.conf',
    ]) + service('dump', 'true', ['./data:/data:ro'], 'deploy: { replicas: 2 }')
  t.match(
    await deploy(h2, '/srv/blog', text, '--dry-run'),
    /\+ path +\.\/data +\/srv\/blog\/data on h2 \(to be created\)/,
  )
  t.same(having('/srv/blog/data'), [])
  await deploy(h2, '/srv/blog', text)
  t.same([await nodesOf('blog_db'), await nodesOf('blog_dump')], [['h2'], ['h2', 'h2']])
  t.equal(h2.disk.read('/srv/blog/app.conf'), 'given\nwritten\n')
  t.same(having('/srv/blog/data'), ['h2'])

  await cluster.run(h1, 'stack', 'rm', 'blog')
  outside.disk.write('/home/ann/blog/app.conf', 'of the laptop\n')
  t.match(
    await deploy(outside, '/home/ann/blog', text),
    /\.\/app\.conf remains in \S+ on its node, where an earlier deploy put it/,
  )
  t.equal(await inside('blog_dump', '/data/log'), 'start\nstart')

  t.match(
    await cluster.run(h1, 'volume', 'move', 'blog_path-data', '--to', 'h3'),
    '/srv/blog/data remains on h2 and is no longer used',
  )
  t.match(await deploy(h2, '/srv/blog', text, '--verbose'), 'volume blog_path-data on h3')
  t.same([await nodesOf('blog_db'), having('/srv/blog/data')], [['h3'], ['h2']])
  t.equal(await inside('blog_dump', '/data/log'), 'start\nstart\nstart')
  t.equal(await inside('blog_db', '/app.conf'), 'given\nwritten\nwritten\nwritten')
  t.equal(h2.disk.read('/srv/blog/data/log'), 'start\nstart\n')
  await cluster.run(h1, 'stack', 'rm', 'blog')
})

await t.test('copies the files when the service is constrained to another node', async t => {
  h1.disk.write('/srv/shop/app.conf', 'one\n')
  h1.disk.write('/srv/shop/data/db/rows', 'rows\n')
  const onH3 = 'deploy: { placement: { constraints: [node.hostname == h3] } }'
  const text =
    service('db', 'echo more >> /db/rows', ['./app.conf:/etc/app.conf', './data/db:/db'], onH3) +
    service('dump', 'true', ['./data:/all:ro'])
  t.match(await deploy(h1, '/srv/shop', text), /\+ path +\.\/data +volume shop_path-data on h3/)
  t.equal(await inside('shop_db', '/etc/app.conf'), 'one')
  t.equal(await inside('shop_dump', '/all/db/rows'), 'rows\nmore')
  await deploy(h1, '/srv/shop', text, '--dry-run', '--exit-code')

  h1.disk.write('/srv/shop/app.conf', 'two\n')
  h1.disk.write('/srv/shop/data/db/rows', 'other rows\n')
  await t.rejects(
    deploy(h1, '/srv/shop', text),
    /exited with 1:.*\.\/data: skipped 1 file \(db\/rows\), because containers have written to this path/s,
  )
  t.equal(await inside('shop_db', '/etc/app.conf'), 'two')
  t.equal(await inside('shop_db', '/db/rows'), 'rows\nmore')
  t.same(having('/srv/shop'), ['h1'])
  await cluster.run(h1, 'stack', 'rm', 'shop')
})

await t.test(
  'a role without host access can deploy relative paths, and their volume can be moved',
  async t => {
    outside.disk.write('/home/ci/wiki/pages/start', 'hello\n')
    const text = service('app', 'echo edit >> /pages/log', ['./pages:/pages', './pages/new:/new'])
    await deploy(outside, '/home/ci/wiki', text)
    const to = (await nodesOf('wiki_app'))[0] === 'h2' ? 'h3' : 'h2'
    await cluster.run(h1, 'volume', 'move', 'wiki_path-pages', '--to', to)
    outside.disk.write('/home/ci/wiki/pages/start', 'again\n')
    t.match(
      await deploy(outside, '/home/ci/wiki', text, '--sync', './pages'),
      `volume wiki_path-pages on ${to}`,
    )
    t.same(
      [await inside('wiki_app', '/pages/start'), await inside('wiki_app', '/pages/log')],
      ['again', 'edit\nedit'],
    )
    await t.rejects(
      deploy(outside, '/home/ci/wiki', service('app', 'true', ['/opt:/o'])),
      /host path \/opt/,
    )
    await cluster.run(h1, 'stack', 'rm', 'wiki')
  },
)

await t.test(
  "containers are placed with the paths on their client's host or used by other containers",
  async t => {
    const write = await docker(
      h3,
      'run',
      '--name',
      'writer',
      '-v',
      '/opt/new:/d',
      IMAGE,
      'sh',
      '-c',
      'echo a > /d/f',
    )
    t.same([write.stderr, having('/opt/new')], ['', ['h3']])
    h1.disk.mkdir('/opt/new')
    const read = await docker(h1, 'run', '--rm', '-v', '/opt/new:/d:ro', IMAGE, 'cat', '/d/f')
    t.equal(read.stdout, 'a\n', read.stderr)
    h2.disk.write('/opt/state.json', '')
    await docker(h2, 'run', '--rm', '-v', '/opt/state.json:/s', IMAGE, 'sh', '-c', 'echo b > /s')
    t.same([h2.disk.read('/opt/state.json'), having('/opt/state.json')], ['b\n', ['h2']])
  },
)

await t.test(
  'a service with an absolute path waits for its host while the host is off',
  async t => {
    for (const host of hosts) host.disk.mkdir('/opt/db')
    h3.disk.write('/opt/db/log', 'before\n')
    const mounts = ['db', 'logs'].flatMap(name => [
      '--mount',
      `type=bind,source=/opt/${name},target=/${name}`,
    ])
    const script = 'echo start >> /db/log; exec sleep 100000'
    await cluster.run(h1, 'service', 'create', '--name', 'db', ...mounts, IMAGE, 'sh', '-c', script)
    t.same([await nodesOf('db'), having('/opt/logs')], [['h3'], ['h3']])
    await h3.kill()
    const why = (): Promise<string> => cluster.skein(h1, 'why', 'db').then(({ stdout }) => stdout)
    await until(
      async () => (await why()).includes('path /opt/db is on node h3, which is down'),
      120_000,
      why,
    )
    await h3.start()
    await cluster.startDaemon(h3)
    await until(async () => h3.disk.read('/opt/db/log') === 'before\nstart\nstart\n', 120_000, why)
    t.same([h1.disk.list('/opt/db'), h2.disk.list('/opt/db')], [[], []])
  },
)
