// The JSON messages that a manager sends to the web console. `daemon/api/console` writes them and
// `web` reads them.
import type { Code } from '../runtime/errors.ts'
import type {
  AccessLogEntry,
  Cluster,
  Config,
  Network,
  Node,
  Port,
  Secret,
  Service,
  Stack,
  TaskState,
  Volume,
} from './index.ts'

/** The task summary shown in lists. The task's detail page fetches the remaining fields. */
export interface ConsoleTaskRow {
  readonly id: string
  readonly version: number
  /** Task name, such as `web.2`, or `web.<node id>` for a task of a global service. */
  readonly name: string
  /** Empty for a standalone container. */
  readonly serviceId: string
  readonly service: string
  readonly slot: number
  readonly nodeId: string
  readonly image: string
  readonly state: TaskState
  readonly desired: TaskState
  /** Time at which the task entered its current state. */
  readonly sinceMs: number
  readonly createdMs: number
  /** Sort key. Newer tasks have higher values. */
  readonly order: number
  /**
   * The reason why the task is waiting, is stopping or has failed. Empty if there is nothing to
   * report.
   */
  readonly note: string
  readonly exitCode: number
  /** Health status: starting, healthy or unhealthy. Empty if the task has no health check. */
  readonly health: string
  readonly containerId: string
  /** State of a standalone container: created, running, paused, restarting, exited or dead. */
  readonly container: string
  /**
   * Spec fingerprint. It matches the service's fingerprint unless the task is due to be replaced.
   */
  readonly fingerprint: string
  /** Number of consecutive failures before this task, or restarts of a crash-looping container. */
  readonly crashes: number
  /** Earliest time at which the task may start. */
  readonly startAfterMs: number
  /** The job run that this task belongs to. */
  readonly iteration: number
  /** The reason why the task is being moved to another node. Empty if it is not being moved. */
  readonly moves: string
  /** Why the task has no node yet, or has to keep running. */
  readonly waitsFor?: string
  /** The ID of the node whose data a pending task is waiting for. */
  readonly awaitsDataFrom?: string
  /** Set only for a standalone container. */
  readonly standalone?: ConsoleContainerDetails
}

export interface ConsoleContainerDetails {
  /** The ID of the StandaloneContainer, which differs from the engine's container ID. */
  readonly id: string
  /** The stack name that permissions for this container are checked against. */
  readonly owner: string
  readonly ports: readonly Port[]
  readonly hasRoutes: boolean
  /** How the process last exited, such as `exit code 137, out of memory`. Empty if unknown. */
  readonly lastExit: string
  /** The last log lines of a crash-looping or unhealthy container. */
  readonly lastLines: readonly string[]
  /** The Docker Compose project. This field and the following ones come from Compose's labels. */
  readonly project: string
  readonly composeService: string
  /** Dependencies, in the form `db:service_healthy:false,cache:service_started:false`. */
  readonly dependsOn: string
  /** Whether `docker compose run` created the container. */
  readonly isOneOff: boolean
}

export interface ConsoleServiceRow extends Omit<Service, 'previousSpec'> {
  readonly previousSpec: null
  readonly hasPrevious: boolean
  readonly fingerprint: string
  /** Time of the job's next scheduled run, or 0 if there is none. */
  readonly nextRunAtMs: number
  /** What holds up the rollout, or ''. The manager formats it, to keep the first page small. */
  readonly waitsFor: string
  /** Why the job's queued runs have not started. */
  readonly queueWaitsFor?: string
}

/**
 * The objects that the console displays, by kind. Secrets and configs are sent without their data.
 */
export interface ConsoleRows {
  readonly cluster: Cluster
  readonly node: Node
  readonly service: ConsoleServiceRow
  readonly task: ConsoleTaskRow
  readonly network: Network
  readonly secret: Secret
  readonly config: Config
  readonly volume: Volume
  readonly stack: Stack
}
export type RowKind = keyof ConsoleRows

/** One message in the change stream. */
export interface ConsoleUpdate {
  /**
   * Tells the client to discard all previously received objects. A full copy of the state follows.
   */
  readonly reset?: true
  readonly put?: { readonly [K in RowKind]?: readonly ConsoleRows[K][] }
  /** IDs of deleted objects, by kind. */
  readonly gone?: { readonly [K in RowKind]?: readonly string[] }
  /** The object kinds that the user is not permitted to see, each mapped to the reason. */
  readonly refused?: { readonly [K in RowKind]?: string }
  /**
   * The store version up to which the state is complete. If this field is absent, the update
   * continues in the next message.
   */
  readonly version?: number
}

/**
 * A log line: Unix milliseconds, additional nanoseconds, task ID, whether it was written to stderr,
 * the text, and the task's name if the task has been removed.
 */
export type LogLine = readonly [
  timeMs: number,
  subNs: number,
  taskId: string,
  isError: boolean,
  text: string,
  taskName?: string,
]

export interface LogBatch {
  readonly lines?: readonly LogLine[]
  /** Explains why some lines are missing. */
  readonly warning?: string
  /** No existing line matches. Lines that are written later may follow. */
  readonly isEmpty?: true
  /** Marks the end of the stream. If some lines were not sent, this field contains the reason. */
  readonly end?: string
}

