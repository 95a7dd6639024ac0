// Field declarations for stored objects. Only `spec` comes from a request and goes through
// admission checks, but every field is filtered in responses.
import type * as P from '../../proto/index.ts'
import { ACME_ACCOUNT, SITE_AUTHORITY } from './certificates.ts'
import { PROXY_SETTINGS } from './proxy-settings.ts'
import {
  each,
  type FieldPolicy,
  HIDDEN,
  list,
  message,
  PLAIN_MAP,
  plain,
  secret,
  status,
} from './field.ts'
import {
  ANNOTATIONS,
  CONFIG_SPEC,
  LOG_DRIVER,
  NETWORK_ATTACHMENT,
  NETWORK_SPEC,
  NO_BYTES,
  SECRET_SPEC,
  SERVICE_SPEC,
  STANDALONE_CONTAINER_SPEC,
  TASK_SPEC,
  VOLUME_SPEC,
} from './specs.ts'
import { MOUNT_FIELDS } from './container.ts'
import { DRIVER_OPTIONS, LABEL_VALUES, SHELL_COMMAND } from './hidden-values.ts'
import { ONE_OFF, ONE_OFF_SOURCE } from './one-off.ts'
import { ROLLOUT, SERVICE_OUTCOME, ROLLOUT_TEXT, UPDATE_STATUS } from './rollout.ts'
import { ROUTE } from './routes.ts'

/** A repository URL may contain a user name and password. */
export const REPOSITORY: FieldPolicy<string> = {
  hide: address => address.replace(/\/\/[^/]*@/, `//${HIDDEN}@`),
}

/** The digest covers the environment. */
const DATA_KEY = secret('')

const BACKUP_COMMAND: FieldPolicy<string> = { hide: SHELL_COMMAND.hide }

const RETENTION = message<P.BackupRetention>(
  plain('last withinMs hourly daily weekly monthly yearly'),
)

const REQUESTED_BACKUP = message<P.RequestedBackup>({
  ...status('id startedAtMs ended error snapshot totalBytes addedBytes newRepository torn'),
  ...status('uncheckedCommand'),
  extra: message<P.ExtraBackup>({
    repository: REPOSITORY,
    retention: RETENTION,
    before: BACKUP_COMMAND,
    ...plain('secret keep autoPause pause stop beforeService confined withContent'),
  }),
})

const BACKUP = message<P.VolumeBackup>({
  repository: REPOSITORY,
  retention: RETENTION,
  requests: list(REQUESTED_BACKUP),
  ...status('cancelled readBytes manual stackSet repositoryName'),
  ...plain('copies'),
  ...status('holders copiesError copyingSinceMs holderFailures damage'),
  before: BACKUP_COMMAND,
  ...plain('everyMs keep autoPause pause stop secret confined'),
  ...status('runId askedAtMs succeededAtMs scheduledAtMs stoppedSinceMs'),
  ...status('error snapshot totalBytes addedBytes late'),
  ...status('knownRepositories'),
  ...plain('newRepository defaultMode'),
  ...status('setId capturedAtMs pausedMs torn nextPauseAtMs uncheckedCommand'),
  ...plain('beforeService withContent'),
})

const STACK_BACKUP = message<P.StackBackupSettings>({
  backup: BACKUP,
  otherBackups: list(BACKUP),
  ...plain('exclude'),
})

