// Helpers that run redis-cli inside the containers of the Redis Cluster example.
import type { Host } from '../lab/lab.ts'

export const STACK = 'redis-cluster'
export const KEYS = 1_000

/** One running Redis task. */
export interface RedisTask {
  readonly host: Host
  readonly container: string
  /** The service and slot, such as `shard1.2`. */
  readonly name: string
  readonly address: string
}

export interface ClusterNode {
  readonly id: string
  readonly address: string
  readonly flags: readonly string[]
  readonly master: string
  readonly slots: number
}

/** The containers of the stack on the given hosts, by name. */
export async function redisTasks(hosts: readonly Host[]): Promise<RedisTask[]> {
  const found: RedisTask[] = []
  for (const host of hosts) {
    if (!(await host.alive())) continue
    const filter = `name=${STACK}_shard`
    const lines = await host.docker('ps', '--filter', filter, '--format', '{{.ID}} {{.Names}}')
    for (const line of lines.split('\n').filter(Boolean)) {
      const [container = '', name = ''] = line.split(' ')
      const [, shard, slot] = /shard(\d)\.(\d)/.exec(name) ?? []
      found.push({
        host,
        container,
        name: `shard${shard}.${slot}`,
        address: `172.38.0.${shard}${slot}`,
      })
    }
  }
  return found.toSorted((a, b) => a.name.localeCompare(b.name))
}

/**
 * Runs a shell command inside a task's container.
 * @throws an error with the output if the command fails
 */
export function inside(task: RedisTask, script: string): Promise<string> {
  return task.host.docker('exec', task.container, 'sh', '-c', script)
}

/** Whether the task is a master, or a replica that has synced with its master. */
export async function hasData(task: RedisTask): Promise<boolean> {
  const text = await inside(task, 'timeout 5 redis-cli info replication')
  return text.includes('role:master') || text.includes('master_link_status:up')
}

/** Returns the output of Redis's `cluster info` command as a map. */
export async function clusterInfo(task: RedisTask): Promise<ReadonlyMap<string, string>> {
  const text = await inside(task, 'timeout 5 redis-cli cluster info')
  return new Map(text.split(/\r?\n/).map(line => line.split(':') as [string, string]))
}

export async function clusterNodes(task: RedisTask): Promise<ClusterNode[]> {
  const text = await inside(task, 'timeout 5 redis-cli cluster nodes')
  return text
    .split('\n')
    .filter(line => line.trim() !== '')
    .map(line => {
      const [id = '', address = '', flags = '', master = '', , , , , ...ranges] = line
        .trim()
        .split(' ')
      return {
        id,
        address: address.split(':')[0] ?? '',
        flags: flags.split(','),
        master,
        slots: ranges.reduce((sum, range) => sum + rangeSize(range), 0),
      }
    })
}

/** Whether there are three replicas, each on another host than its master. */
export async function areReplicasApart(tasks: readonly RedisTask[]): Promise<boolean> {
  const nodes = tasks[0] ? await clusterNodes(tasks[0]) : []
  const hostOf = (id: string): Host | undefined =>
    tasks.find(task => task.address === nodes.find(node => node.id === id)?.address)?.host
  const replicas = nodes.filter(node => hostOf(node.id) && hostOf(node.master))
  return replicas.length === 3 && replicas.every(node => hostOf(node.id) !== hostOf(node.master))
}

/** Whether every node is up and redirects to live masters. Gossip reaches the nodes one by one. */
export async function isSettled(tasks: readonly RedisTask[]): Promise<boolean> {
  for (const task of tasks) {
    if ((await clusterInfo(task)).get('cluster_state') !== 'ok') return false
    const owners = (await clusterNodes(task)).filter(node => node.slots > 0)
    if (owners.some(node => node.flags.some(flag => /fail|noaddr/.test(flag)))) return false
  }
  return true
}

/** Returns the number of keys on all tasks together. */
export async function storedKeys(tasks: readonly RedisTask[]): Promise<number> {
  const sizes = await Promise.all(tasks.map(task => inside(task, 'redis-cli dbsize')))
  return sizes.reduce((sum, size) => sum + Number(size), 0)
}

/** Returns each task's host, role and number of keys. */
export async function summary(tasks: readonly RedisTask[]): Promise<string> {
  const script = 'echo $(redis-cli role | head -n 1) $(redis-cli dbsize)'
  const describe = async (task: RedisTask): Promise<string> =>
    `${task.name} ${task.host.name} ${await inside(task, script)}`
  return (await Promise.all(tasks.map(describe))).join(', ')
}

function rangeSize(range: string): number {
  const match = /^(\d+)(?:-(\d+))?$/.exec(range)
  return match ? Number(match[2] ?? match[1]) - Number(match[1]) + 1 : 0
}

/** Writes KEYS keys to Redis. @returns the number of writes that the cluster acknowledged */
export async function writeKeys(task: RedisTask): Promise<number> {
  const lines = `i=1; while [ $i -le ${KEYS} ]; do echo "set key:$i value:$i"; i=$((i+1)); done`
  return Number(await inside(task, `(${lines}) | redis-cli -c | grep -c '^OK'`))
}

/** Reads the keys back. @returns how many have the value that was written */
export async function readKeys(task: RedisTask): Promise<number> {
  const lines = `i=1; while [ $i -le ${KEYS} ]; do echo "get key:$i"; i=$((i+1)); done`
  const got = await inside(task, `(${lines}) | timeout 60 redis-cli -c`)
  const values = new Set(got.split('\n').map(line => line.replaceAll('"', '').trim()))
  return Array.from({ length: KEYS }, (_, i) => `value:${i + 1}`).filter(v => values.has(v)).length
}
