// Goal: a cluster survives the loss of its managers. A surviving manager can continue alone, and a
// backup can be restored on another host.
// Method: uses three managers and one lab host that is not in a cluster. Two managers are lost
// permanently. The backup is then restored on the fourth host, and the original hosts rejoin.
import { rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'
import { runPrinted } from '../support/printed.ts'
import { ensurePackages } from '../lab/install.ts'
import type { Host } from '../lab/lab.ts'

await ensurePackages(['restic'])
const lab = await labFor(t, 'backup', 4)
const [h1, h2, h3, h4] = lab.hosts
if (!h1 || !h2 || !h3 || !h4) throw new Error('the lab has too few hosts')
const cluster = new Cluster(lab)
const managers = [h1, h2, h3]
await Promise.all(lab.hosts.map(host => cluster.startDaemon(host)))
await cluster.run(h1, 'swarm', 'init', '--advertise-addr', h1.address, '--encrypt-networks=false')
for (const host of [h2, h3]) await cluster.join(host, 'manager')
const file = join(h4.dir, 'cluster.bak')

/** Returns the ID and creation time of each of the service's containers on a host. */
const containers = async (host: Host): Promise<string> => {
  const filter = ['--filter', 'label=io.skein.service.name=steady']
  return host.docker('ps', '--no-trunc', ...filter, '--format', '{{.ID}} {{.CreatedAt}}')
}
const isRunning = (via: Host, count: number): Promise<unknown> =>
  until(
    async () => (await cluster.running(via, 'steady')).length === count,
    60_000,
    async () =>
      `expected ${count} running tasks:\n${await cluster.run(via, 'service', 'ps', 'steady')}`,
  )
const nodeIdOf = async (host: Host, via = h1): Promise<string> =>
  cluster.run(via, 'node', 'inspect', '--format', '{{.ID}}', host.name)
/**
 * A container that keeps appending a random ID to a file, so concurrent writers show up as
 * interleaved lines.
 */
const WRITER = [
  'skein/tools:1',
  'sh',
  '-c',
  'read id < /proc/sys/kernel/random/uuid; while :; do echo $id >> /data/log; sleep 0.5; done',
]
const HTTPD = 'mkdir /www; echo newer > /www/index.html; exec httpd -f -p 80 -h /www'
/** Runs a container on a manager through the cluster's Docker API. */
async function standalone(host: Host, name: string, ...options: string[]): Promise<void> {
  const where = ['-e', `constraint:node==${host.name}`]
  const life = ['--restart', 'always', '--stop-signal', 'KILL']
  const run = ['docker', 'run', '-d', '--name', name, ...where, ...life, ...options, ...WRITER]
  const { code, stderr } = await host.exec(run, {
    env: { DOCKER_HOST: 'unix:///run/skein/skein.sock' },
  })
  if (code !== 0) throw new Error(`docker run: ${stderr}`)
}
const namesOn = async (host: Host, ...options: string[]): Promise<string[]> =>
  (await host.docker('ps', ...options, '--format', '{{.Names}}')).split('\n')
const lose = (text: string): number => (JSON.parse(text) as { CanLose: number }).CanLose

t.test('takes an online backup from a manager that is not the leader', async t => {
  await cluster.run(h1, 'network', 'create', 'quay')
  const secret = ['secret', 'create', '--label', 'of=harbour', 'key', '/etc/hostname']
  await cluster.run(h1, ...secret)
  const create = ['service', 'create', '--name', 'steady', '--replicas', '3', '--network', 'quay']
  await cluster.run(h1, ...create, 'skein/tools:1', 'sleep', '100000')
  await cluster.run(h1, 'node', 'update', '--label-add', 'disk=ssd', 'h3')
  for (const host of [h2, h3]) {
    const name = `db-${host.name}`
    const where = ['--constraint', `node.id==${await nodeIdOf(host)}`]
    const data = ['--mount', `type=volume,source=${name},target=/data`, '--stop-signal', 'KILL']
    await cluster.run(h1, 'service', 'create', '--name', name, ...where, ...data, ...WRITER)
  }
  await standalone(h3, 'known', '-v', 'known:/data')
  const leader = await cluster.leader()
  const follower = managers.find(host => host !== leader) ?? h1
  t.match(
    await cluster.run(follower, 'cluster', 'backup', '--with-content', file),
    /Backed up cluster default .* at index \d+[^]*Backed up 1 image/,
  )
  t.equal(statSync(file).mode & 0o777, 0o600)
})

t.test(
  'the managers write encrypted backups to a repository, and the backups can be verified',
  async t => {
    const [place, keys] = ['repository', 'keys.env'].map(name => join(h4.dir, name))
    writeFileSync(keys ?? '', 'RESTIC_PASSWORD=harbour\n')
    await cluster.run(h1, 'secret', 'create', 'keys', keys ?? '')
    const options = ['--to', place ?? '', '--every', '1h', '--keep', '2', '--secret', 'keys']
    t.match(
      await cluster.run(h1, 'cluster', 'backup', ...options),
      /\/skein-cluster: .*; verified$/,
    )
    const source = ['--from', place ?? '', '--secret-file', keys ?? '']
    t.match(
      await cluster.run(h1, 'cluster', 'backup', 'verify', ...source),
      /^Read snapshot .*\nBackup of cluster default .*\nVersion \S+ can read this backup: .*3 nodes, 3 services/,
    )
  },
)

t.test('manager status shows the fault tolerance on every manager', async t => {
  for (const host of managers) {
    t.match(await cluster.run(host, 'manager', 'status'), /tolerates the loss of 1 manager: 3 of 3/)
    t.equal(lose(await cluster.run(host, 'manager', 'status', '--format', 'json')), 1)
  }
})

t.test('rejects recovery while the cluster has quorum', async t => {
  await cluster.stopDaemon(h1, 'SIGKILL')
  await until(
    async () => (await cluster.leader(h2)) !== undefined && (await cluster.leader(h2)) !== h1,
    20_000,
    () => 'no leader was elected after h1 stopped',
  )
  const refused = await cluster.skein(h3, 'cluster', 'recover', '--yes')
  t.equal(refused.code, 1)
  t.match(refused.stderr, /the cluster has a leader/)
})

t.test(
  'after the permanent loss of two of three managers the third continues, and containers keep running',
  async t => {
    await cluster.stopDaemon(h2, 'SIGKILL')
    const before = await containers(h3)
    const stuck = await cluster.run(h3, 'manager', 'status')
    t.match(stuck, /There is no quorum: 1 of 3/)
    t.match(stuck, /skein cluster recover/)
    const unasked = await cluster.skein(h3, 'cluster', 'recover')
    t.equal(unasked.code, 1, '--yes is required without a terminal')
    t.match(unasked.stdout, /ends at entry \d+.*\n.*Any changes .* will be lost/)
    const recovered = await runPrinted(cluster, h3, unasked.stderr, 'skein cluster recover')
    t.match(recovered, /is now the only manager/)
    t.match(
      await cluster.run(h3, 'manager', 'status'),
      /cannot tolerate the loss of a manager: 1 of 1/,
    )
    t.match(await cluster.run(h3, 'secret', 'ls'), /key/)
    t.match(await cluster.run(h3, 'network', 'ls'), /quay/)
    await isRunning(h3, 3)
    t.match(await containers(h3), before, "the manager's containers kept running")
    await cluster.run(h3, 'service', 'scale', '--detach', 'steady=4')
    await isRunning(h3, 4)
  },
)

t.test('a manager that was excluded by a recovery can rejoin', async t => {
  await cluster.startDaemon(h2)
  await until(
    async () => {
      const json = await cluster.run(h3, 'manager', 'status', '--format', 'json')
      return (JSON.parse(json) as { HealthyVoters: number }).HealthyVoters === 2
    },
    40_000,
    async () => `h2 did not join:\n${await cluster.run(h3, 'manager', 'status')}`,
  )
  t.match(await cluster.run(h2, 'service', 'ls'), /steady/)
})

t.test(
  'rejects a restore on a cluster member, and restores the backup on another host',
  async t => {
    const refused = await cluster.skein(h3, 'cluster', 'restore', file)
    t.equal(refused.code, 1)
    t.match(refused.stderr, /already part of a cluster/)
    // These tasks and this container are newer than the backup.
    for (const name of ['db-h2', 'db-h3'])
      await cluster.run(h3, 'service', 'update', '--force', name)
    const web = ['--name', 'newer', '--constraint', 'node.hostname==h3', '--publish', '8080:80']
    const image = ['--stop-signal', 'KILL', 'skein/tools:1']
    await cluster.run(h3, 'service', 'create', ...web, ...image, 'sh', '-c', HTTPD)
    await standalone(h3, 'late', '-v', '/data')
    // The original cluster must not run at the same time as the restored one.
    for (const host of [h2, h3]) await cluster.stopDaemon(host, 'SIGKILL')
    const restored = await cluster.run(
      h4,
      'cluster',
      'restore',
      file,
      '--advertise-addr',
      h4.address,
    )
    t.match(restored, /3 services, .*1 secret/)
    t.match(await cluster.run(h4, 'secret', 'ls'), /key/)
    t.match(await cluster.run(h4, 'network', 'ls'), /quay/)
    const nodes = await cluster.rows(h4, 'node', 'ls')
    t.equal(nodes.filter(row => row['Status'] === 'Down').length, 3)
    t.match(
      nodes.find(row => row['Hostname'] === 'h4'),
      { ManagerStatus: 'Leader' },
    )
    await isRunning(h4, 3)
    const token = await cluster.token('worker', h4)
    t.match(token, /^SKNTKN-1-/)
  },
)

/** The host's service waits, because h1 is down and might have newer data. */
async function confirmCopy(host: Host, via: Host, nodeId: string): Promise<void> {
  const name = `db-${host.name}`
  const why = async (): Promise<string> => (await cluster.skein(via, 'why', name)).stdout
  await until(async () => (await why()).includes(`skein volume settle ${name}`), 60_000, why)
  await cluster.run(via, 'volume', 'settle', name, '--node', nodeId)
}

/**
 * Checks that the service's new task on the host has the old data, and that it never wrote to that
 * data at the same time as another task.
 */
async function checkWriters(t: Test, host: Host, before: readonly string[]): Promise<void> {
  const service = `db-${host.name}`
  const container = await until(
    async () => {
      const [name = '', other] = (await namesOn(host)).filter(each => each.startsWith(service))
      return other === undefined && name !== '' && !before.includes(name) && name
    },
    60_000,
    async () => `${await host.docker('ps', '--all')}`,
  )
  const log = await host.docker('exec', container, 'sh', '-c', 'sleep 1; uniq /data/log')
  const writers = log.split('\n')
  t.ok(writers.length >= 3, 'the volume contains the lines written by earlier tasks')
  t.same(writers, [...new Set(writers)], 'only one task wrote at a time')
}

t.test('a former manager rejoins with its ID, labels, volume and containers', async t => {
  const [id, before] = [await nodeIdOf(h3, h4), await namesOn(h3)]
  const startedAt = () => h3.docker('inspect', '--format', '{{.State.StartedAt}}', 'known')
  const started = await startedAt()
  await cluster.startDaemon(h3)
  const token = await cluster.token('worker', h4)
  const rejoin = () => cluster.skein(h3, 'swarm', 'join', '--rejoin', '--token', token, h4.address)
  t.match(await rejoin(), { code: 1, stderr: 'skein.restore-hold' })
  t.same((await namesOn(h3)).toSorted(), before.toSorted(), 'a held node keeps its containers')
  const response = await h4.exec(['curl', '-sSm', '5', `${h3.address}:8080`])
  t.match(response, { code: 0, stdout: 'newer' }, 'a held node serves with its newer container')
  t.equal((await cluster.skein(h4, 'status')).stdout.match(/is\s+held\s+because/g)?.length, 1)
  await cluster.run(h4, 'node', 'update', '--label-rm', 'skein.restore-hold', id)
  const joined = await rejoin()
  t.match(joined, { code: 0, stdout: /^This node joined a swarm as a worker.\s*$/, stderr: id })
  t.match(joined.stderr, /is waiting for .*h2/, 'h2 still serves without its daemon')
  for (const lost of ['h1', 'h2']) await lab.partition('h3', lost)
  const state = () => cluster.run(h4, 'node', 'inspect', '--format', '{{.Status.State}}', id)
  await until(async () => /ready/i.test(await state()), 60_000, state)
  await lab.heal()
  await confirmCopy(h3, h4, id)
  await checkWriters(t, h3, before)
  const newer = before.find(name => name.startsWith('db-h3')) ?? ''
  t.equal(await h3.docker('inspect', '--format', '{{.State.Status}}', newer), 'exited')
  t.match((await cluster.skein(h4, 'status')).stdout, /newer\s+than\s+the\s+restored\s+backup/)
  t.match(await cluster.run(h4, 'node', 'inspect', 'h3'), /"disk": ?"ssd"/)
  t.equal(await startedAt(), started, 'a standalone container that is in the backup keeps running')
  const late = await until(
    async () => (await namesOn(h3, '--all')).find(name => name.startsWith('late.set-aside-')),
    30_000,
    () => 'the container that is newer than the backup was not set aside',
  )
  const facts = '{{.State.Status}} {{.HostConfig.RestartPolicy.Name}}'
  t.equal(await h3.docker('inspect', '--format', facts, late), 'exited no')
  await h3.docker('cp', `${late}:/data/log`, join(h3.dir, 'rescued'))
  t.ok(statSync(join(h3.dir, 'rescued')).size > 0, "the container's anonymous volume is preserved")
})

t.test(
  'a host that lost its data directory joins as a new node unless it uses a node-specific token',
  async t => {
    const [id, before] = [await nodeIdOf(h2, h4), await namesOn(h2)]
    rmSync(join(h2.dir, 'skein'), { recursive: true })
    await cluster.startDaemon(h2)
    const token = await cluster.token('worker', h4)
    const joined = await cluster.skein(h2, 'swarm', 'join', '--token', token, h4.address)
    const command = `swarm join-token worker --node ${id}`
    t.match(joined, { code: 0, stderr: command })
    await until(
      async () => !(await namesOn(h2)).some(name => before.includes(name)),
      60_000,
      () => 'the containers of the former node are still running',
    )
    t.match(await cluster.run(h4, 'why', 'db-h2'), command)
    await cluster.run(h2, 'swarm', 'leave')
    const printed = await cluster.run(h4, ...command.split(' '))
    await cluster.run(h2, ...(/skein (swarm join .*)/.exec(printed)?.[1] ?? '').split(' '))
    await confirmCopy(h2, h4, id)
    await checkWriters(t, h2, before)
  },
)

t.test('a host that left a lost cluster keeps its node ID when it restores the backup', async t => {
  const [id, before] = [await nodeIdOf(h3, h4), await namesOn(h3)]
  await cluster.stopDaemon(h4, 'SIGKILL')
  await cluster.run(h3, 'swarm', 'leave', '--force')
  t.notOk((await namesOn(h3)).includes('known'))
  const restored = await cluster.skein(
    h3,
    'cluster',
    'restore',
    file,
    '--advertise-addr',
    h3.address,
  )
  t.match(restored, { code: 0, stderr: `This host rejoined as node ${id}` })
  await confirmCopy(h3, h3, id)
  await checkWriters(t, h3, before)
  await until(
    async () => (await namesOn(h3)).includes('known'),
    30_000,
    async () => `the standalone container is not running: ${await h3.docker('ps', '--all')}`,
  )
  t.equal(await h3.docker('inspect', '-f', '{{.HostConfig.RestartPolicy.Name}}', 'known'), 'always')
})