export const CLUSTER = message<P.Cluster>({
  ...status('id meta tokenGeneration revoked nextVni caError logFormat logRelease'),
  ...status('hasBackupsOnNodes floating restores drill'),
  removedVolumes: secret<P.RemovedVolumes>(undefined as never),
  logPurges: secret<readonly P.LogCutoff[]>([]),
  alertSilences: secret<readonly P.AlertSilence[]>([]),
  acmeAccount: ACME_ACCOUNT,
  siteAuthority: SITE_AUTHORITY,
  spec: message<P.ClusterSpec>({
    annotations: ANNOTATIONS,
    ...plain('taskHistoryLimit heartbeatMs certificateValidityMs autolock nodeDownGraceMs'),
    ...plain('defaultAddressPools defaultSubnetSize encryptNetworks dataPathPort'),
    ...plain('forceRotate revisionLimit'),
    defaultLogDriver: LOG_DRIVER,
    proxy: PROXY_SETTINGS,
    subnetPolicy: message<P.SubnetPolicy>(plain('allowed quota')),
    rebalance: message<P.RebalanceConfig>(plain('auto maxMoves')),
    externalCas: list(
      message<P.ExternalCa>({ ...plain('protocol url rootPem'), options: PLAIN_MAP }),
    ),
    raft: message<NonNullable<P.ClusterSpec['raft']>>({
      ...plain('snapshotInterval keepOldSnapshots logEntriesForSlowFollowers'),
      ...plain('electionTick heartbeatTick'),
    }),
  }),
  rootCa: message<P.RootCa>({
    ...status('certificatePem digest nextCertificatePem crossCertificatePem issueNext'),
    ...each('keyPem nextKeyPem workerSecret managerSecret', secret('')),
  }),
  unlockKey: secret(NO_BYTES),
  metricsToken: secret(''),
  backup: BACKUP,
  backupSecretIds: secret<readonly string[]>([]),
  backupTargets: secret<readonly P.BackupTarget[]>([]),
})

export const NODE = message<P.Node>({
  ...status('id meta status manager role certificateExpiresAtMs certificateRequest'),
  dispensable: message<P.DispensableData>({
    ...status('outageSinceMs outagePlanned'),
    // These list the services and volumes of all stacks.
    slots: { hide: (): readonly string[] => [] },
    emptyVolumes: { hide: (): readonly string[] => [] },
  }),
  // The memory condition and network problems name the objects of all stacks. Users see them as
  // filtered problems.
  description: {
    redact: (all: P.NodeDescription) =>
      all.memory || all.networkProblems.length > 0
        ? {
            ...all,
            memory: null,
            networkProblems: all.networkProblems.filter(({ port }) => port !== ''),
          }
        : all,
  },
  // Volume leases are redacted because they reveal the names of other stacks' volumes.
  ...status('lostChanges'),
  volumeLeases: secret<readonly P.VolumeLease[]>([]),
  drain: message<P.NodeDrain>({
    ...status('startedAtMs preparedAtMs failed'),
    turnAtMs: secret<P.NodeDrain['turnAtMs']>({}),
    dependentIds: secret<readonly string[]>([]),
    volumeIds: secret<readonly string[]>([]),
    queuedIds: secret<readonly string[]>([]),
  }),
  spec: message<P.NodeSpec>({
    annotations: ANNOTATIONS,
    ...plain('role availability dataPathAddress'),
  }),
})

export const SERVICE = message<P.Service>({
  ...status('id meta owner previousSpecVersion endpoint jobStatus blockedBy'),
  ...status('message runs images keptVolumes contentProblem referenceOwners confinedJoin'),
  ...status('stopped stopReason scaling watch rollbackVersion retiring retirement identities'),
  ...status('ignoresFailure ignoresHookFailure keptGroup formerAliases yieldedVersion'),
  ...status('reservedStackNames dockerRequest filesChangedAtMs sharedImage'),
  promotedImages: list(
    message<P.PromotedImage>({
      ...status('name version stack'),
      buildArguments: secret<P.BuildArguments>(undefined as never),
    }),
  ),
  rollout: ROLLOUT,
  updateStatus: UPDATE_STATUS,
  predecessors: list(
    message<P.Predecessor>({
      ...status('serviceId aliases namesUntilMs slots lastVersion unaffectedVersion'),
      mounts: list(MOUNT_FIELDS),
    }),
  ),
  movingRoutes: list(
    message<P.MovingRoute>({
      ...status('successorId handedOver lastVersion splitFromId'),
      ...each('route declared', ROUTE),
      dataKey: DATA_KEY,
    }),
  ),
  movingPorts: list(
    message<P.MovingPort>({ ...status('port successorId handedOver'), dataKey: DATA_KEY }),
  ),
  // They are derived from the environment.
  reservedNames: secret<readonly string[]>([]),
  // The digest covers the environment, and the victims may belong to other stacks.
  trials: secret<readonly P.RevisionTrial[]>([]),
  oneOff: ONE_OFF,
  ...each('spec previousSpec workingSpec', SERVICE_SPEC),
})

