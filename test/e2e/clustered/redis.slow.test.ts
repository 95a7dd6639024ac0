// Goal: the Redis Cluster example loses no acknowledged write during maintenance, pauses writes for
// at most 3 s, keeps masters apart from their replicas, and recovers from a lost host.
// Method: deploy the example with Debian's Redis, and run maintenance.ts.
// Runs alone: it measures the time between writes.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import t from 'tap'
import { areReplicasApart, inside, redisTasks, STACK } from '../../demo/redis.ts'
import { HOSTS, maintain } from './maintenance.ts'
import { LabStack, LIMIT_MS, PROJECT } from './stack.ts'

const EXAMPLE = resolve(import.meta.dirname, '../../../deploy/examples/redis-cluster')

t.setTimeout(LIMIT_MS)

t.test('the Redis Cluster example survives maintenance', { timeout: LIMIT_MS }, async t => {
  const stack = await LabStack.up(t, 'redis', STACK, HOSTS)
  const { disk } = stack.cluster.firstHost()
  disk.write(`${PROJECT}/.env`, 'REDIS_IMAGE=redis:8\n')
  disk.copy(EXAMPLE, `${PROJECT}/redis-cluster`)
  const file = readFileSync(`${EXAMPLE}.yml`, 'utf8')
  await maintain(t, stack, {
    protocol: 'redis',
    network: `${STACK}_redis_net`,
    endpoints: [11, 12, 21, 22, 31, 32].map(last => `172.38.0.${last}`),
    files: [file, file.replace('environment:', 'environment:\n    TZ: UTC')],
    moveFlags: [],
    // Replication is asynchronous, so the last write to each master may not have left the host.
    lostWithHost: 3,
    isSound: async () => areReplicasApart(await redisTasks(stack.cluster.lab.hosts)),
  })
  for (const task of await redisTasks(stack.cluster.lab.hosts))
    t.match(
      await inside(task, 'redis-cli acl dryrun default sync'),
      /no permissions/,
      `no replica of ${task.name} can fall back to SYNC`,
    )
})
