// npm run demo: starts three hosts as managers, deploys a Redis Cluster, and shows that it survives
// a drain and the loss of the leader's host.
import { resolve } from 'node:path'
import { Lab, type Host } from '../lab/lab.ts'
import { Cluster, until } from '../support/cluster.ts'
import { reportText, startWriter } from '../support/writer/writer.ts'
import { failureText } from './failure.ts'
import { announceChanges } from './notice.ts'
import * as redis from './redis.ts'

const EXAMPLE = resolve(import.meta.dirname, '../../deploy/examples/redis-cluster.yml')
const LAB = process.env['SKEIN_DEMO_LAB'] ?? 'skein-demo'
const keep = process.argv.includes('--keep')
const startedMs = performance.now()
let stepMs = startedMs

function done(what: string): void {
  const nowMs = performance.now()
  console.log(` ✓ ${what.padEnd(76)} ${((nowMs - stepMs) / 1000).toFixed(1).padStart(6)} s`)
  stepMs = nowMs
}

function expect(holds: boolean, otherwise: string): asserts holds {
  if (!holds) throw new Error(otherwise)
}

async function demo(lab: Lab): Promise<void> {
  done('started three hosts, each with its own Docker Engine')
  const cluster = await Cluster.up(lab, { encrypted: true })
  const [h1] = lab.hosts
  expect(h1 !== undefined, 'the lab has no hosts')
  const nodes = await until(
    async () => {
      const rows = await cluster.rows(h1, 'node', 'ls')
      return rows.filter(row => row['Status'] === 'Ready').length === 3 && rows
    },
    20_000,
    () => 'not every node became ready',
  )
  expect(
    nodes.every(row => row['ManagerStatus'] !== ''),
    'not every node is a manager',
  )
  done('skein swarm init on h1, swarm join on h2 and h3: three managers')

  await h1
    .exec(['env', 'REDIS_IMAGE=skein/redis:7', ...cluster.command('deploy', EXAMPLE)], {
      timeoutMs: 120_000,
    })
    .then(result => expect(result.code === 0, `deploy failed:\n${result.stderr}${result.stdout}`))
  const tasks = await redis.redisTasks(lab.hosts)
  expect(tasks.length === 6, `expected 6 Redis containers, found ${tasks.length}`)
  expect(new Set(tasks.map(task => task.host)).size === 3, 'a host has no Redis task')
  done('skein deploy redis-cluster.yml: six Redis nodes on three hosts')

  await untilFormed(tasks)
  done('the Redis Cluster formed: 3 masters, each with a replica on another host')

  const [first, second] = [
    tasks.find(task => task.host === lab.hosts[0]),
    tasks.find(task => task.host === lab.hosts[1]),
  ]
  expect(first !== undefined && second !== undefined, 'a host has no Redis task')
  const written = await redis.writeKeys(first)
  expect(written === redis.KEYS, `only ${written} of ${redis.KEYS} writes were acknowledged`)
  const read = await redis.readKeys(second)
  expect(
    read === redis.KEYS,
    `only ${read} of ${redis.KEYS} keys could be read through ${second.host.name}`,
  )
  await until(
    async () => (await redis.storedKeys(tasks)) === 2 * redis.KEYS,
    30_000,
    async () => `not every key has reached a replica: ${await redis.summary(tasks)}`,
  )
  done(
    `${redis.KEYS} keys written through ${first.host.name}, read back through ${second.host.name}`,
  )

  await drainUnderWrites(cluster, tasks, first, second.host)
  const moved = await redis.redisTasks(lab.hosts)
  await loseTheLeader(lab, cluster, moved)
}