export const TASK = message<P.Task>({
  ...status('healthOverdue isMigration'),
  ...status('wait groupWait routeHold ignoresFailure spared priority stackCreatedAtMs displaced'),
  ...status('keepsOutput addressGroup'),
  ...status('id meta specVersion serviceId slot nodeId serviceName desiredState'),
  ...status('status networks endpoint assignedGeneric jobIteration explanation createdOrder'),
  ...status('containerWorkloadId startAfterMs crashCount leaving move awaitsMove'),
  ...status('joinedTaskId monitorMs refreshedAtMs newPaths routePorts storage portWait claim'),
  eviction: message<P.Eviction>({ forTaskId: secret('') }),
  spec: TASK_SPEC,
  localNetworks: list(
    message<P.LocalNetwork>({
      ...status('networkId name driver configFrom internal aliases'),
      driverOptions: DRIVER_OPTIONS,
    }),
  ),
  volumes: list(VOLUME_SPEC),
  oneOffSource: ONE_OFF_SOURCE,
  serviceLabels: LABEL_VALUES,
  engine: secret<P.EngineContainer>(null as never),
})

export const NETWORK = message<P.Network>({
  ...status('id meta owner vni subnet gateway gateways blockedBy encrypted routed mtu'),
  ...status('ipv6Subnet ipv6Gateway retiring declaredSubnets encryption'),
  spec: NETWORK_SPEC,
})

export const SECRET = message<P.Secret>({ ...status('id meta owner'), spec: SECRET_SPEC })

export const CONFIG = message<P.Config>({ ...status('id meta owner'), spec: CONFIG_SPEC })

const FAILOVER = message<P.FailoverPolicy>(plain('afterMs maxAgeMs'))

export const VOLUME = message<P.Volume>({
  ...status('lastFailover failoverObstacle policyStack marks dataId directory seed'),
  ...status('failoverProblem awaitsInventory isRecreated outdatedNodeIds restoringStack'),
  failover: FAILOVER,
  ...status('id meta owner copies firstUsedAtMs lastMove leftovers oldCopy'),
  ...status('dataChangedAtMs dataRestored rolledBackAtMs setAside'),
  spec: VOLUME_SPEC,
  backup: BACKUP,
  otherBackups: list(BACKUP),
  move: message<P.VolumeMove>({
    ...status('id fromNodeId toNodeId owner phase startedAtMs settlingAtMs'),
    ...status('copiedBytes totalBytes keepSource force error together wait groupWait forDrain'),
    restore: message<P.VolumeRestore>({
      repository: REPOSITORY,
      ...status('volumeId holderId dataId unconfirmed repositoryName stack setAside discard'),
      ...plain('snapshot secret volume'),
      ...status('reason homeLost homeSinceMs automatic'),
    }),
  }),
})

export const STANDALONE_CONTAINER = message<P.StandaloneContainer>({
  ...status('id meta owner taskId formerIds portsTakenAtMs referenceOwners outdatedFile'),
  ...status('stoppedForMove staysOnHost'),
  spec: STANDALONE_CONTAINER_SPEC,
  edit: message<P.ContainerEdit>({
    ...status('holder steps name trialName restartsAlways needsStart newId outcome error'),
    ...status('credentialId servedPorts'),
    networks: list(NETWORK_ATTACHMENT),
  }),
})

