// The codes of problems. Scripts depend on them, so a released code keeps its meaning.
import type { Cluster, Problem, ProblemFields, Task } from '../../proto/index.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import type { ObjectKind, StoreTables } from '../kinds/tables.ts'

export type { Problem }

/** The part of a manager's store that problems are derived from. */
export interface StatusState {
  get<K extends ObjectKind>(kind: K, id: string): StoreTables[K] | undefined
  list<K extends ObjectKind>(kind: K): readonly StoreTables[K][]
  byName<K extends ObjectKind>(kind: K, name: string): readonly StoreTables[K][]
  tasksOfService(serviceId: string): readonly Task[]
  tasksOnNode(nodeId: string): readonly Task[]
  cluster(): Cluster
}

/** How long a start or a wait is normal. Status must report a failure within 30 s. */
export const REPORT_AFTER_MS = 25_000

/** How long making a missing copy is normal, unless an attempt fails. */
export const COPY_OVERDUE_MS = 600_000

type Severity = 'critical' | 'warning'

/** The default severity of each code. */
export const PROBLEM_CODES = {
  'no-leader': 'critical',
  'leader-disk-full': 'critical',
  'etcd-failing': 'critical',
  'ca-failing': 'critical',
  drill: 'warning',
  'manager-unreachable': 'warning',
  'manager-not-joined': 'warning',
  'manager-disk-slow': 'warning',
  'node-down': 'critical',
  'node-unresponsive': 'warning',
  'node-unable': 'critical',
  'node-disk-pressure': 'warning',
  'node-nat-missing': 'warning',
  'node-network-failing': 'warning',
  'port-unavailable': 'critical',
  'port-closed': 'warning',
  'node-newer-containers': 'warning',
  'node-out-of-memory': 'warning',
  'node-certificate-expiring': 'critical',
  'drain-stopped': 'warning',
  'drain-incomplete': 'warning',
  'proxy-failing': 'critical',
  'path-broken': 'critical',
  'encryption-waiting': 'warning',
  blocked: 'critical',
  'rollout-stopped': 'critical',
  'crash-loop': 'critical',
  'job-failed': 'critical',
  'update-paused': 'critical',
  'update-failing': 'critical',
  'update-waiting': 'warning',
  'update-rolled-back': 'warning',
  'tasks-starting': 'warning',
  'tasks-pending': 'warning',
  unhealthy: 'critical',
  'processes-killed': 'warning',
  'file-outdated': 'warning',
  'database-shared': 'critical',
  'container-outdated': 'warning',
  'replicas-missing': 'warning',
  'replicas-on-one-node': 'warning',
  'content-copies-missing': 'warning',
  'copy-stopped': 'warning',
  'data-rollback': 'warning',
  'restore-failed': 'critical',
  'failover-blocked': 'critical',
  'copy-conflict': 'warning',
  'volume-outdated': 'warning',
  'set-aside-data': 'warning',
  'backup-failed': 'critical',
  'backup-overdue': 'critical',
  'backup-unprotected': 'warning',
  'backup-pause-long': 'warning',
  'backup-incomplete': 'warning',
  'backup-default-password': 'warning',
  'route-failing': 'critical',
  'certificate-invalid': 'critical',
  'certificate-expiring': 'warning',
  'git-check-failed': 'warning',
  'git-deploy-failed': 'warning',
  'git-deploy-waiting': 'warning',
  'git-rolled-back': 'warning',
  'alert-channel-failing': 'critical',
} as const satisfies Readonly<Record<string, Severity>>

export type ProblemCode = keyof typeof PROBLEM_CODES

/** The object that has a problem. */
type ProblemSubject = Pick<Problem, 'kind' | 'id' | 'name' | 'stack'>

/** What is wrong with an object. See `Problem` for the fields. */
export interface Finding extends Partial<ProblemFields> {
  readonly code: ProblemCode
  readonly message: string
  readonly remedy: string
  readonly severity?: Severity | undefined
  readonly output?: readonly string[]
  readonly sinceMs?: number | undefined
}

const OUTPUT_LINES_MAX = 4
const LINE_CHARACTERS_MAX = 500
// oxlint-disable-next-line no-control-regex
const COLOR = /\x1b\[[\d;:]*m/g

export function problemOf(subject: ProblemSubject, finding: Finding): Problem {
  const { code, message, remedy, severity, output = [], sinceMs = 0, ...fields } = finding
  return {
    ...subject,
    name: sanitizeLine(subject.name),
    code,
    severity: severity ?? PROBLEM_CODES[code],
    message: sanitizeLine(message),
    remedy: sanitizeLine(remedy),
    output: output
      .filter(line => line.trim() !== '')
      .slice(-OUTPUT_LINES_MAX)
      .map(line => sanitizeLine(line.replace(COLOR, '')).slice(0, LINE_CHARACTERS_MAX)),
    sinceMs,
    fields: { nodes: [], ...fields },
  }
}