async function drainUnderWrites(
  cluster: Cluster,
  tasks: readonly redis.RedisTask[],
  client: redis.RedisTask,
  host: Host,
): Promise<void> {
  const writer = await startWriter(
    client,
    'redis',
    tasks.map(task => task.address),
  )
  try {
    await cluster.run(client.host, 'node', 'drain', host.name)
    const others = cluster.lab.hosts.filter(other => other !== host)
    await until(
      async () => (await redis.redisTasks(others)).length === 6,
      30_000,
      () => `the tasks of ${host.name} did not move`,
    )
    await untilFormed(await redis.redisTasks(others))
    const report = await writer.report()
    expect(report.lost === 0, `the drain lost acknowledged writes: ${reportText(report)}`)
    await cluster.run(client.host, 'node', 'update', '--availability', 'active', host.name)
    done(`skein node drain ${host.name} under load: ${reportText(report)}`)
  } finally {
    writer.stop()
  }
}

async function untilFormed(tasks: readonly redis.RedisTask[]): Promise<void> {
  const [any] = tasks
  expect(any !== undefined, 'no Redis task is running')
  const info = await until(
    async () => {
      const info = await redis.clusterInfo(any)
      return info.get('cluster_state') === 'ok' && info.get('cluster_known_nodes') === '6' && info
    },
    30_000,
    () => 'the Redis Cluster did not form',
  )
  expect(
    info.get('cluster_slots_assigned') === '16384',
    `expected 16384 assigned slots, found ${info.get('cluster_slots_assigned')}`,
  )
  expect(info.get('cluster_size') === '3', `cluster size is ${info.get('cluster_size')}`)
  await until(
    () => redis.areReplicasApart(tasks),
    30_000,
    () => 'the replicas did not attach to masters on other hosts',
  )
  // A replica cannot be promoted until it has completed its initial sync.
  await until(
    async () => (await Promise.all(tasks.map(redis.hasData))).every(Boolean),
    30_000,
    () => 'the replicas did not sync with their masters',
  )
}

async function loseTheLeader(
  lab: Lab,
  cluster: Cluster,
  tasks: readonly redis.RedisTask[],
): Promise<void> {
  const leader = await cluster.leader()
  expect(leader !== undefined, 'the cluster has no leader')
  const master = await masterOn(leader, tasks)
  const before = await redis.clusterNodes(master)
  const masterNode = before.find(node => node.address === master.address)
  const replica = before.find(node => node.master === masterNode?.id)
  expect(replica !== undefined, `the master ${master.address} has no replica`)
  const lost = tasks.filter(task => task.host === leader)
  const survivors = lab.hosts.filter(host => host !== leader)
  const [via] = survivors
  const [witness] = tasks.filter(task => task.host !== leader)
  expect(via !== undefined && witness !== undefined, 'no surviving host was found')

  const killedMs = performance.now()
  await leader.kill()
  const since = (): string =>
    `${((performance.now() - killedMs) / 1000).toFixed(1)} s after the kill`
  done(`killed ${leader.name}, the Skein leader and host of Redis master ${master.address}`)

  const next = await until(
    async () => {
      const host = await cluster.leader(via)
      return host !== leader && host
    },
    20_000,
    () => 'no new leader was elected',
  )
  done(`${next.name} is the new leader (checked ${since()})`)

  await until(
    async () => {
      const info = await redis.clusterInfo(witness)
      const node = (await redis.clusterNodes(witness)).find(other => other.id === replica.id)
      return info.get('cluster_state') === 'ok' && node?.flags.includes('master') && node.slots > 0
    },
    60_000,
    async () => `no replica took over:\n${await redis.inside(witness, 'redis-cli cluster nodes')}`,
  )
  done(`replica ${replica.address} promoted, cluster_state:ok (${since()})`)

  const moved = await until(
    async () => {
      const now = await redis.redisTasks(survivors)
      return (
        lost.every(task => now.some(other => other.name === task.name)) && now.length === 6 && now
      )
    },
    60_000,
    async () =>
      `the lost tasks were not rescheduled:\n${await cluster.run(via, 'stack', 'ps', redis.STACK)}`,
  )
  for (const task of lost) {
    const place = moved.find(other => other.name === task.name)
    expect(place !== undefined, `${task.name} is not running on any host`)
    const address = await redis.inside(place, 'hostname -i')
    expect(
      address.includes(task.address),
      `${task.name} has address ${address}, expected ${task.address}`,
    )
  }
  done(`${lost.length} tasks rescheduled with the same addresses (${since()})`)

  await until(
    async () => {
      const nodes = await redis.clusterNodes(witness)
      const healthy = nodes.filter(
        node => !node.flags.some(flag => flag.startsWith('fail') || flag === 'noaddr'),
      )
      return lost.every(task =>
        healthy.some(node => node.address === task.address && node.flags.includes('slave')),
      )
    },
    90_000,
    async () =>
      `the moved nodes did not rejoin:\n${await redis.inside(witness, 'redis-cli cluster nodes')}`,
  )
  await until(
    () => redis.isSettled(moved),
    30_000,
    async () => `the nodes do not agree on the new masters: ${await redis.summary(moved)}`,
  )
  const read = await redis.readKeys(witness)
  if (read !== redis.KEYS)
    throw new Error(
      `only ${read} of ${redis.KEYS} keys are readable: ${await redis.summary(moved)}`,
    )
  done(`the tasks rejoined as replicas; all ${redis.KEYS} keys readable, cluster_state:ok`)

  await comeBack(cluster, leader, via)
}