const CHECKPOINT = message<P.Checkpoint>({
  ...status('id cause state revision requestedAtMs takenAtMs pausedMs data error'),
  ...status('replacedBy nextRevision serviceId author afterFailure'),
  restore: message<P.CheckpointRestore>({
    ...status('phase setAsideId targets revision replacedRevision startedAtMs wasStopped'),
    ...status('problem author message force'),
    credentialId: secret(''),
  }),
})

const STACK_CLONE = message<P.StackClone>({
  ...status('source revision dataAtMs without id pausedMs error leftovers problem'),
  preparation: message<P.ClonePreparation>({
    ...status('phase revisionId newestRevision copiedBytes author'),
    credentialId: secret(''),
    data: list(
      message<P.CloneData>({
        ...status('origin volume labels service owners'),
        backup: secret<P.VolumeRestore>(null as never),
      }),
    ),
  }),
})

export const STACK = message<P.Stack>({
  ...status('id meta spec removing recreatedAtMs leaving atomic sourceId checkpointSettings'),
  ...status('removedServices'),
  checkpoints: list(CHECKPOINT),
  clone: STACK_CLONE,
  backupSettings: STACK_BACKUP,
  formerNames: secret<readonly string[]>([]),
  remarkIds: secret<readonly string[]>([]),
  builds: secret<readonly P.BuildRecord[]>([]),
  logins: secret<P.RegistryLogins>(undefined as never),
})

/** A compose file and its variables contain environment values, so they are hidden as a whole. */
export const STACK_SOURCE = message<P.StackSource>({
  ...status('id meta stack'),
  content: message<P.ComposeSource>({
    ...each('text variables', { hide: (text: string) => text && HIDDEN }),
    ...plain('omission'),
  }),
})

export const REVISION = message<P.Revision>({
  ...status('announced'),
  ...status('id meta serviceId stackId number specVersion atMs author message pinned'),
  result: ROLLOUT_TEXT,
  failure: ROLLOUT_TEXT,
  ...status('sourceId commit checkpointId restoredCheckpointId imagesFrom'),
  spec: SERVICE_SPEC,
  stack: message<P.StackContent>({
    ...status('name payloads seedVersions'),
    backupSettings: STACK_BACKUP,
    services: list(SERVICE_SPEC),
    networks: list(NETWORK_SPEC),
    volumes: list(
      message<P.DeclaredVolume>({
        spec: VOLUME_SPEC,
        backup: BACKUP,
        otherBackups: list(BACKUP),
        failover: FAILOVER,
      }),
    ),
  }),
  outcome: message<P.DeployOutcome>({
    services: list(SERVICE_OUTCOME),
    ...status('state atomic restoredRevision obstacle obstacleDetail'),
    ...status('awaitedMigration rollback unchanged'),
    credentialId: secret(''),
  }),
})

export const USER = message<P.User>({
  ...status('id meta'),
  spec: message<P.UserSpec>({ annotations: ANNOTATIONS, ...plain('roles') }),
  password: secret({ salt: NO_BYTES, hash: NO_BYTES, cost: 0 }),
})

export const ROLE = message<P.Role>({
  ...status('id meta'),
  spec: message<P.RoleSpec>({
    annotations: ANNOTATIONS,
    ...plain('rights stacks domains maxPriority'),
  }),
})

export const CREDENTIAL = message<P.Credential>({
  ...status('id meta parentId lastUsedAtMs lastUsedFrom'),
  spec: message<P.CredentialSpec>({
    annotations: ANNOTATIONS,
    ...plain('kind userId roles networks expiresAtMs'),
  }),
  secretHash: secret(NO_BYTES),
})

export const HOST_PATH = message<P.HostPath>(
  status('id meta copies surveyedAtMs marks uncheckedNodeIds'),
)
