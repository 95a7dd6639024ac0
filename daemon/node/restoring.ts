// Restores a cluster on this host from a backup. The whole backup is read and validated before
// anything is written.
import { nodeFs, RECOVERY_GAP, seedMember, aesSealer } from 'raft-ts/storage'
import { newId, type Random } from '../../runtime/random.ts'
import type { Identity } from '../../agent/identity/identity.ts'
import { authorityOf } from '../../manager/nodes/ca/authority.ts'
import type { EtcdPlacement } from '../../manager/state/etcd/member.ts'
import { KINDS } from '../../services/kinds/descriptors.ts'
import {
  type RestorableState,
  readRestorable,
  restoredState,
} from '../../manager/cluster-backup/restore/state.ts'
import { type BackupHeader, readBackup } from '../../proto/backup-file.ts'
import { NodeAvailability } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { BackupContents, PreviousNodeMatch } from './previous-node.ts'
import { certifyManager, managerNode } from './initial-state.ts'
import { httpsSigners } from '../member/signers.ts'
import { raftDir, type MemberState } from '../member/member-state.ts'
import { drillState } from '../../manager/drill/state.ts'
import { createRootCa } from '../../manager/nodes/ca/root.ts'
import { nodeName } from '../../services/kinds/object-names.ts'

const RESTORE_ID_LENGTH = 10

/** A fully read backup, and this node's new identity in the restored cluster. */
export interface ClusterRestore {
  readonly header: BackupHeader
  readonly identity: Identity
  /** The number of objects of each kind in the backup. */
  readonly objects: Readonly<Record<string, number>>
  readonly state: RestorableState
  /** The node recorded in the backup whose ID this host will reuse, if any. */
  readonly former: PreviousNodeMatch
}

/**
 * Reads a backup and issues this node's certificate using the CA in the backup, or a new CA for a
 * drill. Does not write anything.
 * @param findSelf finds the node that this host used to be; if omitted, the host becomes a new node
 * @throws StatusError in the same cases as readBackup(), readRestorable() and `findSelf`
 */
export async function readRestoration(
  bytes: Uint8Array,
  deps: { readonly clock: Clock; readonly random: Random },
  findSelf?: (backup: BackupContents) => Promise<PreviousNodeMatch>,
  { drill = false } = {},
): Promise<ClusterRestore> {
  const { header, body } = readBackup(bytes)
  const saved = readRestorable(body)
  const { cluster, tables, version } = saved
  if (cluster.id !== header.clusterId || version !== header.index || !cluster.rootCa) {
    throw new StatusError(
      'DataLoss',
      'the backup is corrupt: its header does not match its contents; use a different backup',
    )
  }
  if (cluster.drill && !drill)
    throw new StatusError(
      'FailedPrecondition',
      'this is a backup of a drill; restore it with --drill, or use a backup of the original cluster',
    )
  const nodes = tables.of('node').list()
  const contents = { clusterId: cluster.id, nodes, volumes: tables.of('volume').list() }
  const former = (await findSelf?.(contents)) ?? { node: undefined, notice: '' }
  if (drill && former.node)
    throw new StatusError(
      'FailedPrecondition',
      `this host was node ${nodeName(former.node)} of the cluster and may have its data; run the drill on another host`,
    )
  const root = { clusterId: cluster.id, nowMs: deps.clock.now(), random: deps.random }
  const state = drill ? drillState(saved, await createRootCa(root), root.nowMs) : saved
  const identity = await certifyManager(
    { ...deps, signers: httpsSigners() },
    authorityOf(state.cluster),
    former.node?.id ?? newId(deps.random),
  )
  const objects = Object.fromEntries(KINDS.map(kind => [kind, tables.of(kind).size]))
  return { header, identity, objects, state, former: drill ? { ...former, notice: '' } : former }
}

/**
 * Writes the initial state for the only member of the new Raft group. Afterwards, the member must
 * be opened without bootstrapping.
 */
export async function seedRestored(
  { header, identity, state }: ClusterRestore,
  self: {
    readonly member: MemberState
    readonly address: string
    readonly dataDir: string
    /**
     * The location of the cluster state in etcd, or undefined if the state is stored in a Raft log.
     */
    readonly etcd: EtcdPlacement | undefined
  },
  deps: { readonly clock: Clock; readonly random: Random },
): Promise<void> {
  const nowMs = deps.clock.now()
  const { raftId, dataKey } = self.member
  const before = state.tables.of('node').list()
  const removed = before.flatMap(node => (node.manager ? [node.manager.raftId] : []))
  const node = managerNode(
    {
      nodeId: identity.nodeId,
      raftId,
      address: self.address,
      availability: NodeAvailability.ACTIVE,
      certificateExpiresAtMs: identity.expiresAtMs,
      nowMs,
    },
    'the node has not connected since the cluster was restored from a backup',
  )
  const id = newId(deps.random).slice(-RESTORE_ID_LENGTH)
  const data = await restoredState(state, node, { id, atMs: nowMs })
  if (self.etcd) {
    const { seedInEtcd } = await import('../../manager/state/etcd/seeding.ts')
    const firstMember = { clusterId: header.clusterId, id: raftId, address: self.address }
    await seedInEtcd(self.etcd, firstMember, { data, index: header.index + RECOVERY_GAP }, deps)
    return
  }
  await seedMember({
    fs: nodeFs,
    dir: raftDir(self.dataDir),
    encrypt: aesSealer(dataKey, deps.random),
    self: { id: raftId, address: self.address, learner: false },
    index: header.index,
    term: header.term,
    removed,
    data,
  })
}
