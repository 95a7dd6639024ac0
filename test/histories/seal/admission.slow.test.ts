// Goal: no request unseals a copy or joins it, a copy raises no alerts, and a downgrade stops it.
// Method: run the real CLI and control API against simulated nodes.
import t, { type Test } from 'tap'
import { AlertLoop } from '../../../manager/alerts/loop.ts'
import { alertProblems } from '../../../manager/api/cluster/problems.ts'
import { loopDeps } from '../../../manager/controller/loop.ts'
import { convertState, needsConversion } from '../../../manager/upgrade/convert.ts'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { readRun } from '../../../services/docker/containers/read-run.ts'
import { isServing } from '../../../services/task/task.ts'
import { addBackupSecret, BACKUP_SECRET } from '../../support/backup-secret.ts'
import { COPY, run } from '../clone-fixture.ts'
import { type ClusterOptions, type SimulatedCluster, STACK } from '../cluster.ts'
import { aSealCluster, deployAndClone, file, serviceOf, specOf, succeeds } from './fixture.ts'
import { sharing } from './sharing.ts'

const IN_COPY = `--label com.docker.stack.namespace=${COPY}`
const FILES = file({ db: { volumes: ['rows:/rows'] }, web: {} }, { volumes: { rows: {} } })

async function aCopy(t: Test, options?: ClusterOptions, files = FILES): Promise<SimulatedCluster> {
  const cluster = await aSealCluster(t, options)
  await deployAndClone(t, cluster, files)
  return cluster
}

function servingNodes({ store }: SimulatedCluster, service: string): readonly string[] {
  const tasks = store.view(tx => tx.list('task')).filter(isServing)
  return tasks.flatMap(({ serviceName, nodeId }) => (serviceName === service ? nodeId : [])).sort()
}

function setVersion(cluster: SimulatedCluster, id: string, skeinVersion: string): Promise<void> {
  return cluster.during(
    cluster.store.update(tx => {
      const node = tx.resolve('node', id)
      const description = make(v1.NodeDescription, { ...node.description, skeinVersion })
      tx.update('node', { ...node, description })
    }),
  )
}

t.test('commands cannot open a copy, or enter it', async t => {
  const cluster = await aCopy(t)
  await cluster.during(addBackupSecret(cluster.store))
  const backup = `--to s3://backups --secret ${BACKUP_SECRET} --every 1h`
  const rejected = {
    'service update trial_web --publish-add 8080:80': 'cannot have ports',
    'service update trial_web --network-add app_default': 'the outside network app_default',
    'service update trial_web --network-rm trial_default': "the engine's default bridge",
    'service update trial_web --mount-add src=app_rows,dst=/r': 'the outside volume app_rows',
    'service update trial_web --mount-add type=bind,src=/srv,dst=/r': 'the host path /srv',
    'service update trial_web --mount-add type=bind,src=/opt,dst=/r,readonly': 'the host path /opt',
    'service update trial_web --label-add skein.route=shop.example.com': 'cannot have labels',
    'service update trial_web --log-driver syslog': 'cannot have log drivers',
    'service update trial_web --cap-add NET_ADMIN': 'capability CAP_NET_ADMIN',
    'service update trial_web --label-rm com.docker.stack.namespace': 'moved out of it',
    'service update trial_web --route-add trial.example.com': 'cannot have routes',
    [`service create --name trial_x ${IN_COPY} x:1`]: "the engine's default bridge",
    'service update app_web --network-add trial_default': 'its network trial_default',
    'service create --name x --mount src=trial_rows,dst=/r,readonly x:1': 'its volume trial_rows',
    [`network create ${IN_COPY} trial_open`]: 'only skein deploy can create',
    [`volume create ${IN_COPY} -o type=nfs -o device=:/x trial_nfs`]: 'no nfs options',
    [`volume backup trial_rows ${backup}`]: 'no backups or failover',
    [`stack backup ${COPY} ${backup}`]: 'no backups',
    'service create --name x --constraint node.labels.skein.sealed-copy-of==app x:1': 'reserved',
  }
  for (const [line, reason] of Object.entries(rejected)) {
    const { exit, output } = await run(cluster, line)
    t.ok(exit === 1 && output.includes(reason), `${line}: ${output}`)
  }
  t.same(sharing(cluster, STACK, COPY), [])

  for (const line of [
    'service scale trial_web=2',
    'volume create trial_new',
    'service update trial_web --env-add VIRTUAL_HOST=shop.example.com --mount-add src=trial_new,dst=/n',
    'service rollback trial_web',
    `service create --name trial_x ${IN_COPY} --network trial_default x:1`,
    'run --detach trial_db true',
    `restart ${COPY}`,
  ])
    await succeeds(t, run(cluster, line))
  t.match(specOf(cluster, 'trial_x'), {
    priority: -1_000_000,
    task: { logDriver: { name: 'local' } },
  })
  t.same(sharing(cluster, STACK, COPY), [])
})

