// Runs one Raft member in a separate process. It consists of raft-ts with an encrypted or
// unencrypted log, the managers' gRPC transport with mutual TLS, a state machine that only counts
// entries, and a KV.Put method like etcd's.
import * as grpc from '@grpc/grpc-js'
import { type ELDHistogram, monitorEventLoopDelay } from 'node:perf_hooks'
import { Registry } from 'prom-client'
import { type Member, RaftNode } from 'raft-ts'
import { type RaftFs, nodeFs, aesSealer } from 'raft-ts/storage'
import { type Identity, trustOf } from '../../../agent/identity/identity.ts'
import { ReplaceableCredentials } from '../../../proto/grpc-internals/server-credentials.ts'
import { certificateIdentifier } from '../../../daemon/api/rpc/peer.ts'
import { addService, createRpcServer } from '../../../daemon/api/rpc/server.ts'
import { raftDialer } from '../../../manager/state/raft/dial.ts'
import { RaftTransport } from '../../../manager/state/raft/transport.ts'
import type { HandlersOf } from '../../../proto/service.ts'
import { clientCredentials } from '../../../proto/tls.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { silentLog } from '../../../runtime/log.ts'
import { systemRandom } from '../../../runtime/random.ts'
import { serveParent } from '../child.ts'
import { type Driven, drive } from './drive.ts'
import { type PutRequest, type PutResponse, VALUE_BYTES, putMethod } from './kv.ts'

export type Question =
  | { readonly ask: 'listen'; readonly id: number; readonly identity: Identity }
  | {
      readonly ask: 'open'
      readonly dir: string
      readonly members: readonly Member[]
      readonly isSealed: boolean
    }
  | { readonly ask: 'drive'; readonly proposers: number; readonly seconds: number }
  | { readonly ask: 'watch'; readonly sampleMs: number }
  | { readonly ask: 'lead' | 'counts' }

export interface Counts {
  readonly cpuUs: number
  readonly records: number
  readonly syncs: number
  readonly applied: number
  readonly leads: boolean
  /** The longest event loop stall since the measurement began, in milliseconds. */
  readonly longestBlockMs: number
}

/** The result of a run with proposers inside the leader's process. */
export interface DrivenHere extends Driven {
  readonly cpuUsPerEntry: number
  readonly entriesPerSync: number
}

/** Matches the default in etcd 3.4. */
const SNAPSHOT_ENTRIES = 100_000

let delay: ELDHistogram | undefined

const counts = { records: 0, syncs: 0, applied: 0 }
let identity: Identity
let id = 0
let node: RaftNode | undefined
let transport: RaftTransport | undefined
const payload = systemRandom.bytes(VALUE_BYTES)

serveParent<Question>(async question => {
  switch (question.ask) {
    case 'listen':
      identity = question.identity
      id = question.id
      return listen()
    case 'open':
      return open(question.dir, question.members, question.isSealed)
    case 'lead':
      node?.campaign()
      return
    case 'counts':
      return now()
    case 'watch':
      return watch(question.sampleMs)
    case 'drive':
      return driveHere(question.proposers, question.seconds)
  }
})

function now(): Counts {
  const { user, system } = process.cpuUsage()
  const longestBlockMs = (delay?.max ?? 0) / 1e6
  const leads = node?.status().role === 'leader'
  return { ...counts, cpuUs: user + system, leads, longestBlockMs }
}

/**
 * Starts a new measurement of the longest event loop stall.
 * @param sampleMs sampling interval, or 0 to stop measuring. Stalls may be underreported by up to
 * one interval
 */
async function watch(sampleMs: number): Promise<void> {
  delay?.disable()
  delay = sampleMs > 0 ? monitorEventLoopDelay({ resolution: sampleMs }) : undefined
  delay?.enable()
}

