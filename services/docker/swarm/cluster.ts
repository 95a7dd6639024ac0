import type { Cluster, ClusterSpec, RaftSpec } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { type JsonFieldReader, invalidField } from '../fields.ts'
import { addressPoolsOf, DEFAULT_SUBNET_SIZE } from '../../net/subnets.ts'
import { type Json, metaOf, nanoseconds, omitEmpty } from '../json.ts'
import { readDriver } from './read-objects.ts'

// Converts the cluster to and from the Docker API format (moby api/types/swarm/swarm.go). Raft is
// configured in each daemon's configuration. Raft settings that clients send have no effect, but
// are stored and returned because clients expect them. The defaults match Docker's.

const RAFT = {
  SnapshotInterval: 10_000,
  KeepOldSnapshots: 0,
  LogEntriesForSlowFollowers: 500,
  ElectionTick: 10,
  HeartbeatTick: 1,
}
/** Default durations, which are reported when the cluster spec does not set them. */
const CERTIFICATE_MS = 90 * 24 * 3_600_000
const HEARTBEAT_MS = 5_000
export const DATA_PATH_PORT = 4790

/**
 * Builds the response to `GET /swarm` without the join tokens. It is also the `Cluster` field of
 * `GET /info`.
 */
export function clusterObject(cluster: Cluster): Json {
  const { spec, rootCa } = cluster
  return {
    ID: cluster.id,
    ...metaOf(cluster.meta),
    Spec: clusterSpecObject(spec),
    TLSInfo: omitEmpty({ TrustRoot: rootCa?.certificatePem }),
    RootRotationInProgress: (rootCa?.nextCertificatePem ?? '') !== '',
    DefaultAddrPool: addressPoolsOf(spec),
    SubnetSize: spec?.defaultSubnetSize || DEFAULT_SUBNET_SIZE,
    DataPathPort: spec?.dataPathPort || DATA_PATH_PORT,
  }
}

export function clusterSpecObject(spec: ClusterSpec | null): Json {
  const driver = spec?.defaultLogDriver ?? null
  return {
    Name: spec?.annotations?.name || 'default',
    Labels: spec?.annotations?.labels ?? {},
    Orchestration: { TaskHistoryRetentionLimit: spec?.taskHistoryLimit ?? 5 },
    Raft: spec?.raft ? raftObject(spec.raft) : RAFT,
    Dispatcher: { HeartbeatPeriod: nanoseconds(spec?.heartbeatMs || HEARTBEAT_MS) },
    CAConfig: {
      NodeCertExpiry: nanoseconds(spec?.certificateValidityMs || CERTIFICATE_MS),
      ...omitEmpty({ ForceRotate: spec?.forceRotate }),
    },
    TaskDefaults:
      driver === null ? {} : { LogDriver: { Name: driver.name, Options: driver.options } },
    EncryptionConfig: { AutoLockManagers: spec?.autolock ?? false },
  }
}

/** The changes that a SwarmSpec requests. */
export interface ClusterChange {
  readonly spec: ClusterSpec
  /**
   * Whether to rotate the root certificate, which is requested by changing CAConfig.ForceRotate.
   */
  readonly rotateRoot: boolean
}

/**
 * Applies a SwarmSpec to the cluster's current spec.
 * @param defaultAutolock used if the spec has no EncryptionConfig
 * @throws StatusError that identifies the field; Unimplemented for settings that belong to the
 * daemon's configuration
 */
export function readClusterFields(
  fields: JsonFieldReader,
  before: ClusterSpec,
  defaultAutolock = false,
): ClusterChange {
  fields.ignore('version', 'rotateWorkerToken', 'rotateManagerToken', 'rotateManagerUnlockKey')
  const name = fields.text('Name')
  const named = before.annotations?.name || 'default'
  if (name !== '' && name !== named)
    throw invalidField(fields.at('Name'), `the cluster cannot be renamed (current name: ${named})`)
  const labels = fields.map('Labels')
  const history = fields.object('Orchestration', given =>
    given.optionalInteger('TaskHistoryRetentionLimit'),
  )
  const raft = fields.object('Raft', readRaft)
  const heartbeatMs = fields.object('Dispatcher', given => given.milliseconds('HeartbeatPeriod'))
  const ca = fields.object('CAConfig', readCa)
  const forceRotate = ca?.forceRotate ?? 0
  const defaultLogDriver = fields.object('TaskDefaults', given =>
    given.object('LogDriver', readDriver),
  )
  const autolock = fields.object('EncryptionConfig', given => given.flag('AutoLockManagers'))
  return {
    spec: {
      ...before,
      annotations: { name: named, labels },
      taskHistoryLimit: history ?? before.taskHistoryLimit,
      heartbeatMs: kept(heartbeatMs, before.heartbeatMs, HEARTBEAT_MS),
      certificateValidityMs: kept(ca?.validityMs, before.certificateValidityMs, CERTIFICATE_MS),
      defaultLogDriver: defaultLogDriver ?? null,
      autolock: autolock ?? defaultAutolock,
      raft: raft === undefined ? before.raft : raft,
      forceRotate: forceRotate || before.forceRotate,
    },
    rotateRoot: forceRotate > 0 && forceRotate !== before.forceRotate,
  }
}

/**
 * Clients echo back the default values that they have read. An echoed default is not stored as an
 * explicit setting.
 */
function kept(requested: number | undefined, before: number, fallback: number): number {
  if (requested === undefined || requested === 0) return before
  return before === 0 && requested === fallback ? 0 : requested
}

/** Reads the Raft settings. Returns null if all of them have their default values. */
function readRaft(fields: JsonFieldReader): RaftSpec | null {
  const requested = (name: keyof typeof RAFT): number =>
    fields.count(name, Number.MAX_SAFE_INTEGER) || RAFT[name]
  const raft = {
    snapshotInterval: requested('SnapshotInterval'),
    keepOldSnapshots: requested('KeepOldSnapshots'),
    logEntriesForSlowFollowers: requested('LogEntriesForSlowFollowers'),
    electionTick: requested('ElectionTick'),
    heartbeatTick: requested('HeartbeatTick'),
  }
  return equal(raftObject(raft), RAFT) ? null : raft
}

function raftObject(raft: RaftSpec): typeof RAFT {
  return {
    SnapshotInterval: raft.snapshotInterval,
    KeepOldSnapshots: raft.keepOldSnapshots,
    LogEntriesForSlowFollowers: raft.logEntriesForSlowFollowers,
    ElectionTick: raft.electionTick,
    HeartbeatTick: raft.heartbeatTick,
  }
}

function readCa(fields: JsonFieldReader): {
  readonly validityMs: number
  readonly forceRotate: number
} {
  fields.rejectUnsupported(
    'ExternalCAs',
    'external CAs are not supported; the cluster issues its own certificates',
  )
  fields.rejectUnsupported(
    'SigningCACert',
    'supplying a root certificate is not supported; omit this field',
  )
  fields.rejectUnsupported(
    'SigningCAKey',
    'supplying a root certificate is not supported; omit this field',
  )
  return {
    validityMs: fields.milliseconds('NodeCertExpiry') ?? 0,
    forceRotate: fields.count('ForceRotate', Number.MAX_SAFE_INTEGER),
  }
}
