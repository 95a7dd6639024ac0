// Goal: a container is reported as disconnected from a network only after the disconnect has
// completed, so that DNS and routes are already up to date.
// Method: run Connections against an in-memory engine with two cluster networks and one local
// network.
import t from 'tap'
import {
  ContainerConnections,
  type ContainerConnectionsDeps,
} from '../../../agent/standalone/connections.ts'
import type { ContainerInspectData } from '../../../agent/executor/docker/adapter.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'

const CLUSTERS: Readonly<Record<string, string>> = {
  'engine-blue': 'blue',
  'engine-green': 'green',
}

function aTask(...networks: readonly (readonly [id: string, address: string])[]) {
  return make(v1.Task, {
    id: 't1',
    networks: networks.map(([networkId, address]) => ({ networkId, address })),
  })
}

function rig(addresses: Readonly<Record<string, string>>) {
  const on = new Map(Object.entries(addresses))
  const done: string[] = []
  const inspect = (): ContainerInspectData =>
    ({
      Id: 'c1',
      Mounts: [],
      ResolvConfPath: '/resolv.conf',
      NetworkSettings: {
        Networks: Object.fromEntries(
          [...on].map(([id, address]) => [
            id,
            { NetworkID: id, IPAMConfig: { IPv4Address: address } },
          ]),
        ),
      },
    }) as unknown as ContainerInspectData
  const deps = {
    adapter: {
      clusterNetworkOf: async (id: string) => CLUSTERS[id],
      disconnect: async (id: string) => {
        on.delete(id)
        done.push(`leave ${id}`)
      },
    },
    networks: {
      prepare: async () => ({ attachments: [], dns: [], resolvConf: 'nameserver 10.2.0.1\n' }),
      started: async () => undefined,
    },
    files: { has: () => false },
    hostFiles: { overwrite: async (path: string) => void done.push(`write ${path}`) },
  }
  return {
    connections: new ContainerConnections(deps as unknown as ContainerConnectionsDeps),
    inspect,
    done,
  }
}

t.test('reports a container as connected to a network until the disconnect completes', async t => {
  const addresses = {
    'engine-blue': '10.1.0.2',
    'engine-green': '10.2.0.2',
    'engine-own': '172.18.0.2',
  }
  const { connections, inspect, done } = rig(addresses)
  const task = aTask(['green', '10.2.0.2'])
  const before = await connections.compare(task, inspect())
  t.same([before.networkIds, before.strays], [['green', 'blue'], ['engine-blue']])
  await connections.reconcile(task, inspect())
  t.same(done, ['leave engine-blue', 'write /resolv.conf'])
  t.same((await connections.compare(task, inspect())).networkIds, ['green'])
})

t.test(
  'does not report a container as connected if its address differs from the assigned one',
  async t => {
    const { connections, inspect } = rig({ 'engine-blue': '10.1.0.2' })
    const { networkIds, missing, strays } = await connections.compare(
      aTask(['blue', '10.1.0.3']),
      inspect(),
    )
    t.same([networkIds, missing.length, strays], [[], 1, ['engine-blue']])
  },
)