/** A revision of a service or stack. */
export interface PastRevision {
  readonly number: number
  /** Creation time of the revision, or 0 if unknown. */
  readonly atMs: number
  readonly author: string
  /** The change description that the author provided. */
  readonly message: string
  /** The commit that a Git link deployed as this revision, or ''. */
  readonly commit: string
  /** The stack whose images this revision has received, with its revision, or ''. */
  readonly imagesFrom: string
  /** Result of the revision's rollout or deploy. Empty if there was none. */
  readonly result: string
  /** Whether the revision's deploy is still waiting for its final outcome. */
  readonly isOpen: boolean
  /** Whether the revision is retained for as long as the service or stack exists. */
  readonly isPinned: boolean
  /** Differences from the previous revision, with one entry per field or stack object. */
  readonly changes: ChangeTexts
  /** The changes that would result from rolling back from the latest revision to this one. */
  readonly back: ChangeTexts
  /**
   * Set on the revision that a service rolls back to by default. These are the changes of that
   * rollback, which may keep the current replica count.
   */
  readonly backByDefault?: ChangeTexts
  /**
   * Set on the newest revision while its rollout holds it back, unless the service has nothing to
   * return to. `number` is the revision that a rollback restores, or 0 if it is no longer retained.
   */
  readonly backFromRollout?: { readonly number: number; readonly changes: ChangeTexts }
}

/** Changed fields, one per line. */
export interface ChangeTexts {
  readonly masked: readonly string[]
  /** With the values that the user may read. */
  readonly revealed: readonly string[]
}

/**
 * Summary of a service's events in one period. An absent field means that no such event occurred.
 */
export interface ActivityPeriod {
  /** Index of the period. */
  readonly at: number
  /** Combined number of failed tasks, lost tasks and paused updates. */
  readonly failures?: number
  /** Number of tasks that were started as replacements while the service itself was unchanged. */
  readonly restarts?: number
  /** Number of changes to the service, such as a new image or replica count. */
  readonly changes?: number
  /** Set if a task was waiting for a node during the period. */
  readonly hasWaited?: true
}

/**
 * Service activity over the last 24 hours, divided into equal periods. The last period is the
 * current one.
 */
export interface ServiceActivity {
  readonly startMs: number
  readonly periodMs: number
  readonly periods: number
  /** Events before this time are not available. 0 means that the history is complete. */
  readonly knownSinceMs: number
  /** Activity by service ID, in chronological order. A service without an entry had no events. */
  readonly services: { readonly [id: string]: readonly ActivityPeriod[] }
}

/** A compose file to plan or deploy. */
export interface ComposeDeployRequest {
  /** Stack name. If empty, the name in the compose file is used. */
  readonly name: string
  /** Contents of the compose file. */
  readonly text: string
  /** Values for the `${NAME}` variables in the file, with one `NAME=value` per line. */
  readonly variables: string
  readonly prune: boolean
  /** If true, the deploy is planned but not applied. */
  readonly dryRun: boolean
  /** If true, registries are not asked for newer images with the same name. */
  readonly keepImages?: boolean
  /** The stack whose images the deploy promotes, or '' for none. */
  readonly imagesFrom?: string
  /** If true, a migration or hook that exits with an error does not fail the deploy. */
  readonly ignoreMigrationErrors?: boolean
  /** If true, the deploy accepts the risks to data that would otherwise reject it. */
  readonly force?: boolean
  /** If true, the deploy does not take the checkpoint that the file asks for. */
  readonly skipCheckpoint?: boolean
  /** The token of the plan that the user has confirmed. */
  readonly planToken?: string
}

/** The body of `POST /api/containers`. */
export interface ContainerLaunch {
  readonly name: string
  /** The body of Docker's request to create a container. */
  readonly body: Readonly<Record<string, unknown>>
  readonly platform?: string
  /** The engine's ID of the container that currently has the name. */
  readonly replaces?: string
}

/** The compose files that the editor can offer for a stack. */
export interface StackFiles {
  /** A file generated from the stack's current services. */
  readonly text: string
  /** The file of the last deploy as it was written. Null if it is not stored or not visible. */
  readonly written: { readonly text: string; readonly variables: string } | null
  /** If `written` is null, completes "The file is generated because …". */
  readonly reason: string
  /** The version of the stack that the files describe. Empty if the leader is too old to say. */
  readonly stackVersion: string
}

/** The console API's error response. */
export interface ConsoleErrorResponse {
  readonly code: Code
  readonly reason?: 'needs-force' | 'stale-plan' | 'stale-version'
  readonly message: string
}

/** The response to a successful login. */
export interface ConsoleLogin {
  /** The session token. */
  readonly session: string
}

/** Sends the browser to the identity provider. */
export interface OidcRedirect {
  readonly url: string
  /** The login's secrets, which the console stores and returns with the provider's response. */
  readonly attempt: string
}

/** The response of `GET /api/requests`. */
export interface RecentRequests {
  /** Oldest first. */
  readonly entries: readonly AccessLogEntry[]
  /** Why requests may be missing. */
  readonly notes: readonly string[]
  /** The maximum number of entries. */
  readonly limit: number
}
