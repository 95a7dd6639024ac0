// The wording, limit and override of every reason to wait. docs/reference/waits.md is generated
// from this table.
import { type Wait, WaitReason } from '../../proto/index.ts'
import { GROUP_LIMIT_LABEL } from '../group/settings.ts'

/** The arguments of an override's command, quoted for the shell. */
export interface OverrideArguments {
  /** The service that is held up, or the stack of a Git link. */
  readonly service: string
  readonly subject: string
  /** The number of a group's members that would be down. */
  readonly count: string
}

export interface WaitDescription {
  /** The reason's name in JSON output and in the manual. */
  readonly code: string
  /** The manual's description of what waits, and for what. */
  readonly meaning: string
  /** The manual's placeholder for the subject. */
  readonly subject: 'TASK' | 'SERVICE' | 'NODE' | 'VOLUME' | 'STACK' | 'NETWORK' | 'DOMAIN'
  /** The manual's description of the deadline. Unset if the wait never expires. */
  readonly limit?: string
  /** Set if every change waits like this, so that the wait is no problem in itself. */
  readonly isRoutine?: true
  readonly text: (wait: Wait) => string
  readonly override: (names: OverrideArguments) => string
}

const rollBack = ({ service }: OverrideArguments): string =>
  `to roll back, run: skein service rollback ${service}`
const revert = ({ service }: OverrideArguments): string =>
  `to cancel the update, run: skein service revert ${service}`
const raiseLimit = ({ service, count }: OverrideArguments): string =>
  `skein service update --label-add ${GROUP_LIMIT_LABEL}=${count} ${service}`
const removeSooner = ({ service }: OverrideArguments): string =>
  `to remove it sooner, run: skein service rm ${service}`
const abortMigration = ({ service }: OverrideArguments): string =>
  `if it hangs, run: skein stack rollback ${service} (add --with-data if the deploy took a checkpoint)`

const agentText = (w: Wait): string => `waiting for node ${w.subject} to start ${w.detail}`
const oldTaskText = (w: Wait): string =>
  `waiting for the old task on ${w.subject} to stop ${w.detail}`
const migrationText = (w: Wait): string => `waiting for ${w.subject}, which may be migrating data`

/** The leader adds this label to a node that it holds. The user removes it to release the node. */
export const RESTORE_HOLD_LABEL = 'skein.restore-hold'

/** Begins the text of every wait of a pruned service. `Retirement.waits_for` has the rest. */
export const KEEPS_SERVING = 'keeps serving until '