/** @returns the listening addresses for peers and for clients */
async function listen(): Promise<{ peers: string; clients: string }> {
  const peers = createRpcServer()
  const refuse = (): Promise<never> => Promise.reject(new StatusError('Unimplemented', 'no'))
  const raft: HandlersOf<'Raft'> = {
    messages: (stream, caller) => transport?.handleMessages(caller.nodeId, stream),
    join: refuse,
    leave: refuse,
  }
  addService(peers, 'Raft', raft, {
    identify: certificateIdentifier({
      roots: () => identity.rootPems,
      clusterId: () => identity.clusterId,
      isRevoked: () => false,
      nowMs: () => systemClock.now(),
    }),
    log: silentLog,
    registry: new Registry(),
    clock: systemClock,
  })
  const clients = new grpc.Server({ 'grpc.enable_channelz': 0 })
  clients.addService({ put: putMethod } as unknown as grpc.ServiceDefinition, {
    put: (
      call: grpc.ServerUnaryCall<PutRequest, PutResponse>,
      reply: grpc.sendUnaryData<PutResponse>,
    ) => {
      node?.propose(call.request.value).then(
        ({ index }) => reply(null, { header: { revision: index } }),
        (error: Error) => reply({ code: grpc.status.UNAVAILABLE, details: error.message }),
      )
    },
  })
  return {
    peers: await bind(peers, new ReplaceableCredentials(identity)),
    clients: await bind(clients, grpc.ServerCredentials.createInsecure()),
  }
}

function bind(server: grpc.Server, credentials: grpc.ServerCredentials): Promise<string> {
  return new Promise((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', credentials, (error, port) =>
      error ? reject(error) : resolve(`127.0.0.1:${port}`),
    )
  })
}

async function open(dir: string, members: readonly Member[], isSealed: boolean): Promise<void> {
  const credentials = clientCredentials(() => trustOf(identity))
  transport = new RaftTransport({
    selfId: id,
    clusterId: identity.clusterId,
    clock: systemClock,
    random: systemRandom,
    log: silentLog,
    dial: raftDialer(() => credentials, systemClock),
    onMessage: message => node?.step(message),
    onUnreachable: peer => node?.reportUnreachable(peer),
  })
  node = await RaftNode.open(
    {
      id,
      dir,
      fs: counting(nodeFs),
      clock: systemClock,
      random: () => systemRandom.next(),
      forwardProposals: true,
      ...(isSealed && { encrypt: aesSealer(systemRandom.bytes(32), systemRandom) }),
      snapshotEntries: SNAPSHOT_ENTRIES,
      stateMachine: {
        apply: entries => {
          counts.applied += entries.length
          return entries.map(entry => entry.data.length)
        },
        snapshot: () => new Uint8Array(8),
        restore: () => undefined,
      },
      send: messages => transport?.send(messages),
      onFatal: error => {
        console.error(error)
        process.exit(1)
      },
      metrics: { written: () => counts.records++ },
    },
    { bootstrap: members },
  )
  transport.setMembers(members)
}

/**
 * Counts the syncs that make log records durable. Syncs that only preallocate zeroed space are not
 * counted.
 */
function counting(fs: RaftFs): RaftFs {
  return {
    ...fs,
    async open(path, mode) {
      const file = await fs.open(path, mode)
      if (!path.endsWith('.wal')) return file
      const { writeDurably } = file
      let written = false
      return {
        ...file,
        ...(writeDurably && {
          writeDurably: async (parts, position) => {
            await writeDurably(parts, position)
            counts.syncs++
          },
        }),
        write: (data, position) => {
          written = true
          return file.write(data, position)
        },
        sync: () => {
          if (written) counts.syncs++
          written = false
          return file.sync()
        },
      }
    },
  }
}

async function driveHere(proposers: number, seconds: number): Promise<DrivenHere> {
  const member = node
  if (member === undefined) throw new Error('not open')
  const cpuUs = (): number => {
    const { user, system } = process.cpuUsage()
    return user + system
  }
  let beforeUs = 0
  let syncsBefore = 0
  const driven = await drive(
    proposers,
    seconds,
    () => member.propose(payload),
    () => {
      beforeUs = cpuUs()
      syncsBefore = counts.syncs
    },
  )
  return {
    ...driven,
    cpuUsPerEntry: (cpuUs() - beforeUs) / driven.operations,
    entriesPerSync: driven.operations / (counts.syncs - syncsBefore),
  }
}
