// Goal: a node can initialize a cluster, become leader, restart and leave. Corrupt files are
// reported and are not fatal.
// Method: run SkeinNode on real files and a free port of 127.0.0.1, with no engine and no network
// tools.
import t from 'tap'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { credentials } from '@grpc/grpc-js'
import { serveControlSocket, socketPath } from '../../daemon/api/local/control-socket.ts'
import { controlOf } from '../../daemon/api/local/local.ts'
import { unary } from '../../proto/call.ts'
import { make } from '../../proto/codec.ts'
import { clientFor } from '../../proto/grpc.ts'
import { NodeRole, NodeState, v1 } from '../../proto/index.ts'
import { formatToken } from '../../proto/join-token.ts'
import type { Caller } from '../../proto/service.ts'
import {
  aConfig,
  aDaemon,
  clock,
  filesOf,
  startFirstManager,
  freePort,
  init,
  leads,
  noAudit,
  until,
} from './node-fixture.ts'

const LOCAL: Caller = { nodeId: '', role: 'local', address: 'local' }

t.test(
  'a node outside a cluster cannot leave, has no cluster state, and reports no error',
  async t => {
    const { node } = aDaemon(t, await aConfig(t))
    await node.start()
    t.equal(node.membership, undefined)
    t.equal(node.error, undefined)
    for (const force of [false, true]) {
      await t.rejects(node.leave(force), {
        code: 'FailedPrecondition',
        message: /not part of a cluster; create one with: skein swarm init/,
      })
    }
  },
)

t.test(
  'a manager that is starting or stopping reports Unavailable, not that it has no cluster',
  async t => {
    const { manager: first, config } = await startFirstManager(t)
    const codes = new Set<string>()
    async function watch(node: typeof first, change: Promise<void>): Promise<void> {
      let isDone = false
      const done = change.finally(() => (isDone = true))
      for (; !isDone; await new Promise(setImmediate))
        try {
          controlOf(node)
        } catch (error) {
          codes.add((error as { code: string }).code)
        }
      await done
    }
    await watch(first, first.stop())
    const { node } = aDaemon(t, config)
    await watch(node, node.start())
    t.same([...codes], ['Unavailable'])
  },
)