t.test('no standalone container and no Git link belongs to a copy, or enters it', async t => {
  const cluster = await aCopy(t)
  const { control } = cluster.api
  const create = (name: string, HostConfig: object, labels = {}): Promise<unknown> => {
    const { spec, config } = readRun({ Image: 'x:1', Labels: labels, HostConfig })
    const engineConfig = Buffer.from(JSON.stringify(config))
    const annotations = { name, labels }
    return cluster.during(control.createContainer({ spec: { ...spec, annotations, engineConfig } }))
  }
  const [task] = cluster.tasks(serviceOf(cluster, 'trial_db').id)
  const container = `trial_db.1.${task?.id}`
  await t.rejects(create('tool', { NetworkMode: 'trial_default' }), /its network trial_default/)
  await t.rejects(create('tool', { Binds: ['trial_rows:/r'] }), /its volume trial_rows/)
  await t.rejects(create('tool', { VolumesFrom: [container] }), /its service trial_db/)
  await t.rejects(create('tool', { PidMode: `container:${container}` }), /its service trial_db/)
  await t.rejects(create('tool', {}, { 'com.docker.compose.project': COPY }), /no standalone/)
  await create('tool', {})
  const connect = control.connectContainer({ id: 'tool', network: { target: 'trial_default' } })
  await t.rejects(cluster.during(connect), /its network trial_default/)
  const link = await run(cluster, `git link ${COPY} https://git.invalid/shop.git`)
  t.match(link, { exit: 1, output: /sealed copy, so it cannot have a Git link/ })
})

t.test('a copy raises no alerts, even once it has been removed', async t => {
  const cluster = await aSealCluster(t)
  const channel = make(v1.AlertChannel, { id: 'ops', spec: { type: 'webhook', deploys: true } })
  await cluster.during(cluster.store.update(tx => tx.create('channel', channel)))
  const problems = () => alertProblems({ ...cluster.deps, nodeId: () => 'n1' })
  const loop = new AlertLoop(loopDeps(cluster.deps), problems)
  loop.start()
  await deployAndClone(t, cluster, FILES)
  for (const node of cluster.nodes) node.outcome = () => TaskState.FAILED
  for (const stack of [STACK, COPY]) await run(cluster, `service scale --detach ${stack}_web=3`)
  await cluster.run(200_000)
  await succeeds(t, run(cluster, `stack rm ${COPY}`))
  await cluster.run(20_000)
  await cluster.during(loop.stop())
  const { queue } = cluster.store.view(tx => tx.resolve('channel', 'ops'))
  const sent = queue.flatMap(({ items }) => items.map(({ state, name }) => `${state} ${name}`))
  t.ok(sent.includes('changed app') && sent.includes('firing app_web'), sent.join())
  t.notMatch(JSON.stringify(queue), COPY)
})

t.test('a copy avoids an outdated node, and stops when its own node is downgraded', async t => {
  const web = { deploy: { placement: { constraints: ['node.role==worker'] } } }
  const nodes = [{}, { isWorker: true }, { isWorker: true }]
  const cluster = await aCopy(t, { nodes }, file({ web }))
  await succeeds(t, run(cluster, 'service scale trial_web=0'))
  await setVersion(cluster, 'n3', '0.6.0')
  await succeeds(t, run(cluster, 'service scale trial_web=4'))
  t.same(servingNodes(cluster, 'trial_web'), ['n2', 'n2', 'n2', 'n2'])
  await setVersion(cluster, 'n2', '0.6.0')
  await cluster.run(30_000)
  t.same(servingNodes(cluster, 'trial_web'), [])
  t.equal(servingNodes(cluster, 'app_web').length, 1)
  await setVersion(cluster, 'n3', '0.7.0')
  await succeeds(t, run(cluster, `stack start ${COPY}`))
  t.same(servingNodes(cluster, 'trial_web'), ['n3', 'n3', 'n3', 'n3'])
})

t.test('a copy stops when a manager is downgraded, and an upgrade seals it again', async t => {
  const cluster = await aCopy(t)
  await setVersion(cluster, 'n3', '0.6.0')
  await cluster.run(30_000)
  t.same([...servingNodes(cluster, 'trial_web'), ...servingNodes(cluster, 'trial_db')], [])
  t.match(await run(cluster, `stack start ${COPY}`), { exit: 1, output: /earlier release: n3/ })

  const forgetSeal = cluster.store.update(tx => {
    const { clone: _clone, ...stack } = tx.resolve('stack', COPY)
    tx.update('stack', stack)
    const network = tx.resolve('network', 'trial_default')
    const { sealed: _sealed, ...spec } = network.spec ?? make(v1.NetworkSpec, {})
    tx.update('network', { ...network, spec })
  })
  await cluster.during(forgetSeal)
  await setVersion(cluster, 'n3', '0.7.0')
  t.ok(cluster.store.view(needsConversion))
  await cluster.during(convertState(cluster.store, 'n1', cluster.clock.now()))
  const sources = cluster.store.view(tx => tx.list('stack').map(({ clone }) => clone?.source))
  t.same(sources, [undefined, STACK])
  await succeeds(t, run(cluster, `stack start ${COPY}`))
  t.same(sharing(cluster, STACK, COPY), [])
})
