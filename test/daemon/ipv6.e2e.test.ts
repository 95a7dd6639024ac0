// Goal: a cluster works normally when its managers and workers can reach each other only over IPv6.
// Method: run real nodes without engines. The first listens on all addresses, and the others only
// on [::1], an address that many containers lack.
import t from 'tap'
import { controlOf } from '../../daemon/api/local/local.ts'
import type { SkeinNode } from '../../daemon/node/node.ts'
import { make } from '../../proto/codec.ts'
import { type Node, NodeState, v1 } from '../../proto/index.ts'
import type { Caller } from '../../proto/service.ts'
import { splitAddress } from '../../runtime/address.ts'
import { nodeAddress } from '../../services/node/node.ts'
import { aConfig, aDaemon, init, leads, until } from './node-fixture.ts'

const LOCAL: Caller = { nodeId: '', role: 'local', address: 'local' }
const PLACE = { advertiseAddress: '::1', dataPathAddress: '127.0.0.1' }

async function started(host = '[::1]'): Promise<{ node: SkeinNode; address: string }> {
  const config = await aConfig(t)
  const { port } = splitAddress(config.listen)
  const { node } = aDaemon(t, { ...config, listen: `${host}:${port}` })
  await node.start()
  return { node, address: `[::1]:${port}` }
}

/** These nodes have no engine, so they become not ready as soon as they report that. */
const isUp = (node: Node | undefined): boolean =>
  node?.status?.state === NodeState.NODE_READY || node?.status?.state === NodeState.UNABLE

const idOf = (node: SkeinNode): string => node.membership?.identity.nodeId ?? ''
const connected = (node: SkeinNode) => (): boolean =>
  node.membership?.working?.agent.status().connected === true

const { node: m1, address } = await started('0.0.0.0')
const founded = await m1.init(init({ ...PLACE, advertiseAddress: address }))
await until(leads(m1), 'leadership')
const tokens = await controlOf(m1).getJoinTokens({}, LOCAL)

async function joined(token: string | null | undefined) {
  const { node, address: own } = await started()
  const request = { addresses: [address], token: token ?? '', ...PLACE }
  const answer = await node.join(make(v1.JoinRequest, request))
  return { node, own, answer }
}

const { node: m2, own: own2, answer } = await joined(tokens.manager)
const { node: m3 } = await joined(tokens.manager)
const { node: worker } = await joined(tokens.worker)
const nodes = (of: SkeinNode): readonly Node[] =>
  of.membership?.managing?.manager.store.view(tx => tx.list('node')) ?? []

t.test('every node is listed, with an address that others can use', async t => {
  t.equal(founded.address, address)
  t.equal(answer.manager, address)
  await until(
    () => nodes(m1).filter(({ manager }) => manager?.learner === false).length === 3,
    'three voters',
  )
  await until(() => nodes(m1).filter(isUp).length === 4, 'four nodes to be up')
  for (const node of nodes(m1)) {
    t.equal(nodeAddress(node), '::1')
    t.equal(node.description?.dataPathAddress, '127.0.0.1')
    t.equal(
      node.description?.metricsAddress,
      '127.0.0.1:9477',
      'the metrics address is the listen address',
    )
  }
  const second = nodes(m1).find(({ id }) => id === idOf(m2))
  t.equal(second?.manager?.address, own2)
  t.equal(second?.description?.apiAddress, own2)
})

t.test('a follower forwards writes to the leader', async t => {
  const spec = { annotations: { name: 'motd' }, data: Buffer.from('hello') }
  const { config } = await controlOf(m2).createConfig(make(v1.CreateConfigRequest, { spec }), LOCAL)
  const { store } = m3.membership?.managing?.manager ?? {}
  const seen = () => store?.view(tx => tx.get('config', config?.id ?? ''))
  await until(() => seen() !== undefined, 'the third manager to replicate the config')
  t.equal(seen()?.spec?.annotations?.name, 'motd')
})

t.test('another manager takes over from the leader, and the worker finds it', async t => {
  await m1.stop()
  await until(() => leads(m2)() || leads(m3)(), 'another leader')
  await until(connected(worker), 'the worker’s session')
  const leader = leads(m2)() ? m2 : m3
  const own = () => nodes(leader).find(({ id }) => id === idOf(worker))
  await until(() => isUp(own()), 'the worker to be up')
  t.equal(worker.membership?.working?.agent.status().managers.includes(address), true)
})
