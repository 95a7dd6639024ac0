// Format versions of the managers' Raft log. Anything that an older release would reject or drop (a
// new kind of object or action, or a field that must be preserved) is assigned a format version
// here. It is only written once the cluster uses that version: see
// manager/state/store/log-format.ts.
//
// A new cluster uses the latest version. An upgraded cluster keeps its previous version until
// `skein upgrade --finish`, so that it can still be downgraded.

/**
 * The latest log format version that this release can read. A node reports this version when it
 * joins, and includes it in its node description. Releases that predate format versions report 0.
 */
export const LOG_FORMAT = 6

/**
 * First log format version that omits the fields shared between tasks from each task's log record.
 */
export const SHORT_TASKS_FORMAT = 1

/** First log format version that supports users, roles and credentials. */
export const ACCESS_FORMAT = 2

/** First log format version that supports service revisions. */
export const REVISIONS_FORMAT = 2

/**
 * First log format version in which volumes can be moved, backed up and reserved for one task at a
 * time. A leader on an older release would discard a move and start tasks without their data.
 */
export const VOLUMES_FORMAT = 2

/** First log format version that supports settings for cluster state backups. */
export const CLUSTER_BACKUP_FORMAT = 2

/** First log format version that supports rollout phases for services. */
export const ROLLOUT_FORMAT = 3

/**
 * First log format version in which a transaction can have preconditions on objects that it does
 * not change.
 */
export const REQUIREMENTS_FORMAT = 3

/** First log format version that supports job schedules. An older release would drop them. */
export const SCHEDULES_FORMAT = 3

/**
 * First log format version in which schedules may use `@every`, `N/STEP`, and unabbreviated day and
 * month names.
 */
export const CRON_SYNTAX_FORMAT = 5

/** First log format version that supports stack revisions. An older release would delete them. */
export const STACK_REVISIONS_FORMAT = 3

/**
 * First log format version in which a task update contains only the changed fields
 * (manager/state/store/task-change.ts).
 */
export const TASK_CHANGES_FORMAT = 4

/**
 * First log format version in which a revision may omit `spec_version`; the version in the
 * revision's `meta` is used instead.
 */
export const ATOMIC_REVISIONS_FORMAT = 5

/** First log format version in which a standalone container's status can report a crash loop. */
export const CRASH_LOOP_FORMAT = 5

/** First log format version that supports backup targets. */
export const BACKUP_TARGETS_FORMAT = 5

/** First log format version in which nodes can store backups of other nodes' volumes. */
export const BACKUP_HOLDERS_FORMAT = 5

/**
 * First log format version in which backup requests are queued and can specify their own
 * destination.
 */
export const BACKUP_REQUESTS_FORMAT = 5

/**
 * First log format version in which nodes back up sets of volumes and `--before` can specify a
 * service.
 */
export const BACKUP_SETS_FORMAT = 5

/**
 * First log format version in which a volume can have several backup destinations, and nodes back
 * up to them concurrently.
 */
export const BACKUP_DESTINATIONS_FORMAT = 6

/** First log format version that records which nodes have a given host path. */
export const HOST_PATHS_FORMAT = 5

/**
 * First log format version in which a service records that its restart window was explicitly set to
 * 0.
 */
export const ZERO_WINDOW_FORMAT = 5

/**
 * First log format version in which specs include the image digest and services record their
 * images.
 */
export const IMAGE_VERSIONS_FORMAT = 5

/**
 * First log format version in which mounts can contain directory entries and configs can be
 * writable.
 */
export const CARRIED_FILES_FORMAT = 5

/**
 * First log format version in which a credential records its parent (the credential that created
 * it).
 */
export const CREDENTIAL_PARENT_FORMAT = 5

/** First log format version in which objects record their owner. */
export const OWNERS_FORMAT = 5

/** First log format version in which workloads record who owns the services that they refer to. */
export const BOUND_NAMES_FORMAT = 6

/** First log format version that records the secrets of earlier cluster backups. */
export const BACKUP_SECRETS_FORMAT = 6

/** First log format version in which a cluster can have a second, retiring ingress network. */
export const RENUMBER_FORMAT = 6

/** First log format version that supports restoring volumes in place. */
export const RESTORE_IN_PLACE_FORMAT = 5

/** First log format version in which backups record their repository IDs. */
export const KNOWN_REPOSITORIES_FORMAT = 5

/**
 * First log format version that supports volume failover and lets deploys set a volume's backup
 * settings.
 */
export const FAILOVER_FORMAT = 5

/** First log format version in which stack revisions have an outcome and deploys can be atomic. */
export const DEPLOY_OUTCOME_FORMAT = 5

/** First log format version that supports routes, proxy settings and site certificates. */
export const ROUTES_FORMAT = 5

/** First log format version in which the site authority has a fallback certificate. */
export const FALLBACK_CERTIFICATE_FORMAT = 6

/**
 * First log format version with the PROXY protocol, and with routes that have HTTPS backends, CORS,
 * path rewrites or forward auth cookies.
 */
export const ROUTE_OPTIONS_FORMAT = 6

/** First log format version in which a node records a drain that is waiting for volume moves. */
export const DRAIN_FORMAT = 5

/** First log format version in which stacks keep their compose file. */
export const STACK_SOURCE_FORMAT = 5

/** First log format version with retention by age, and in which restores record the data's ID. */
export const BACKUP_HISTORY_FORMAT = 6

/**
 * First log format version with bundles of project files, seed versions, data marks, volumes for
 * bind-mounted paths, and anonymous volumes that outlive their tasks.
 */
export const PROJECT_DATA_FORMAT = 6

/** First log format version with a subnet policy, and in which services record confined joins. */
export const ROLE_LIMITS_FORMAT = 6

/** First log format version in which tasks report and wait for their listening ports. */
export const LISTENERS_FORMAT = 6
