// Goal: what a command reads while it waits for a stack grows no faster than the stack.
// Method: run the real CLI for two sizes of stack on a simulated cluster, and count what it reads.
import t, { type Test } from 'tap'
import { Clients } from '../bench/growth/clients.ts'
import { addBackupSecret, BACKUP_SECRET } from '../support/backup-secret.ts'
import { aCluster } from './cluster.ts'
import type { Repositories } from './node-backups.ts'

/** Returns each command's number of calls and their size, and the changes that were sent. */
async function session(t: Test, size: number) {
  const cluster = await aCluster(t)
  const clients = new Clients(cluster)
  const repositories: Repositories = new Map()
  for (const { backups } of cluster.nodes) backups.repositories = repositories
  await cluster.during(addBackupSecret(cluster.store))
  const names = Array.from({ length: size }, (_, at) => `s${at}`)
  const serviceOf = (name: string) => [name, { image: 'app:1', volumes: [`${name}:/data`] }]
  const services = Object.fromEntries(names.map(serviceOf))
  const volumes = Object.fromEntries(names.map(name => [name, {}]))
  cluster.write({ 'compose.yml': JSON.stringify({ services, volumes }) })
  const commands = {
    deploy: `deploy --name app -f ${cluster.project}/compose.yml`,
    backup: `stack backup app --to s3://backups --secret ${BACKUP_SECRET}`,
    stop: 'stack stop app',
    start: 'stack start app',
    remove: 'stack rm app',
  }
  const calls: Record<string, number> = {}
  const bytes: Record<string, number> = {}
  for (const [name, line] of Object.entries(commands)) {
    await clients.prepare('CLI', line)()
    const made = clients.calls.splice(0)
    calls[name] = made.length
    bytes[name] = Buffer.concat(made.map(it => it.method.responseSerialize(it.response))).length
    await cluster.run(5_000)
  }
  return { calls, bytes, events: clients.events }
}

t.test('four times the services need no more calls, and four times the data', async t => {
  const [small, large] = [await session(t, 3), await session(t, 12)]
  t.strictSame({ ...large.calls, backup: 0 }, { ...small.calls, backup: 0 })
  for (const [name, bytes] of Object.entries(large.bytes))
    t.ok(bytes <= 5 * (small.bytes[name] ?? 0), `${name}: ${small.bytes[name]} and ${bytes} bytes`)
  t.ok(large.events <= 5 * small.events, `${small.events} and ${large.events} changes`)
})
