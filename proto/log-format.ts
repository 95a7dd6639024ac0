// What the previous log format lacks. All differences between nodes, and between clusters before
// and after `skein upgrade --finish`, are in one table. Older state is converted by
// manager/upgrade/convert.ts.
// @see docs/design/store.md#managers-of-different-releases

/** The log format of this release. Nodes report it when they join, and in their descriptions. */
export const LOG_FORMAT = 6

/** The format before LOG_FORMAT, and the release that introduced it. */
export const PREVIOUS_FORMAT = { version: '0.3.0', logFormat: 5 } as const

/**
 * Everything that a reader of the previous format would reject, drop or ignore, with the plural
 * noun that error messages use for it.
 */
export const NEW_FEATURES = {
  accessLogs: 'access logs',
  alerts: 'alert channels and silences',
  autoscaling: 'autoscaling settings',
  backupDestinations: 'several backup destinations',
  backupSecrets: 'records of the secrets of earlier cluster backups',
  boundNames: 'records of who owns the services that a workload refers to',
  bundles: 'large project files',
  confinedJoins: 'shared network namespaces for users without the "host" permission',
  contentBackups: 'scheduled backups with --with-content',
  contentProblems: 'reports of missing copies of images and project files',
  cookielessSessions: 'console sessions without cookies',
  dataIds: "records of which data a volume's backups belong to",
  dataMarks: 'checks for missing data',
  directoryVolumes: 'backups of host paths',
  failoverReadiness: 'checks of failover policies',
  fallbackCertificate: 'fallback certificates',
  gitLinks: 'Git links',
  ingressRenumbering: 'changes to the ingress subnet',
  keptVolumes: 'anonymous volumes that outlive their tasks',
  listeners: "reports of a task's listening ports",
  oneOffCommands: 'one-off commands',
  logArchive: 'logs of removed tasks',
  optionalTimeZone: 'time zone mounts that are omitted if the file is missing',
  priorities: 'priorities',
  proxyProtocol: 'PROXY protocol sources',
  retentionByAge: 'retention rules by age',
  routeOptions: 'backend_tls, cors and forward auth cookies',
  seedVersions: 'rollbacks of the files in a volume',
  stoppedStacks: 'stopped stacks',
  subnetPolicy: 'allowed subnets and subnet quotas',
} as const

export type NewFeature = keyof typeof NEW_FEATURES

/** A cluster, or the description of a node. */
export interface FormatReader {
  readonly logFormat: number
}

/**
 * Whether a cluster may store a feature, or a node implements it. The answer is the same for all
 * features. Callers name theirs so that the compiler finds them when its row is deleted.
 */
export function supports(reader: FormatReader | null | undefined, _feature: NewFeature): boolean {
  return (reader?.logFormat ?? 0) >= LOG_FORMAT
}

/** Whether a cluster's format or a node is older than the previous format. */
export function isTooOld(reader: FormatReader | null | undefined): boolean {
  return (reader?.logFormat ?? LOG_FORMAT) < PREVIOUS_FORMAT.logFormat
}
