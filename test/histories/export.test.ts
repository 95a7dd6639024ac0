// Goal: an exported project gives no data a second writer or an empty stand-in, and stays inside
// its directory.
// Method: deploy and export with the real CLI on simulated nodes.
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { parse } from 'yaml'
import { ProjectDirectory } from '../../cli/stack/export/directory.ts'
import { aCluster, type SimulatedCluster } from './cluster.ts'

async function exported(cluster: SimulatedCluster, ...flags: readonly string[]) {
  const dir = join(cluster.root, 'out')
  const { exit, output } = await cluster.skein('stack', 'export', ...flags, 'app', dir)
  if (exit !== 0) throw new Error(output)
  const read = (path: string): string => readFileSync(join(dir, path), 'utf8')
  return { output, read, file: parse(read('compose.yaml')) }
}

t.test('replicas keep their own data, and never share a copy that they did not share', async t => {
  const cluster = await aCluster(t)
  const deployed = await cluster.deploy({
    'compose.yml': `services:
  slots:
    image: "slots:1"
    volumes: ["own:/data"]
    environment: { ID: "{{.Task.Slot}}" }
    deploy: { replicas: 2, placement: { constraints: [node.hostname == n2] } }
    x-skein: { volumes: { own: { per_slot: true } } }
  copies:
    image: "copies:1"
    volumes: ["copy:/data"]
    deploy: { replicas: 3 }
    x-skein: { volumes: { copy: { shared: false } } }
  plain: { image: "plain:1", deploy: { replicas: 3 }, depends_on: [slots] }
  agent: { image: "agent:1", deploy: { mode: global }, volumes: ["state:/state"] }
volumes: { own: {}, copy: {}, state: {} }`,
  })
  t.equal(deployed.exit, 0, deployed.output)
  await cluster.skein('stack', 'stop', 'app')
  const { file, output } = await exported(cluster, '--node', 'n3')
  t.hasStrict(file.services, {
    slots: { environment: ['ID=1'], volumes: [{ source: 'own-1' }] },
    'slots-2': { environment: ['ID=2'], volumes: [{ source: 'own-2' }] },
    plain: { deploy: { replicas: 3 } },
  })
  t.strictSame(Object.keys(file.services.plain.depends_on), ['slots', 'slots-2'])
  t.ok(file.services['slots-2'].networks.default.aliases.includes('slots'))
  t.strictSame([file.services.copies.deploy, file.services.agent.deploy], [undefined, undefined])
  for (const key of ['own-1', 'own-2', 'copy', 'state'])
    t.strictSame(file.volumes[key], { external: true, name: `app_${key}` })
  t.strictSame(output.match(/skein volume move.*/g), [
    'skein volume move app_own-1 --to n3',
    'skein volume move app_own-2 --to n3',
  ])
  t.match(output, /copies: one replica runs instead of 3, because each has its own copy/)
})

t.test('files are written, and secrets and lost features are listed', async t => {
  const cluster = await aCluster(t, { isRemote: true })
  const deployed = await cluster.deploy({
    'conf/a.ini': 'price=$5',
    'conf/empty': '',
    password: 'never-exported',
    'compose.yml': `services:
  web:
    image: "web:1"
    volumes: ["./conf:/conf:ro", "./data:/conf/data"]
    secrets: [password]
    x-skein: { before: "migrate --all", priority: 0, drain_wait: 1s }
secrets: { password: { file: ./password } }`,
  })
  t.equal(deployed.exit, 0, deployed.output)
  const { file, output, read } = await exported(cluster)
  t.strictSame([read('files/web/conf/a.ini'), read('files/web/conf/empty')], ['price=$5', ''])
  t.strictSame(readdirSync(join(cluster.root, 'out/files/web/conf/data')), [], 'a mount point')
  t.strictSame(readdirSync(join(cluster.root, 'out/secrets')), [])
  t.strictSame(file.secrets, { password: { file: './secrets/app_password' } })
  t.strictSame(file.volumes, { 'path-data': { external: true, name: 'app_path-data' } })
  t.match(output, /"before" hook does not run. Use: docker compose run --rm web migrate --all/)
  t.match(output, /Compose ignores x-skein.drain_wait/)

  const before = read('compose.yaml')
  await cluster.skein('service', 'update', '--env-add', 'A=1', 'app_web')
  await t.rejects(exported(cluster), /is not empty/)
  t.equal(read('compose.yaml'), before)
  t.match(await cluster.skein('stack', 'export', 'nope'), { exit: 1, output: /has no services/ })
})

t.test('no path leaves the directory or overwrites a file', async t => {
  const root = t.testdir({ outside: { kept: 'kept' } })
  const [outside, project] = [join(root, 'outside'), join(root, 'project')]
  const directory = await ProjectDirectory.create(project)
  await directory.addLink('files/dir', outside)
  await directory.addLink('files/file', join(outside, 'kept'))
  // On a file system that ignores case, another name can refer to a link.
  mkdirSync(join(project, 'other'))
  symlinkSync(outside, join(project, 'files/DIR'))
  const escapes = ['../outside/x', 'files/../../outside/x', join(outside, 'x'), 'files/file']
  for (const path of [...escapes, 'files/dir/x', 'files/dir/a/x', 'files/DIR/x'])
    await t.rejects(directory.addFile(path, ['changed']), path)
  await t.rejects(directory.addDirectory('files/dir', { uid: 0, gid: 0, mode: 0 }))
  await directory.addMountPoint('files/dir/a/b', false)
  await directory.discard()
  t.strictSame(readdirSync(outside), ['kept'])
  t.equal(readFileSync(join(outside, 'kept'), 'utf8'), 'kept')
  t.strictSame(
    [existsSync(join(project, 'files')), existsSync(join(project, 'other'))],
    [false, true],
  )
})
