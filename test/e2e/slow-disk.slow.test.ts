// Goal: three managers whose durable writes take 2 s elect a leader, accept a write and keep a task
// with an exclusive volume running, and status names the disk.
// Method: delay the writes of real daemons, suspend the leader until the others have replaced it,
// and wait for longer than a lease lasts.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { FENCE_GRACE_MS, LEASE_MS } from '../../services/data/fencing.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const LIMIT_MS = 400_000
const FLUSH_MS = 2_000

t.setTimeout(LIMIT_MS)

t.test('a cluster works on slow disks', { timeout: LIMIT_MS }, async t => {
  const cluster = await clusterFor(t, 'slow-disk')
  const { hosts } = cluster.lab
  const leader = (await cluster.leader()) ?? cluster.firstHost()
  const host = hosts.find(each => each !== leader) ?? leader
  const skein = (command: string): Promise<string> => cluster.run(host, ...command.split(' '))
  const container = (): Promise<string> => host.docker('ps', '-q', '-f', 'name=ledger')
  await skein(
    `service create --name ledger --init --constraint node.hostname==${host.name} --mount source=ledger,target=/data,volume-exclusive=true skein/tools:1 sleep 100000`,
  )
  const original = await container()
  t.not(original, '')

  await Promise.all(hosts.map(each => each.slowDisk(FLUSH_MS)))
  process.kill(cluster.daemonPid(leader), 'SIGSTOP')
  const leaseEnded = sleep(LEASE_MS + FENCE_GRACE_MS)
  await until(
    async () => ((await cluster.leader(host)) ?? leader) !== leader,
    20_000,
    () => 'no new leader was elected',
  )
  process.kill(cluster.daemonPid(leader), 'SIGCONT')

  const startMs = performance.now()
  await skein('network create --driver overlay late')
  t.ok(performance.now() - startMs >= FLUSH_MS, 'the write waited for a slow disk')
  t.match(await skein('network ls'), 'late')

  await leaseEnded
  const status = async (): Promise<string> => (await cluster.skein(host, 'status')).stdout
  await until(async () => /slow disk|disk is slow/.test(await status()), 15_000, status)
  t.notMatch(await status(), 'cluster recover')
  t.equal(await container(), original)
  const logs = hosts.map(each => readFileSync(cluster.logFile(each), 'utf8')).join('')
  const losses = logs.match(/^.*node state changed.*(heartbeat failure|did not re).*$/gm) ?? []
  t.same(
    losses.filter(line => !new RegExp(`\\b${leader.name}\\b`).test(line)),
    [],
    'no healthy node was declared down',
  )
})