export const WAIT_REASONS: Readonly<Record<WaitReason, WaitDescription>> = {
  [WaitReason.WAIT_START]: {
    code: 'start',
    meaning: 'A task is being prepared or started. Its old task, if any, keeps running if it can.',
    subject: 'TASK',
    isRoutine: true,
    text: w => `waiting for the new task of ${w.subject} to start${w.detail && ` (${w.detail})`}`,
    override: a => `for its output, run: skein logs ${a.subject}`,
  },
  [WaitReason.WAIT_TURN]: {
    code: 'turn',
    meaning: 'An update replaces only as many tasks at a time as its parallelism allows.',
    subject: 'TASK',
    isRoutine: true,
    text: w => `waiting for the turn of ${w.subject}, while other tasks are being replaced`,
    override: a =>
      `to replace more tasks at a time, run: skein service update --update-parallelism N --update-delay 0s ${a.service}`,
  },
  [WaitReason.WAIT_PAUSE]: {
    code: 'pause',
    meaning: 'An update was paused by a user or by a failure.',
    subject: 'SERVICE',
    isRoutine: true,
    text: w => `waiting for the update of ${w.subject} to be resumed`,
    override: a => `to continue, run: skein service resume ${a.service}`,
  },
  [WaitReason.WAIT_VERDICT]: {
    code: 'verdict',
    meaning: 'An update stops no more old tasks while its first new tasks return mostly errors.',
    subject: 'SERVICE',
    limit: '30 seconds',
    isRoutine: true,
    text: w => `waiting for more responses from the new tasks of ${w.subject}, which return errors`,
    override: rollBack,
  },
  [WaitReason.WAIT_FILE_ROLLBACK]: {
    code: 'file-rollback',
    meaning: 'A task of an earlier revision starts once the files of that revision are back.',
    subject: 'SERVICE',
    text: w => `waiting for the earlier files of ${w.subject} to be restored`,
    override: () => 'bring back the node that has the files, or deploy the stack again',
  },
  [WaitReason.WAIT_NEW_TASK]: {
    code: 'new-task',
    meaning: 'An old task keeps running, because its replacement cannot be prepared or has failed.',
    subject: 'TASK',
    text: w => `waiting for the new task of ${w.subject}: ${w.detail}`,
    override: rollBack,
  },
  [WaitReason.WAIT_NEXT_REVISION]: {
    code: 'next-revision',
    meaning: 'A new task has failed, and its restart policy allows no more attempts.',
    subject: 'TASK',
    text: w =>
      `waiting for another revision: the new task of ${w.subject} failed (${w.detail}), and its restart policy allows no more attempts`,
    override: rollBack,
  },
  [WaitReason.WAIT_NODE]: {
    code: 'node',
    meaning: 'A task has to stop before its replacement starts, and either node is unavailable.',
    subject: 'NODE',
    text: w => `waiting for node ${w.subject}, which ${w.detail}`,
    override: a => `repair the node or, if it is gone, run: skein node rm ${a.subject}`,
  },
  [WaitReason.WAIT_LOST_NODE]: {
    code: 'lost-node',
    meaning:
      'An update does not replace a task whose anonymous volumes are on an unavailable node.',
    subject: 'NODE',
    limit: '30 seconds',
    text: () =>
      'waiting for a node that is down or unable to run tasks: it may still be serving, and no other node can take over',
    override: a => `to keep the task's data, bring back ${a.subject}`,
  },
  [WaitReason.WAIT_DAEMON]: {
    code: 'daemon',
    meaning: 'An old task keeps running for a host that serves traffic without its daemon.',
    subject: 'NODE',
    text: w =>
      `waiting for a node whose daemon is not running: the host of ${w.subject} would keep sending requests to the old task`,
    override: a =>
      `start the daemon or, to continue without that node, run: skein node update --availability pause ${a.subject}`,
  },
  [WaitReason.WAIT_DISK]: {
    code: 'disk',
    meaning: 'An update does not pull an image onto a nearly full node.',
    subject: 'NODE',
    text: () =>
      'waiting for disk space: a node is nearly full and no other node can run the new task',
    override: a => `free disk space on ${a.subject}`,
  },
  [WaitReason.WAIT_MISSING_DATA]: {
    code: 'missing-data',
    meaning: 'An old task keeps running, because the data of its replacement is missing.',
    subject: 'TASK',
    text: () => 'waiting for missing data: the new task could not start',
    override: a => `for the remedy, run: skein why ${a.service}`,
  },
  [WaitReason.WAIT_VOLUME_REPORT]: {
    code: 'volume-report',
    meaning: "An update has to know a task's anonymous volumes before it replaces the task.",
    subject: 'NODE',
    text: () => "waiting for a node to report a task's anonymous volumes",
    override: a =>
      `to continue without them, drain the node; to see which tasks that would stop, run: skein node drain --dry-run ${a.subject}`,
  },
  [WaitReason.WAIT_CONSTRAINTS]: {
    code: 'constraints',
    meaning: 'A global service keeps its tasks, because no node satisfies its new constraints.',
    subject: 'SERVICE',
    text: () => 'waiting for a node that satisfies the new constraints',
    override: a => `correct them, or roll back: skein service rollback ${a.service}`,
  },
  [WaitReason.WAIT_ELIGIBLE_TASK]: {
    code: 'eligible-task',
    meaning: 'A global service leaves the nodes that it excludes once it runs on another node.',
    subject: 'SERVICE',
    text: () => 'waiting for a task on a node that satisfies the new constraints',
    override: a => `if those have ended, run: skein service update --force ${a.service}`,
  },
  [WaitReason.WAIT_GROUP]: {
    code: 'group',
    meaning: 'An update, drain, move, backup or restore stops no member that its group needs.',
    subject: 'TASK',
    limit: 'none, but a backup fails after 5 minutes',
    text: w => `waiting for ${w.subject} ${w.detail}`,
    override: a =>
      `only if the application keeps its quorum with ${a.count} members down, run: ${raiseLimit(a)}`,
  },
  [WaitReason.WAIT_GROUP_NODE]: {
    code: 'group-node',
    meaning: 'A drain would leave two members of a group down, because they share the node.',
    subject: 'NODE',
    text: w =>
      `waiting for ${w.detail} to leave ${w.subject}, because their group cannot spare both`,
    override: a =>
      `to move their volumes, run: skein node drain --move-data ${a.subject}; to stop both, even if the application loses its quorum, run: ${raiseLimit(a)}`,
  },
  [WaitReason.WAIT_DEPENDENT]: {
    code: 'dependent',
    meaning: 'A drain stops a task after the tasks on the same node that depend on it.',
    subject: 'TASK',
    limit: "2 minutes plus the dependent's stop grace period, or a migration's limit",
    text: w => `waiting for ${w.subject}, which depends on it, to stop`,
    override: () => 'to stop it sooner, scale its service to 0',
  },
  [WaitReason.WAIT_MIGRATION]: {
    code: 'migration',
    meaning: 'An update does not interrupt a running migration.',
    subject: 'TASK',
    limit: '10 minutes from the start of the migration',
    text: () => 'waiting up to ten minutes for the running migration to end',
    override: a => `to interrupt it, run: skein service update --force ${a.service}`,
  },
  [WaitReason.WAIT_DRAINED_MIGRATION]: {
    code: 'drained-migration',
    meaning: 'A drain does not interrupt a running migration.',
    subject: 'TASK',
    limit: '10 minutes from the start of the migration',
    text: () => 'waiting up to ten minutes for this migration to end',
    override: () => 'to interrupt it, kill its container on that node',
  },
  [WaitReason.WAIT_ALLOCATION]: {
    code: 'allocation',
    meaning: 'A task has no address or port, for example because a subnet is full.',
    subject: 'TASK',
    text: w => `waiting for network allocation for ${w.subject}: ${w.detail}`,
    override: () => 'to do without it, scale the service down or change its spec',
  },
  [WaitReason.WAIT_BLOCKED]: {
    code: 'blocked',
    meaning: "The managers cannot allocate or store what the service's spec requires.",
    subject: 'SERVICE',
    text: w => `waiting to apply the spec of ${w.subject}: ${w.detail}`,
    override: () => 'remove the cause, or change the service',
  },
  [WaitReason.WAIT_PLACEMENT]: {
    code: 'placement',
    meaning: 'No node can run a task.',
    subject: 'TASK',
    text: w => `waiting for a node for ${w.subject}: ${w.detail}`,
    override: a => `for changes that would help, run: skein why ${a.subject}`,
  },
  [WaitReason.WAIT_AGENT]: {
    code: 'agent',
    meaning: 'A node cannot prepare or start a task, and keeps trying.',
    subject: 'NODE',
    text: agentText,
    override: () => 'remove the cause, or change the service',
  },
  [WaitReason.WAIT_RESTART_DELAY]: {
    code: 'restart-delay',
    meaning: 'A task that has exited is replaced after a delay.',
    subject: 'TASK',
    limit: "the restart policy's delay, which grows with each failure",
    text: w => `waiting to restart ${w.subject}`,
    override: a => `to try again now, run: skein service update --force ${a.service}`,
  },
  [WaitReason.WAIT_OLD_TASK]: {
    code: 'old-task',
    meaning: 'A task starts, or a removal ends, once an old task has stopped.',
    subject: 'NODE',
    limit: 'the drain wait and the stop grace period, if the node responds',
    isRoutine: true,
    text: oldTaskText,
    override: () => 'to end it sooner, kill its container on that node',
  },
  [WaitReason.WAIT_VOLUME_MOVE]: {
    code: 'volume-move',
    meaning: 'A task starts on another node once its volumes have been copied there.',
    subject: 'TASK',
    isRoutine: true,
    text: w => `waiting for the volumes of ${w.subject} to move`,
    override: () => 'to cancel a move, run: skein volume move --cancel VOLUME',
  },
  [WaitReason.WAIT_RUN_DEPENDENCY]: {
    code: 'run-dependency',
    meaning: 'A requested run of a job starts after the services and jobs in its `depends_on`.',
    subject: 'SERVICE',
    limit: '`--wait-limit` (10 minutes) for a service, and the end of its run for a job',
    isRoutine: true,
    text: w => w.detail,
    override: a => `to find the cause, run: skein why ${a.subject}`,
  },
  [WaitReason.WAIT_DEPENDENCY]: {
    code: 'dependency',
    meaning: 'A revision starts once the conditions in its `depends_on` are met.',
    subject: 'SERVICE',
    limit:
      "`--wait-limit` (10 minutes), but none for a service's first revision, and by default none while a dependency cannot be scheduled",
    isRoutine: true,
    text: w => w.detail,
    override: a => `to continue without waiting, run: skein service promote ${a.service}`,
  },
  [WaitReason.WAIT_HOOK]: {
    code: 'hook',
    meaning: 'A rollout continues once its hook has succeeded.',
    subject: 'SERVICE',
    limit: "the hook's timeout (10 minutes)",
    isRoutine: true,
    text: w => w.detail,
    override: revert,
  },
  [WaitReason.WAIT_EARLIER_HOOK]: {
    code: 'earlier-hook',
    meaning: 'A hook runs once the same hook of an earlier revision has stopped.',
    subject: 'SERVICE',
    limit: "the earlier hook's timeout, if its node responds",
    isRoutine: true,
    text: w => w.detail,
    override: revert,
  },
  [WaitReason.WAIT_CANARY]: {
    code: 'canary',
    meaning: 'An update begins once its canary tasks have started and run for their bake time.',
    subject: 'SERVICE',
    limit: '`--wait-limit` (10 minutes) for the start, and then the bake time',
    isRoutine: true,
    text: w => w.detail,
    override: a => `to continue without waiting, run: skein service promote ${a.service}`,
  },
  [WaitReason.WAIT_PROMOTION]: {
    code: 'promotion',
    meaning: 'A manual canary runs until a user promotes it or rolls it back.',
    subject: 'SERVICE',
    isRoutine: true,
    text: w => w.detail,
    override: a => `to continue, run: skein service promote ${a.service}`,
  },
  [WaitReason.WAIT_RETIREMENT]: {
    code: 'retirement',
    meaning: 'A pruned service keeps serving until its successor has taken over.',
    subject: 'SERVICE',
    text: w => `${KEEPS_SERVING}${w.subject} can take over`,
    override: removeSooner,
  },
  [WaitReason.WAIT_EARLIER_BACKUP]: {
    code: 'earlier-backup',
    meaning:
      'A requested backup of a volume or the cluster starts once the running one has finished.',
    subject: 'VOLUME',
    isRoutine: true,
    text: () => 'waiting for the current backup to finish',
    override: a => `to cancel instead, run: skein volume backup --cancel ${a.subject}`,
  },
  [WaitReason.WAIT_BACKUP_QUEUE]: {
    code: 'backup-queue',
    meaning: 'Only so many backups run at a time in the cluster, in a group or on a small node.',
    subject: 'VOLUME',
    isRoutine: true,
    text: () => 'waiting for other backups to finish',
    override: a => `to cancel instead, run: skein volume backup --cancel ${a.subject}`,
  },
  [WaitReason.WAIT_BACKUP_MOVE]: {
    code: 'backup-move',
    meaning: 'A volume is not backed up while it is moving.',
    subject: 'VOLUME',
    isRoutine: true,
    text: () => 'waiting for the volume move to finish',
    override: a => `to cancel the move, run: skein volume move --cancel ${a.subject}`,
  },
  [WaitReason.WAIT_DRAIN_MOVES]: {
    code: 'drain-moves',
    meaning: "A drain moves a volume once the moves of the volume's other copies have finished.",
    subject: 'NODE',
    isRoutine: true,
    text: () => 'waiting for other moves',
    override: a => `to cancel the drain, run: skein node drain --cancel ${a.subject}`,
  },
  [WaitReason.WAIT_GIT_IMAGE]: {
    code: 'git-image',
    meaning: 'A commit refers to an image that the registry does not have yet.',
    subject: 'STACK',
    limit: '30 minutes',
    text: w => `waiting for an image of ${w.subject}: ${w.detail}`,
    override: () => 'push the image, or correct its name or the registry credentials',
  },
  [WaitReason.WAIT_GIT_RETRY]: {
    code: 'git-retry',
    meaning: "A commit's deploy has met a temporary error, and is repeated.",
    subject: 'STACK',
    limit: '2 minutes for an unavailable cluster',
    text: w => `waiting to repeat the deploy of ${w.subject}: ${w.detail}`,
    override: a => `to try again now, run: skein git sync ${a.service}`,
  },
  [WaitReason.WAIT_GIT_MIGRATION]: {
    code: 'git-migration',
    meaning: "A commit is deployed once the stack's running migration has ended.",
    limit: "10 minutes from the start of the task, or a hook's timeout",
    subject: 'SERVICE',
    text: migrationText,
    override: abortMigration,
  },
  [WaitReason.WAIT_RETIREMENT_START]: {
    code: 'retirement-start',
    meaning: 'A pruned service keeps serving until its successor can start with its data.',
    subject: 'SERVICE',
    text: w =>
      `${KEEPS_SERVING}${w.subject} can start in its place, which requires the image and a node with room`,
    override: removeSooner,
  },
  [WaitReason.WAIT_RETIREMENT_CLIENT]: {
    code: 'retirement-client',
    meaning: 'A pruned service keeps serving while a revision of another service may use it.',
    subject: 'SERVICE',
    limit: '10 minutes, but none with `depends_on`',
    text: w =>
      `${KEEPS_SERVING}${w.subject} no longer runs, or may roll back to, a revision that may use it${w.detail && ` (${w.detail})`}`,
    override: removeSooner,
  },
  [WaitReason.WAIT_RETIREMENT_GROUP]: {
    code: 'retirement-group',
    meaning: 'A pruned service keeps serving until its group can spare it.',
    subject: 'TASK',
    text: w => `${KEEPS_SERVING}its group can spare it (${w.detail})`,
    override: removeSooner,
  },
  [WaitReason.WAIT_PORTS]: {
    code: 'ports',
    meaning: 'A new task gets traffic once it listens on its ports.',
    subject: 'TASK',
    text: w => `waiting for ${w.subject} to listen on its ports: ${w.detail}`,
    override: a => `for its output, run: skein logs ${a.subject}`,
  },
  [WaitReason.WAIT_SECRETS]: {
    code: 'secrets',
    meaning: 'A task starts once its node has received its secrets and configs.',
    subject: 'NODE',
    text: agentText,
    override: () => 'to check that the node is connected, run: skein node ls',
  },
  [WaitReason.WAIT_WRITER]: {
    code: 'writer',
    meaning: 'A task starts once its node is sure that nothing else writes to its data.',
    subject: 'NODE',
    text: agentText,
    override: a => `to list what runs there, run: skein node ps ${a.subject}`,
  },
  [WaitReason.WAIT_FENCE]: {
    code: 'fence',
    meaning: "An exclusive volume is used again once its lost node's lease has expired.",
    subject: 'NODE',
    limit: 'about a minute, unless the host keeps running without its daemon',
    text: w => `waiting for node ${w.subject} to be fenced: ${w.detail}`,
    override: a => `bring back ${a.subject}`,
  },
  [WaitReason.WAIT_WITHDRAWAL]: {
    code: 'withdrawal',
    meaning: 'A task gets its stop signal once every node has stopped sending requests to it.',
    subject: 'NODE',
    limit: '30 seconds, and then those of `old-task`',
    isRoutine: true,
    text: oldTaskText,
    override: () => 'to find a node that does not respond, run: skein node ls',
  },
  [WaitReason.WAIT_JOINT_STOP]: {
    code: 'joint-stop',
    meaning: 'The users of a changed network or volume stop only once their new images are pulled.',
    subject: 'SERVICE',
    text: w => `waiting with the old tasks running, because ${w.detail}`,
    override: () => 'to change the image or undo the change, edit the file and deploy it again',
  },
  [WaitReason.WAIT_STOP_ORDER]: {
    code: 'stop-order',
    meaning: 'When a stack is stopped, a service stops after the services that depend on it.',
    subject: 'SERVICE',
    limit: "2 minutes plus the dependents' drain waits and stop grace periods",
    isRoutine: true,
    text: w => `waiting for the services that depend on ${w.subject} to stop`,
    override: () => 'to end it sooner, kill their containers',
  },
  [WaitReason.WAIT_START_ORDER]: {
    code: 'start-order',
    meaning:
      'When a stack is started, a service starts once the conditions in its `depends_on` are met.',
    subject: 'SERVICE',
    limit: '2 minutes',
    isRoutine: true,
    text: w => `waiting for its dependencies to start: ${w.detail}`,
    override: a => `for the cause, run: skein why ${a.subject}`,
  },
  [WaitReason.WAIT_EARLIER_RUN]: {
    code: 'earlier-run',
    meaning: "A job's queued run starts once the current run has finished.",
    subject: 'SERVICE',
    isRoutine: true,
    text: () => 'waiting for the current run to finish',
    override: a => `to see that run, run: skein job history ${a.service}`,
  },
  [WaitReason.WAIT_WATCH]: {
    code: 'watch',
    meaning:
      'A completed update can still fail. Only `--wait-watch` waits for the end of the watch.',
    subject: 'SERVICE',
    limit: '1 minute or `monitor`, or longer if another service has taken over a route',
    isRoutine: true,
    text: w => `the managers keep watching ${w.subject} for crashes and 5xx responses`,
    override: () => 'to return sooner, omit --wait-watch',
  },
  [WaitReason.WAIT_AUTOSCALING]: {
    code: 'autoscaling',
    meaning: 'The number of replicas does not follow the load.',
    subject: 'SERVICE',
    isRoutine: true,
    text: w => w.detail,
    override: () => 'remove the cause, or change the autoscaling settings',
  },
  [WaitReason.WAIT_GIT_QUEUE]: {
    code: 'git-queue',
    meaning: "A pushed commit is deployed after the previous commit's build and deploy.",
    subject: 'STACK',
    limit: '10 minutes for a deploy',
    isRoutine: true,
    text: w => `waiting for the previous ${w.detail}`,
    override: a => `to deploy it now, run: skein git sync ${a.service}`,
  },
  [WaitReason.WAIT_STACK_MIGRATION]: {
    code: 'stack-migration',
    meaning: 'An atomic deploy is rolled back once its running migration has ended.',
    subject: 'SERVICE',
    limit: "10 minutes from the start of the task, or a hook's timeout",
    text: migrationText,
    override: abortMigration,
  },
  [WaitReason.WAIT_STACK_OUTCOME]: {
    code: 'stack-outcome',
    meaning:
      'A deploy or its rollback ends once each of its services, handovers and network moves has.',
    subject: 'STACK',
    isRoutine: true,
    text: w => `waiting for the outcome of ${w.detail} of ${w.subject}`,
    override: a => `for its state, run: skein stack history ${a.subject}`,
  },
  [WaitReason.WAIT_STACK_REMOVAL]: {
    code: 'stack-removal',
    meaning: "A removed stack's networks, secrets and configs are deleted once no task uses them.",
    subject: 'STACK',
    isRoutine: true,
    text: w => `waiting for the removal of ${w.detail}`,
    override: () =>
      'they are removed when the last task that uses them stops; to list the active tasks, run: skein ps',
  },
  [WaitReason.WAIT_SEED]: {
    code: 'seed',
    meaning:
      'A deploy copies local files into a volume once the volume and its node are available.',
    subject: 'VOLUME',
    limit: '2 minutes',
    text: w => `waiting: ${w.detail}`,
    override: () => 'to cancel, press Ctrl-C',
  },
  [WaitReason.WAIT_BUNDLE_COPY]: {
    code: 'stack-files',
    meaning: "A deploy continues once a second node has a copy of the project's files.",
    subject: 'STACK',
    limit: '15 minutes',
    isRoutine: true,
    text: w => `waiting for a second node to copy the files of ${w.subject}`,
    override: () => 'to check the nodes, run: skein node ls',
  },
  [WaitReason.WAIT_COMMAND]: {
    code: 'command',
    meaning: 'A one-off command starts once a node has prepared its container.',
    subject: 'SERVICE',
    isRoutine: true,
    text: w => `waiting: ${w.detail}`,
    override: () => 'to cancel the command, press Ctrl-C',
  },
  [WaitReason.WAIT_OPERATION]: {
    code: 'operation',
    meaning: 'A job, backup or restore is doing its work.',
    subject: 'SERVICE',
    isRoutine: true,
    text: w => w.detail,
    override: () => 'to leave it running in the background, press Ctrl-C',
  },
  [WaitReason.WAIT_DRAIN_START]: {
    code: 'drain-start',
    meaning: "A drain moves a node's tasks once all of its volumes have moved.",
    subject: 'NODE',
    isRoutine: true,
    text: () => 'waiting for the drain to start',
    override: a => `to cancel the drain, run: skein node drain --cancel ${a.subject}`,
  },
  [WaitReason.WAIT_REBALANCE]: {
    code: 'rebalance',
    meaning: 'A rebalance starts more moves once the earlier ones have ended.',
    subject: 'TASK',
    isRoutine: true,
    text: w => `waiting for ${w.detail} to move`,
    override: a => `for the cause, run: skein why ${a.subject}`,
  },
  [WaitReason.WAIT_DEMOTION]: {
    code: 'demotion',
    meaning: 'A demoted node leaves the managers, and then stops its own manager.',
    subject: 'NODE',
    isRoutine: true,
    text: w => `waiting for ${w.subject} to ${w.detail}`,
    override: () => 'to check the managers, run: skein manager status',
  },
  [WaitReason.WAIT_CA_ROTATION]: {
    code: 'ca-rotation',
    meaning: 'A rotation of the root CA ends once every node has a new certificate.',
    subject: 'NODE',
    isRoutine: true,
    text: w => `waiting for these nodes to switch to the new root CA: ${w.subject}`,
    override: () =>
      'the rotation continues when the nodes reconnect; to remove a node that is permanently down, run: skein node rm NODE',
  },
  [WaitReason.WAIT_RENUMBERING]: {
    code: 'renumbering',
    meaning: "A network's previous subnet is released once its last task has stopped.",
    subject: 'NETWORK',
    isRoutine: true,
    text: w => `waiting for the tasks in the previous subnet of ${w.subject} to stop`,
    override: () => 'to check for nodes that are down, run: skein node ls',
  },
  [WaitReason.WAIT_ENCRYPTION]: {
    code: 'encryption',
    meaning: 'Each step of encrypting a network begins once all its nodes have taken the last one.',
    subject: 'NODE',
    isRoutine: true,
    text: w => `waiting for these nodes to take the next step of the encryption: ${w.subject}`,
    override: () =>
      'to see their problems, run: skein net doctor; to remove a node that is permanently down, run: skein node rm NODE',
  },
  [WaitReason.WAIT_NODE_READY]: {
    code: 'node-ready',
    meaning: 'Adding or upgrading a host ends once its node is ready.',
    subject: 'NODE',
    limit: "the command's `--timeout`",
    isRoutine: true,
    text: w => `waiting for ${w.subject} to become ready: ${w.detail}`,
    override: () => 'to check the node, run: skein node ls',
  },
  [WaitReason.WAIT_QUORUM]: {
    code: 'quorum',
    meaning: '`skein upgrade` restarts a manager only while the others are healthy.',
    subject: 'NODE',
    limit: '30 seconds',
    text: w => `waiting for ${w.subject} to be healthy: ${w.detail}`,
    override: () => 'for details, run: skein manager status',
  },
  [WaitReason.WAIT_SURVIVORS]: {
    code: 'survivors',
    meaning: 'After a cluster restore, the surviving nodes of a network connect together.',
    subject: 'NODE',
    text: w => `waiting for ${w.subject} to rejoin the restored cluster`,
    override: () =>
      'surviving nodes that share a network keep serving, and connect together once each has rejoined, runs its daemon and is not held',
  },
  [WaitReason.WAIT_RESTORE_HOLD]: {
    code: 'restore-hold',
    meaning: 'After a cluster restore, a node with newer work connects once a user releases it.',
    subject: 'NODE',
    text: () => 'held because it may run or use containers that are newer than the restored backup',
    override: a =>
      `deploy again what has changed since the backup; then, to let the node connect and stop its newer containers, run on a manager: skein node update --label-rm ${RESTORE_HOLD_LABEL} ${a.subject}`,
  },
  [WaitReason.WAIT_FAILOVER]: {
    code: 'failover',
    meaning: 'A volume with a failover policy is restored on another node after a delay.',
    subject: 'VOLUME',
    limit: "the policy's `after` (2 minutes), and that of `fence`",
    text: w => `volume ${w.subject} will fail over once the node has been lost for ${w.detail}`,
    override: a => `to fail over sooner, run: skein volume failover ${a.subject}`,
  },
  [WaitReason.WAIT_BLOCKED_FAILOVER]: {
    code: 'blocked-failover',
    meaning: 'A failover is due, but is impossible or could lose more than its policy allows.',
    subject: 'VOLUME',
    text: w => `volume ${w.subject} cannot fail over: ${w.detail}`,
    override: a => `restore the node, or see: skein volume inspect ${a.subject}`,
  },
  [WaitReason.WAIT_CERTIFICATE_ORDER]: {
    code: 'certificate-order',
    meaning: 'A certificate is ordered once the cluster is below its limit of recent orders.',
    subject: 'DOMAIN',
    text: w => `waiting to be ordered: ${w.detail}`,
    override: () => 'to serve the name sooner, give its route a certificate from a secret',
  },
  [WaitReason.WAIT_OTHER]: {
    code: 'other',
    meaning: 'A manager of another release has stored the wait, and only its message is known.',
    subject: 'SERVICE',
    text: w => w.detail || `waiting for ${w.subject}`,
    override: () => '',
  },
}
