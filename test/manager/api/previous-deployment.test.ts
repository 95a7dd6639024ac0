// Goal: a stack does not start on data that its Compose project or Swarm stack is still writing to.
// Method: deploy through the Control handlers, with one node whose engine lists given containers.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { MountType, type StreamFrame, type StreamRequest, v1 } from '../../../proto/index.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { COMPOSE_LABEL, STACK_LABEL } from '../../../services/project/compose-project.ts'
import { aNode } from '../world.ts'
import { aSpec, bench, caller } from './fixture.ts'

const VOLUME = {
  type: MountType.VOLUME,
  source: 'shop_data',
  target: '/data',
  volumeLabels: { [STACK_LABEL]: 'shop' },
}
const aContainer = (more: object = {}) => ({
  Names: ['/shop-db-1'],
  Labels: { [COMPOSE_LABEL]: 'shop' } as Record<string, string>,
  Mounts: [{ Name: 'shop_data', Source: '/var/lib/docker/volumes/shop_data/_data', RW: true }],
  ...more,
})

/** @param running the engine's containers, or undefined if the node is not connected */
async function aCluster(running: ReturnType<typeof aContainer>[] | undefined) {
  const openStream = async (_: string, request: StreamRequest) => {
    if (!running || request.kind !== 'engine') throw new Error('not connected')
    const [manager, node] = duplexPair<StreamFrame, StreamFrame>()
    const filters = decodeURIComponent(request.engine.path)
    const listed = running.filter(({ Labels }) =>
      Object.keys(Labels).some(label => filters.includes(`"${label}"`)),
    )
    const httpStatus = filters.startsWith('/containers/') ? 200 : 404
    const data = Buffer.from(
      JSON.stringify(filters.includes('?all=1') ? listed : (running[0] ?? {})),
    )
    node.send(make(v1.StreamFrame, { streamId: request.id, httpStatus, data, end: true }))
    return manager
  }
  const { control, store } = await bench({ openStream })
  await store.update(tx => {
    tx.create('node', aNode('h1'))
    const spec = { annotations: { name: 'shop_data' } }
    tx.create('volume', make(v1.Volume, { id: 'v', spec, copies: [{ nodeId: 'h1' }] }))
  })
  return (mount: object = VOLUME, dryRun = false, force = false) => {
    const db = aSpec('shop_db', { task: { container: { image: 'redis:7', mounts: [mount] } } })
    const request = make(v1.DeployStackRequest, { name: 'shop', services: [db], dryRun, force })
    return control.deployStack(request, caller)
  }
}

t.test('the first deploy is rejected while the previous deployment can write', async t => {
  const overCompose = await aCluster([aContainer()])
  await t.rejects(overCompose(), {
    code: 'FailedPrecondition',
    message: /shop-db-1 on h1, .* write to shop_data; run docker compose down/,
  })
  await t.resolves(overCompose(VOLUME, true), 'a dry run works before the switch')
  const overSwarm = await aCluster([aContainer({ Labels: { [STACK_LABEL]: 'shop' } })])
  await t.rejects(overSwarm(), { message: /Swarm stack shop, .*run docker stack rm shop/ })
})

t.test('a forced deploy marks the service that gets a second writer', async t => {
  const { steps } = await (await aCluster([aContainer()]))(VOLUME, false, true)
  t.match(steps?.find(({ name }) => name === 'shop_db')?.marks, [
    { kind: v1.StepMark.Kind.SECOND_WRITER, text: /shop-db-1 on h1/ },
  ])
})

t.test('other containers and readers do not prevent a deploy', async t => {
  for (const [what, more] of Object.entries({
    'another project': { Labels: { [COMPOSE_LABEL]: 'backup' } },
    "the cluster's container": { Labels: { [STACK_LABEL]: 'shop', 'io.skein.task.id': 't' } },
    'a reader': { Mounts: [{ Name: 'shop_data', RW: false }] },
    'other data': { Mounts: [{ Name: 'shop_cache', RW: true }] },
    'no mounts': { Mounts: null },
  }))
    await t.resolves((await aCluster([aContainer(more)]))(), what)
  await t.resolves((await aCluster([aContainer()]))({ ...VOLUME, readOnly: true }), 'only reads')
  await t.resolves((await aCluster(undefined))(), 'the node is not connected')
})

t.test('a running stack can always be updated', async t => {
  const running: ReturnType<typeof aContainer>[] = []
  const deploy = await aCluster(running)
  await deploy()
  running.push(aContainer())
  await t.resolves(deploy({ ...VOLUME, volumeNoCopy: true }))
})

t.test('a stopped container counts if its engine would start it again', async t => {
  const stopped = (Name: string) =>
    aCluster([aContainer({ State: 'exited', HostConfig: { RestartPolicy: { Name } } })])
  await t.rejects((await stopped('always'))(), { message: /will start again with Docker Engine/ })
  await t.resolves((await stopped('unless-stopped'))())
})

t.test('the same service counts under another project name', async t => {
  const Labels = { [COMPOSE_LABEL]: 'store', 'com.docker.compose.service': 'db' }
  await t.rejects((await aCluster([aContainer({ Labels, Image: 'redis:6' })]))(), {
    message: /Compose project store/,
  })
  await t.resolves((await aCluster([aContainer({ Labels, Image: 'restic' })]))())
})

t.test('the plan and the rejection report anonymous volumes', async t => {
  const Mounts = [...aContainer().Mounts, { Name: 'a'.repeat(64), Destination: '/files', RW: true }]
  const deploy = await aCluster([aContainer({ Mounts })])
  const message = /stores .files in the anonymous volume a{64}/
  t.match((await deploy(VOLUME, true)).warnings?.join(), message)
  await t.rejects(deploy(), { message })
})
