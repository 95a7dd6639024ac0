// Goal: a plan that the user confirms is carried out only if it still holds.
// Method: change the simulated cluster while the real CLI waits at its prompt.
import t, { type Test } from 'tap'
import { TaskState } from '../../proto/index.ts'
import { isDesired } from '../../services/task/task.ts'
import { aCluster, type SimulatedCluster } from './cluster.ts'

const STALE = {
  exit: 1,
  output: /has changed since it was shown; nothing was done\n +next +run the command again/,
}

const fileOf = (image: string, password = 'first') => ({
  'compose.yml': JSON.stringify({
    services: {
      db: { image, volumes: ['data:/data'], environment: { PASSWORD: password } },
      web: { image: 'web:1' },
    },
    volumes: { data: {} },
  }),
})

/** Runs a command, and agrees to its plan after `meanwhile`. */
function confirmAfter(
  cluster: SimulatedCluster,
  meanwhile: () => Promise<unknown>,
  command: string,
): ReturnType<SimulatedCluster['skein']> {
  cluster.ask = () => meanwhile().then(() => 'yes')
  return cluster.skein(...command.split(' '))
}

/** A task crashes, another stack is deployed, and time passes. */
async function churn(cluster: SimulatedCluster): Promise<void> {
  const tasks = cluster.store.view(tx => tx.list('task')).filter(isDesired)
  for (const task of tasks.filter(({ serviceName }) => serviceName === 'app_web'))
    cluster.nodes.find(({ id }) => id === task.nodeId)?.report(task, TaskState.FAILED)
  cluster.write({ 'other.yml': 'services: { other: { image: "other:1" } }' })
  await cluster.skein('deploy', '--name', 'other', '-f', `${cluster.project}/other.yml`)
  await cluster.run(120_000)
}

async function aStack(t: Test) {
  const cluster = await aCluster(t, { nodes: [{}] })
  const [node] = cluster.nodes
  if (!node) throw new Error('the cluster has no node')
  node.backups.repositories = new Map()
  await cluster.deploy(fileOf('store:1'))
  await cluster.run(70_000)
  node.disk.contents.set('app_data', 'old')
  return { cluster, data: node.disk.contents }
}

for (const [save, restore] of [
  ['stack checkpoint app', 'stack rollback --with-data app'],
  ['stack backup app --to /mnt/nas', 'stack restore app'],
] as const)
  t.test(restore, async t => {
    const { cluster, data } = await aStack(t)
    t.match(await cluster.skein(...save.split(' ')), { exit: 0 })
    await cluster.deploy(fileOf('store:2', 'second'))
    data.set('app_data', 'new')
    const rotate = () => cluster.deploy(fileOf('store:2', 'third'))
    t.match(await confirmAfter(cluster, rotate, restore), STALE)
    await cluster.run(30_000)
    t.equal(data.get('app_data'), 'new')
    const harmless = () => rotate().then(() => churn(cluster))
    t.match(await confirmAfter(cluster, harmless, restore), { exit: 0 })
    t.equal(data.get('app_data'), 'old')
  })

t.test('service replace does not give up data that its plan did not list', async t => {
  const cluster = await aCluster(t, { nodes: [{}, { isWorker: true, labels: { db: 'yes' } }] })
  const deploy = { placement: { constraints: ['node.labels.db==yes'] } }
  const fileWith = (volumes: readonly string[]) => ({
    'compose.yml': JSON.stringify({
      services: { db: { image: 'db:1', volumes, deploy } },
      volumes: { data: {}, log: {} },
    }),
  })
  await cluster.deploy(fileWith(['log:/log']))
  await cluster.deploy(fileWith(['data:/data']), '--force')
  await cluster.skein('node', 'update', '--label-add', 'db=yes', 'n1')
  await cluster.skein('node', 'rm', '--force', 'n2')
  await cluster.run(60_000)
  const mount = async (): Promise<void> => {
    await cluster.deploy(fileWith(['data:/data', 'log:/log']), '--force', '--detach')
    await cluster.run(60_000)
  }
  t.match(await confirmAfter(cluster, mount, 'service replace app_db'), STALE)
  t.match(await confirmAfter(cluster, () => churn(cluster), 'service replace app_db'), {
    exit: 0,
    output: /volume app_log/,
  })
})

t.test('a new ingress subnet is rejected if other services would be restarted', async t => {
  const cluster = await aCluster(t, { nodes: [{}] })
  const web = { image: 'web:1', ports: ['8080:80'] }
  const deploy = (services: object) =>
    cluster.deploy({ 'compose.yml': JSON.stringify({ services }) })
  await deploy({ web })
  await cluster.run(70_000)
  const command = 'network update ingress --subnet 10.60.0.0/16'
  const publish = () => deploy({ web, api: { image: 'api:1', ports: ['8081:80'] } })
  t.match(await confirmAfter(cluster, publish, command), STALE)
  t.notMatch(await cluster.skein('network', 'inspect', 'ingress'), { output: '10.60.0.0' })
  await cluster.run(70_000)
  t.match(await confirmAfter(cluster, () => churn(cluster), command), { exit: 0 })
})
