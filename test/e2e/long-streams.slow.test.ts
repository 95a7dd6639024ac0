// Goal: followed logs and events have no gaps or duplicates while the cluster changes. A node
// starts even if its engine is hung. Removing a node releases the names of its containers.
// Method: use three managers in the lab. The commands that follow logs and events run throughout
// the test and write to files. Each task prints consecutive numbers.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const cluster = await clusterFor(t, 'streams', { hosts: 3, members: 2 })
const [h1, h2, h3] = cluster.lab.hosts
if (!h1 || !h2 || !h3) throw new Error('the lab has too few hosts')
const IMAGE = 'skein/tools:1'
const env = { DOCKER_HOST: 'unix:///run/skein/skein.sock' }
const COUNT = 'i=0; while :; do i=$((i+1)); echo "line $i"; sleep 0.5; done'

const tryDocker = (line: string) =>
  h2.exec(['sh', '-c', `docker ${line}`], { env, timeoutMs: 120_000 })
async function docker(line: string): Promise<string> {
  const { code, stdout, stderr } = await tryDocker(line)
  if (code !== 0) throw new Error(`docker ${line} exited with ${code}: ${stderr}`)
  return stdout.trim()
}

/**
 * Starts a command that runs until the lab is removed. Returns a function that reads its output.
 */
async function follow(host: Host, name: string, argv: readonly string[]): Promise<() => string> {
  const logFile = join(host.dir, `${name}.out`)
  await host.spawn(argv, { logFile, env })
  return () => readFileSync(logFile, 'utf8')
}

const EVENTS = ['events', '--filter', 'type=volume', '--filter', 'event=create']
const FORMAT = ['--format', '{{.Actor.ID}}']
const startSeconds = String(Math.floor(Date.now() / 1_000))
const events = await follow(h2, 'events', ['docker', ...EVENTS, ...FORMAT, '--since', startSeconds])
const marks: string[] = []
const marksIn = (text: string): readonly string[] => (text.match(/^mark-.*/gm) ?? []).toSorted()
/** Triggers an event on the host's local engine. */
async function mark(host: Host, name: string): Promise<void> {
  await host.docker('volume', 'create', `mark-${name}`)
  marks.push(`mark-${name}`)
}
async function eventsSoFar(): Promise<readonly string[]> {
  await until(async () => marksIn(events()).length >= marks.length, 15_000, events)
  return marksIn(events())
}

const logs: Record<string, () => string> = {}
const numbersOf = (text: string, host: string): readonly number[] =>
  [...text.matchAll(new RegExp(`@${host} +\\| line (\\d+)\\n`, 'g'))].map(([, n]) => Number(n))
/**
 * Waits for more log lines from every host. Returns the log streams that have a gap or a duplicate
 * line.
 */
async function brokenLogs(): Promise<readonly string[]> {
  const pairs = Object.entries(logs).flatMap(([name, read]) =>
    ['h1', 'h2', 'h3'].map(host => {
      const numbers = (): readonly number[] => numbersOf(read(), host)
      return { name: `${name}, ${host}`, read, numbers, before: numbers().length }
    }),
  )
  for (const { name, read, numbers, before } of pairs)
    await until(
      async () => numbers().length > before + 3,
      20_000,
      () => `${name} has stalled: ${read().slice(-600)}`,
    )
  return pairs
    .filter(({ numbers }) => numbers().some((n, at) => n !== at + 1))
    .map(({ name }) => name)
}

t.test('events and logs include a node that joins later', async t => {
  await mark(h1, 'first')
  await docker('network create -d overlay back')
  const create = ['service', 'create', '--name', 'count', '--mode', 'global', '--network', 'back']
  await cluster.run(h2, ...create, '--reserve-memory', '8M', IMAGE, 'sh', '-c', COUNT)
  logs['skein on h1'] = await follow(h1, 'logs', cluster.command('logs', '-f', 'count'))
  logs['docker on h2'] = await follow(h2, 'logs', ['docker', 'service', 'logs', '-f', 'count'])
  await cluster.startDaemon(h3)
  await cluster.join(h3, 'manager')
  await mark(h3, 'joined')
  t.same(await eventsSoFar(), marks.toSorted())
  t.same(await brokenLogs(), [])
})

