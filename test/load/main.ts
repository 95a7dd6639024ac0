// `npm run load` sends requests to a service while its tasks move. No request may fail, and every
// move must be explained.
import { join, resolve } from 'node:path'
import { mixedHaproxies } from '../lab/haproxy.ts'
import { Lab } from '../lab/lab.ts'
import { Cluster } from '../support/cluster.ts'
import { exitWithUsage, readArguments } from '../support/script-arguments.ts'
import { BACK_WITHIN_MS, loadWhileFailing } from './canary.ts'
import { loadOverHttps } from './https.ts'
import { HOSTS, type LoadPlan, loadWhileMoving } from './load.ts'
import type { ShopPlan } from './shop.ts'
import { loadWhileUpgrading } from './upgrade.ts'

const LAB = 'skein-load'
const USAGE = `usage: npm run load -- [options]
  --rate N      requests per second from each of two clients (default: 300). One uses the service
                name from a task, the other the published port of a node without a replica. Half
                of the requests use keep-alive connections.
  --stream N    duration in seconds of an extra streaming response per client (default: 0, none)
  --updates N   number of rolling updates, alternating start-first and stop-first (default: 10)
  --scalings N  number of times to scale from 6 tasks to 2 and back (default: 1)
  --drains N    number of drains, alternating between two nodes; the first is followed by a
                rebalance (default: 3)
  --encrypted   encrypt the network between the tasks
  --https       instead, send HTTPS requests and WebSocket messages to the routes of three managers
                during updates (default: 20), drains (default: 5), route changes, a daemon restart
                and a lost quorum
  --changes N   number of route changes for --https (default: 100)
  --canary      instead of moving tasks, deploy a failing version whose canary must be rolled back
  --upgrade DIR instead of moving tasks, start six hosts on the release built in DIR, upgrade them
                to this build one at a time, and downgrade them again`

const { values } = readArguments(USAGE, {
  options: {
    rate: { type: 'string', default: '300' },
    stream: { type: 'string', default: '0' },
    updates: { type: 'string' },
    scalings: { type: 'string', default: '1' },
    drains: { type: 'string' },
    changes: { type: 'string', default: '100' },
    https: { type: 'boolean', default: false },
    encrypted: { type: 'boolean', default: false },
    canary: { type: 'boolean', default: false },
    upgrade: { type: 'string' },
  },
})
const numbers = [
  values.rate,
  values.stream,
  values.updates ?? (values.https ? '20' : '10'),
  values.scalings,
  values.drains ?? (values.https ? '5' : '3'),
  values.changes,
]
const [perSecond = 0, streamSeconds = 0, updates = 0, scalings = 0, drains = 0, changes = 0] =
  numbers.map(Number)
if (!numbers.every(text => /^\d+$/.test(text)) || perSecond === 0) exitWithUsage(USAGE)
if (values.upgrade !== undefined) process.exit(await upgrade(resolve(values.upgrade)))
if (values.https) process.exit(await https())
await (await Lab.attach(LAB).catch(() => undefined))?.down()
const lab = await Lab.up({ hosts: HOSTS, name: LAB, subnet: '10.81.0' })
try {
  const cluster = await Cluster.up(lab, { managers: 1 })
  const { encrypted } = values
  const log = (line: string): void => console.error(line)
  const requests = { perSecond, streamSeconds, encrypted, log }
  if (values.canary) process.exitCode = await fail(cluster, requests)
  else process.exitCode = await move(cluster, { ...requests, updates, scalings, drains })
} finally {
  await lab.down()
}

/** @returns the exit code */
async function move(cluster: Cluster, plan: LoadPlan): Promise<number> {
  const { sent, failures, unexplained } = await loadWhileMoving(cluster, plan)
  for (const line of [...failures.slice(0, 20), ...unexplained]) console.error(line)
  for (const [kind, count] of kindsOf(failures)) console.error(`${count} × ${kind}`)
  console.log(
    `${sent} requests, ${failures.length} failed; ${unexplained.length} moves unexplained`,
  )
  return failures.length + unexplained.length > 0 ? 1 : 0
}

/** @returns the exit code */
async function fail(cluster: Cluster, plan: ShopPlan): Promise<number> {
  const { sent, answeredBadly, failures, backMs, faults } = await loadWhileFailing(cluster, plan)
  for (const line of [...failures.slice(0, 20), ...faults]) console.error(line)
  for (const [kind, count] of kindsOf(failures)) console.error(`${count} × ${kind}`)
  console.log(
    `${sent} requests, ${answeredBadly} errors from the bad version, ${failures.length} other failures; the old version was restored after ${backMs} ms`,
  )
  return failures.length + faults.length > 0 || backMs > BACK_WITHIN_MS ? 1 : 0
}

/** @returns the exit code */
async function upgrade(directory: string): Promise<number> {
  const launcher = join(directory, 'deploy/skein')
  const today = resolve(import.meta.dirname, '../../deploy/skein')
  const log = (line: string): void => console.error(line)
  await (await Lab.attach(LAB).catch(() => undefined))?.down()
  const lab = await Lab.up({ hosts: 6, name: LAB, subnet: '10.81.0' })
  try {
    const cluster = await Cluster.up(lab, { managers: 3, launcher })
    const plan = { perSecond, streamSeconds, encrypted: values.encrypted, log }
    const result = await loadWhileUpgrading(cluster, [today, launcher], plan)
    const { sent, failures, replaced, writes } = result
    for (const line of [...failures.slice(0, 20), ...replaced, ...writes.lost]) log(line)
    console.log(
      `${sent} requests, ${failures.length} failed; ${replaced.length} containers replaced; ${writes.acknowledged} writes, ${writes.lost.length} lost, the longest took ${writes.longestMs} ms`,
    )
    return failures.length + replaced.length + writes.lost.length > 0 ? 1 : 0
  } finally {
    await lab.down()
  }
}

/** @returns the exit code */
async function https(): Promise<number> {
  const log = (line: string): void => console.error(line)
  await (await Lab.attach(LAB).catch(() => undefined))?.down()
  const daemonEnv = await mixedHaproxies(log)
  const lab = await Lab.up({ hosts: 3, name: LAB, subnet: '10.81.0' })
  try {
    const cluster = await Cluster.up(lab, { daemonEnv })
    const plan = { perSecond, updates, drains, changes, log }
    const { sent, echoed = 0, failures } = await loadOverHttps(cluster, plan)
    for (const line of failures.slice(0, 20)) log(line)
    for (const [kind, count] of kindsOf(failures)) log(`${count} × ${kind}`)
    console.log(`${sent} requests and ${echoed} WebSocket messages, ${failures.length} failures`)
    return failures.length > 0 ? 1 : 0
  } finally {
    await lab.down()
  }
}

/** Counts failures by message and connection type. */
function kindsOf(failures: readonly string[]): ReadonlyMap<string, number> {
  const kinds = new Map<string, number>()
  for (const line of failures) {
    const kind = line.replace(/^\S+ /, '').replace(/ after \d+ ms/, '')
    kinds.set(kind, (kinds.get(kind) ?? 0) + 1)
  }
  return kinds
}
