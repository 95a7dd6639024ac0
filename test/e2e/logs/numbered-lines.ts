// Checks that every line of a service survives updates, scaling, a killed agent and removal.
import { existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import { type Cluster, until } from '../../support/cluster.ts'

export const IMAGE = 'skein/tools:1'
/** Prints numbered lines, and their count when it is stopped. */
const COUNT = `trap 'stop=1' TERM; i=0
while [ -z "$stop" ]; do i=$((i+1)); echo "line $i"; sleep 0.2; done; echo "count $i"`
/** Enough to interrupt the copy, and few enough for its time limit on a busy machine. */
const BULK_LINES = 50_000

export const archiveOf = (host: Host): string => join(host.dir, 'skein/agent/logs')

export async function untilRemoved(hosts: readonly Host[], service: string): Promise<void> {
  const filter = `label=io.skein.service.name=${service}`
  for (const host of hosts)
    await until(
      async () => (await host.docker('ps', '-aq', '--filter', filter)) === '',
      60_000,
      () => `${host.name} still has containers of ${service}`,
    )
}

export async function keepsEveryLine(
  t: Test,
  cluster: Cluster,
  { replicas, updates }: { readonly replicas: number; readonly updates: number },
): Promise<void> {
  const { hosts } = cluster.lab
  const skein = (...args: string[]): Promise<string> => cluster.run(cluster.firstHost(), ...args)
  await skein('swarm', 'update', '--task-history-limit', '1')
  const flags = `--replicas ${replicas} --update-monitor 200ms --update-parallelism 0`.split(' ')
  await skein('service', 'create', '--name', 'count', ...flags, IMAGE, 'sh', '-c', COUNT)
  for (let n = 1; n <= updates; n++)
    await skein('service', 'update', '--env-add', `N=${n}`, 'count')
  await skein('service', 'scale', 'count=0')
  await until(
    async () => (await Promise.all(hosts.map(host => host.docker('ps', '-q')))).join('') === '',
    30_000,
    () => 'tasks are still running',
  )
  const check = async (when: string): Promise<void> => {
    const lines = (await skein('logs', '-t', '--strict', 'count')).split('\n')
    const times = lines.map(line => line.split(' ')[0] ?? '')
    t.strictSame(times, times.toSorted(), `${when}: in time order`)
    const tasks = Map.groupBy(lines, line => /^\S+ (count\.\d\.\w+@h\d) /.exec(line)?.[1])
    t.equal(tasks.size, replicas * (updates + 1), `${when}: every task`)
    for (const own of tasks.values()) {
      const numbered = own.slice(1).map((_, at) => `line ${at + 1}`)
      const texts = own.map(line => line.split('| ')[1])
      t.strictSame(texts, [...numbered, `count ${numbered.length}`], `${when}: each line once`)
    }
  }
  await check('scaled to 0')
  await skein('service', 'rm', 'count')
  await untilRemoved(hosts, 'count')
  await check('removed')
}

export async function survivesKilledCopy(t: Test, cluster: Cluster, worker: Host): Promise<void> {
  const skein = (...args: string[]): Promise<string> => cluster.run(cluster.firstHost(), ...args)
  const flags = `--stop-signal SIGKILL --constraint node.hostname==${worker.name}`.split(' ')
  const script = `seq ${BULK_LINES}; exec sleep 1000`
  await skein('service', 'create', '--name', 'bulk', ...flags, IMAGE, 'sh', '-c', script)
  await until(
    async () => (await skein('logs', '--raw', '--tail', '1', 'bulk')) === String(BULK_LINES),
    30_000,
    () => 'the task has not printed all lines',
  )
  const directory = archiveOf(worker)
  const isCopying = (): boolean =>
    existsSync(directory) && readdirSync(directory).some(name => name.endsWith('.gz.tmp'))
  const removal = skein('service', 'rm', '--detach', 'bulk')
  for (let waits = 0; !isCopying() && waits < 6_000; waits++) await sleep(10)
  await cluster.stopDaemon(worker, 'SIGKILL')
  t.ok(isCopying(), 'the agent was killed during the copy')
  await removal
  await cluster.startDaemon(worker)
  await untilRemoved([worker], 'bulk')
  const lines = await until(
    async () => (await skein('logs', '--raw', '--strict', 'bulk')).split('\n'),
    30_000,
    () => 'the log of the removed service is unavailable',
  )
  t.equal(lines.length, BULK_LINES)
  t.ok(lines.every((line, at) => line === String(at + 1)))
  t.notOk(isCopying())
  for (const name of ['', ...readdirSync(directory)])
    t.equal(statSync(join(directory, name)).mode & 0o077, 0, 'private to root')
}