t.test(
  'a node initializes a cluster, becomes leader, restarts as the same node, and leaves',
  async t => {
    const config = await aConfig(t)
    const first = aDaemon(t, config)
    await first.node.start()
    const founded = await first.node.init(init({ clusterName: 'prod' }))
    t.equal(founded.address, config.listen)
    t.match(founded.workerToken, /^SKNTKN-1-/)

    await t.test(
      'the node becomes leader of its single-node cluster, even without an engine',
      async t => {
        await until(leads(first.node), 'leadership')
        const { membership } = first.node
        t.match(membership?.identity, {
          nodeId: founded.nodeId,
          role: 'manager',
        })
        membership?.managing?.manager.store.view(tx => {
          t.same(
            tx.list('cluster').map(cluster => [cluster.id, cluster.spec?.annotations?.name]),
            [[founded.clusterId, 'prod']],
          )
          t.same(
            tx.list('node').map(node => [node.id, node.role]),
            [[founded.nodeId, NodeRole.MANAGER]],
          )
        })
        await until(() => membership?.working?.agent.status().connected === true, 'the session')
      },
    )

    await t.test('a second init or join is rejected and changes nothing', async t => {
      const refusal = { code: 'FailedPrecondition', message: /already part of a cluster; leave it/ }
      await t.rejects(first.node.init(init()), refusal)
      await t.rejects(first.node.join(make(v1.JoinRequest, {})), refusal)
      await t.rejects(first.node.join(make(v1.JoinRequest, {})), /or add --rejoin/)
      t.equal(first.node.membership?.identity.nodeId, founded.nodeId)
    })

    await t.test(
      'every metric appears once, with the local socket and the TCP port combined',
      async t => {
        const { node, processRegistry: registry, log } = first
        const server = await serveControlSocket(node, {
          config,
          clock,
          log,
          registry,
          audit: noAudit,
        })
        t.teardown(() => server.forceShutdown())
        const target = `unix:${socketPath(config.runDir)}`
        const client = clientFor(v1.Local, v1, target, credentials.createInsecure())
        t.teardown(() => client.close())
        t.match(await unary(client, client.info, {}, { timeoutMs: 5_000 }), {
          state: 'active',
          nodeId: founded.nodeId,
          role: NodeRole.MANAGER,
          address: '127.0.0.1',
          connected: true,
        })
        const page = await node.registry.metrics()
        for (const part of [
          'skein_raft_is_leader 1\n',
          'skein_agent_connected 1\n',
          'skein_agent_engine_up 0\n',
          'grpc_server_handled_total{grpc_type="unary",grpc_service="skein.v1.Local",grpc_method="Info",grpc_code="OK"} 1\n',
          'grpc_server_started_total{grpc_type="bidi_stream",grpc_service="skein.v1.Dispatcher",grpc_method="Session"}',
        ])
          t.ok(page.includes(part), part)
        await t.rejects(
          serveControlSocket(node, { config, clock, log, registry, audit: noAudit }),
          {
            code: 'FailedPrecondition',
            message: /another skein daemon is already listening on .*--run-dir/,
          },
        )
      },
    )

    await t.test('rejects a socket path that the kernel would truncate', async t => {
      const { node, processRegistry: registry, log } = first
      const long = { ...config, runDir: `${config.runDir}/${'r'.repeat(100)}` }
      await t.rejects(
        serveControlSocket(node, { config: long, clock, log, registry, audit: noAudit }),
        {
          code: 'InvalidArgument',
          message: /is too long \(limit 107 bytes\); choose a shorter --run-dir/,
        },
      )
    })

    await first.node.stop()
    t.equal(first.node.membership, undefined)
    const second = aDaemon(t, config)
    await second.node.start()

    await t.test(
      'after a restart, the node keeps its identity and becomes leader again',
      async t => {
        t.equal(second.node.error, undefined)
        t.match(second.node.membership?.identity, {
          nodeId: founded.nodeId,
          clusterId: founded.clusterId,
          role: 'manager',
        })
        await until(leads(second.node), 'leadership after the restart')
        const store = second.node.membership?.managing?.manager.store
        t.equal(
          store?.view(tx => tx.get('cluster', founded.clusterId)?.spec?.annotations?.name),
          'prod',
        )
      },
    )

    await t.test('a manager leaves only with --force, and is then in no cluster', async t => {
      await t.rejects(second.node.leave(false), {
        code: 'FailedPrecondition',
        message: /Removing the last manager erases all current state of the swarm/,
      })
      t.ok(second.node.membership)
      await second.node.leave(true)
      t.equal(second.node.membership, undefined)
      t.equal(second.node.error, undefined)
      t.same(filesOf(config.dataDir), ['former-node.json'])
    })

    await t.test('the node can then initialize another cluster with a new node ID', async t => {
      const other = await second.node.init(init())
      t.not(other.nodeId, founded.nodeId)
      t.not(other.clusterId, founded.clusterId)
      await second.node.leave(true)
    })
  },
)

t.test('a failed init reports the reason and leaves no state behind', async t => {
  const config = await aConfig(t)
  const { node } = aDaemon(t, config)
  await t.rejects(node.init(init({ advertiseAddress: 'nowhere0' })), {
    code: 'InvalidArgument',
    message: /--advertise-addr nowhere0 is neither/,
  })
  await t.rejects(node.init(init({ forceNewCluster: true })), {
    code: 'FailedPrecondition',
    message: /skein cluster recover; to restore from a backup, run: skein cluster restore FILE/,
  })
  const other = createServer()
  const { host, port } = { host: '127.0.0.1', port: Number(config.listen.split(':')[1]) }
  await new Promise<void>(resolve => other.listen(port, host, resolve))
  await t.rejects(node.init(init()), {
    code: 'Unavailable',
    message:
      /cannot listen on 127\.0\.0\.1:\d+: .*; if another process such as Docker Swarm is using the port, set a different one with listen in/,
  })
  await new Promise(resolve => other.close(resolve))
  t.equal(node.membership, undefined)
  t.same(filesOf(config.dataDir), [])
  await node.init(init())
  t.ok(node.membership, 'init succeeds once the obstacle is removed')
  await node.leave(true)
})