t.test('streams continue when the leader is killed and restarts with a hung engine', async t => {
  const tasks = async () => (await cluster.rows(h2, 'service', 'ps', 'count')).map(row => row['ID'])
  const before = await tasks()
  const clusterEvents = await follow(h1, 'cluster', cluster.command('events', '--since', '1h'))
  await until(async () => clusterEvents().includes('count'), 15_000, clusterEvents)
  t.equal((await cluster.leader(h2))?.name, 'h1')
  await cluster.stopDaemon(h1, 'SIGKILL')
  await mark(h1, 'without-daemon')
  await mark(h3, 'without-leader')
  const enginePid = h1.enginePid()
  if (enginePid === undefined) throw new Error('h1 has no engine')
  const log = (): string => readFileSync(cluster.logFile(h1), 'utf8')
  process.kill(enginePid, 'SIGSTOP')
  try {
    await cluster.spawnDaemon(h1)
    await until(
      async () => /failed to read engine information.*session opened/s.test(log()),
      30_000,
      log,
    )
  } finally {
    process.kill(enginePid, 'SIGCONT')
  }
  t.same(await eventsSoFar(), marks.toSorted())
  t.same(await brokenLogs(), [])
  t.same(await tasks(), before, 'no task was evicted')
  await docker(`run -d --name peer --network back -e constraint:node==h2 ${IMAGE} sleep 1000`)
  const ping = `run --rm --network back -e constraint:node==h1 ${IMAGE} ping -c 1 -w 20 peer`
  t.match(await docker(ping), /1 (packets )?received/, 'the overlay works on the restarted node')
  t.notMatch(log(), /Could not parse target name/)
  await until(async () => clusterEvents().includes('peer'), 15_000, clusterEvents)
  const lines = clusterEvents().trim().split('\n')
  t.equal(new Set(lines).size, lines.length, 'skein events resumes without duplicates')
})

t.test("streams continue when a node's address changes", async t => {
  const address = h3.address.replace(/\d+$/, '77')
  const script = `set -- $(ip -o -4 addr show to ${h3.address})
    ip addr del "$4" dev "$2"
    ip addr add "${address}/\${4#*/}" dev "$2"`
  await h3.exec(['sh', '-ec', script])
  await mark(h3, 'new-address')
  t.same(await eventsSoFar(), marks.toSorted())
  t.same(await brokenLogs(), [])
  const range = `--since ${startSeconds} --until ${Math.ceil(Date.now() / 1_000)}`
  t.same(marksIn(await docker([...EVENTS, ...FORMAT, range].join(' '))), marks.toSorted())
})

t.test('removing a node also removes its containers', async t => {
  await docker('network create -d overlay own')
  for (const host of ['h1', 'h2']) await docker(`node update --availability pause ${host}`)
  await docker(`run -d --name plain --network own ${IMAGE} sleep 1000`)
  await docker(`run -d --name db --restart always -v data:/data ${IMAGE} sleep 1000`)
  await docker(`run -d --name bound --restart always -v /run/bound:/data ${IMAGE} sleep 1000`)
  await docker(`run -d --name web --restart always ${IMAGE} sleep 1000`)
  for (const host of ['h1', 'h2']) await docker(`node update --availability active ${host}`)
  await cluster.run(h2, 'node', 'demote', 'h3')
  await until(
    () => cluster.run(h2, 'node', 'rm', '--force', 'h3'),
    15_000,
    () => 'failed to remove h3',
  )
  const where = () => docker(`inspect -f '{{.State.Status}} {{.Node.Name}}' web`)
  await until(async () => /^running h[12]$/.test(await where()), 20_000, where)
  // Without anchors, `db` would also match the random IDs in the names of tasks.
  const names = `--filter 'name=^/?(plain|db|bound)$'`
  const left = () => docker(`ps -a --format '{{.Names}} {{.Status}}' ${names}`)
  await until(async () => (await left()) === '', 20_000, left)
  await docker('network rm own')
  await docker(`create --name plain ${IMAGE} true`)
  const again = await tryDocker(`run -d --name db -v data:/data ${IMAGE} sleep 1000`)
  t.match(
    again.stderr,
    /volume data is on node .*removed/,
    'the container does not start with an empty volume',
  )
  await docker('volume rm -f data')
  await docker(`create --name db -v data:/data ${IMAGE} true`)
  await h3.docker('volume', 'create', 'mark-removed')
  await mark(h1, 'last')
  t.same(await eventsSoFar(), marks.toSorted())
})