/**
 * Returns a Redis master on the host. If the host runs only replicas, one of them is promoted
 * first.
 */
async function masterOn(host: Host, tasks: readonly redis.RedisTask[]): Promise<redis.RedisTask> {
  const here = tasks.filter(task => task.host === host)
  const find = async (): Promise<redis.RedisTask | undefined> => {
    for (const task of here) {
      const self = (await redis.clusterNodes(task)).find(node => node.flags.includes('myself'))
      if (self?.flags.includes('master')) return task
    }
    return undefined
  }
  const found = await find()
  if (found) return found
  const [replica] = here
  expect(replica !== undefined, `no Redis task on ${host.name}`)
  await redis.inside(replica, 'redis-cli cluster failover')
  return until(find, 15_000, () => `no master on ${host.name}`)
}

async function comeBack(cluster: Cluster, host: Host, via: Host): Promise<void> {
  await host.start()
  await cluster.startDaemon(host)
  await until(
    async () => {
      const rows = await cluster.rows(via, 'node', 'ls')
      const row = rows.find(row => row['Hostname'] === host.name)
      return row?.['Status'] === 'Ready' && row['ManagerStatus'] === 'Reachable'
    },
    60_000,
    async () => `${host.name} did not rejoin:\n${await cluster.run(via, 'node', 'ls')}`,
  )
  await until(
    async () => (await redis.redisTasks([host])).length === 0,
    30_000,
    () => `${host.name} is still running containers that were replaced on other hosts`,
  )
  const tasks = await redis.redisTasks(cluster.lab.hosts)
  expect(
    tasks.length === 6,
    `expected 6 Redis containers after the host rejoined, found ${tasks.length}`,
  )
  done(`powered ${host.name} on: it rejoined as a manager and removed its stale containers`)
}

async function main(): Promise<void> {
  let lab: Lab | undefined
  const left = await Lab.attach(LAB).catch(() => undefined)
  await left?.down()
  try {
    console.log('Skein demo: three hosts as network namespaces, each with a real Docker Engine\n')
    await announceChanges()
    lab = await Lab.up({
      hosts: 3,
      name: LAB,
      subnet: '10.78.0',
      log: line => console.log(`   ${line}`),
    })
    await demo(lab)
    console.log(`\nAll checks passed in ${((performance.now() - startedMs) / 1000).toFixed(0)} s.`)
    if (keep) {
      console.log(`\nThe cluster is still running. To explore it, run:
  npm run lab -- exec --name ${LAB} h1 ${new Cluster(lab).command('node', 'ls').join(' ')}
  npm run lab -- exec --name ${LAB} h1 docker ps
  npm run lab -- status --name ${LAB}
To remove it, run: npm run lab -- down --name ${LAB}`)
    }
  } catch (error) {
    console.error(failureText(error, LAB, lab?.hosts))
    process.exitCode = 1
    return
  }
  if (!keep) await lab.down()
}

await main()