t.test(
  'the daemon keeps running with corrupt files and reports them, and --force removes them',
  async t => {
    const config = await aConfig(t)
    const founder = aDaemon(t, config)
    await founder.node.init(init())
    await founder.node.stop()

    const identity = join(config.dataDir, 'identity', 'node.pem')
    const place = join(config.dataDir, 'place.json')
    const member = join(config.dataDir, 'manager', 'member.json')
    for (const [path, said] of [
      [identity, /identity is corrupt: .*skein swarm leave --force/],
      [
        place,
        /place\.json, which stores this node's address, is missing or corrupt; .*skein swarm leave --force/,
      ],
      [member, /member\.json is corrupt, .*skein swarm leave --force/],
    ] as const) {
      const whole = readFileSync(path)
      writeFileSync(path, whole.subarray(0, whole.length / 2))
      const { node, log } = aDaemon(t, config)
      await node.start()
      t.equal(node.membership, undefined, path)
      t.match(node.error, said)
      t.ok(log.lines.some(line => line.level === 'error'))
      await t.rejects(node.init(init()), { code: 'FailedPrecondition', message: said })
      await t.rejects(node.leave(false), {
        code: 'FailedPrecondition',
        message: /; use --force to leave anyway$/,
      })
      writeFileSync(path, whole)
    }

    writeFileSync(identity, 'not a key')
    const { node } = aDaemon(t, config)
    await node.start()
    await node.leave(true)
    t.equal(node.error, undefined)
    t.same(filesOf(config.dataDir), [])
    await node.init(init())
    t.ok(node.membership, 'a new cluster can be initialized')
    await node.leave(true)
  },
)

t.test('a failed join is not resumed', async t => {
  const config = await aConfig(t)
  const first = aDaemon(t, config)
  await first.node.start()
  const nobody = `127.0.0.1:${await freePort()}`
  const token = formatToken({ digest: 'a'.repeat(50), secret: 'b'.repeat(25) })
  const request = { addresses: [nobody], token, advertiseAddress: '127.0.0.1' }
  await t.rejects(first.node.join(make(v1.JoinRequest, request)), {
    code: 'Unavailable',
    message: /cannot reach a manager/,
  })
  await first.node.stop()
  const second = aDaemon(t, config)
  await second.node.start()
  t.equal(second.node.membership, undefined)
  t.equal(second.node.error, undefined)
})

t.test(
  'a worker joins and leaves ten times, as a new node each time if it has no return key',
  async t => {
    const { manager, address } = await startFirstManager(t)
    const { worker: token = '' } = await controlOf(manager).getJoinTokens({}, LOCAL)
    const config = await aConfig(t)
    const { node } = aDaemon(t, config)
    await node.start()
    const request = make(v1.JoinRequest, {
      addresses: [address],
      token,
      advertiseAddress: '127.0.0.1',
    })
    const ids = new Set<string>()
    for (let time = 1; time <= 10; time++) {
      await node.join(request)
      const isIn = (): boolean => node.membership?.working?.agent.status().connected === true
      await until(isIn, `session ${time}`)
      ids.add(node.membership?.identity.nodeId ?? '')
      await node.leave(false)
      t.same(
        [node.membership, node.error, filesOf(config.dataDir)],
        [undefined, undefined, ['former-node.json']],
      )
      rmSync(join(config.dataDir, 'former-node.json'))
    }
    t.equal(ids.size, 10)
    const known = () =>
      manager.membership?.managing?.manager.store.view(tx => tx.list('node')) ?? []
    const gone = () =>
      known().filter(({ id, status }) => ids.has(id) && status?.state === NodeState.DOWN)
    await until(() => gone().length === 10, 'the manager to see that all have left')
    t.ok(leads(manager)())
  },
)
