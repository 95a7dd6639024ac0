// Goal: a restarting task keeps its place, and a task of higher priority evicts one of lower
// priority, which comes back when there is room.
// Method: one host with a real engine, whose memory fits only one of three services.
import t from 'tap'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const WAIT_MS = 90_000

const cluster = await clusterFor(t, 'priorities', { hosts: 1 })
const h1 = cluster.firstHost()
const skein = (line: string): Promise<string> => cluster.run(h1, ...line.split(' '))
const [node] = JSON.parse(await skein('node inspect h1'))
const memory = Math.floor(node.Description.Resources.MemoryBytes * 0.6)

const create = (name: string, flags: string): Promise<string> =>
  skein(
    `service create --detach --name ${name} --reserve-memory ${memory} --stop-signal KILL ${flags} skein/tools:1 sleep 1000`,
  )
const isRunning = async (name: string): Promise<boolean> =>
  (await cluster.running(h1, name)).length === 1
const runs = (name: string): Promise<unknown> =>
  until(
    () => isRunning(name),
    WAIT_MS,
    () => `${name} should run`,
  )

t.test('a pending task does not take the place of a task that restarts', async t => {
  await create('db', '--restart-delay 1s')
  await runs('db')
  await create('waiter', '--priority 0')
  await until(
    async () => /capacity on h1 is held by db\.1 \(\d+ MiB\)/.test(await skein('why waiter')),
    WAIT_MS,
    () => 'why should name the task that holds the memory',
  )
  await skein('service update --force --update-monitor 1s db')
  t.same([await isRunning('db'), await isRunning('waiter')], [true, false])
  await skein('service rm waiter')
})

t.test('a task of higher priority evicts another, which comes back afterwards', async t => {
  await create('urgent', '--priority 10')
  await runs('urgent')
  t.notOk(await isRunning('db'))
  t.match(await skein('why urgent'), 'evicted 1 task of lower priority from h1: db.1')
  t.match(await skein('why db'), 'the previous task was evicted from h1 to make room for urgent.1')
  await skein('service rm urgent')
  await runs('db')
})
