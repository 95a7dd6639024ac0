// The wording, limit and override of every reason to wait. docs/reference/waits.md is generated
// from this table.
import { type Wait, WaitReason } from '../../proto/index.ts'
import { GROUP_LIMIT_LABEL } from './group-settings.ts'

/** The arguments of an override's command, quoted for the shell. */
export interface OverrideArguments {
  /** The service that is held up. */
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
  readonly subject: 'TASK' | 'SERVICE' | 'NODE' | 'VOLUME' | 'STACK'
  /** The manual's description of the deadline. Unset if the wait never expires. */
  readonly limit?: string
  /** Set if every change waits like this, so that the wait is neither stored nor a problem. */
  readonly isRoutine?: true
  text(wait: Wait): string
  override(names: OverrideArguments): string
}

const rollBack = ({ service }: OverrideArguments): string =>
  `to undo the update, run: skein service rollback ${service}`
const raiseLimit = ({ service, count }: OverrideArguments): string =>
  `skein service update --label-add ${GROUP_LIMIT_LABEL}=${count} ${service}`

export const WAIT_REASONS: Readonly<Record<WaitReason, WaitDescription>> = {
  [WaitReason.WAIT_START]: {
    code: 'start',
    meaning: 'An old task keeps running until its replacement is ready to take over.',
    subject: 'TASK',
    isRoutine: true,
    text: w => `waiting for the new task of ${w.subject} to start`,
    override: rollBack,
  },
  [WaitReason.WAIT_TURN]: {
    code: 'turn',
    meaning: 'An update replaces only as many tasks at a time as its parallelism allows.',
    subject: 'TASK',
    isRoutine: true,
    text: w => `waiting for the update to reach ${w.subject}`,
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
    isRoutine: true,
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
    override: a => `repair the node or, if it is gone, run: skein node rm --force ${a.subject}`,
  },
  [WaitReason.WAIT_LOST_NODE]: {
    code: 'lost-node',
    meaning: 'An update cannot replace a task that only an unavailable node can run.',
    subject: 'NODE',
    text: () =>
      'waiting for a node that is down or unable to run tasks: it may still be serving, and no other node can take over',
    override: a =>
      `bring back ${a.subject} or, to give up its task, run: skein node drain ${a.subject}`,
  },
  [WaitReason.WAIT_DAEMON]: {
    code: 'daemon',
    meaning: 'An old task keeps running for a host that serves traffic without its daemon.',
    subject: 'TASK',
    text: () =>
      'waiting for a node whose daemon is not running: its host would keep sending requests to the old task',
    override: () =>
      'start the daemon or, to continue without that node, run: skein node update --availability pause NODE',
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
    override: a => `drain the node to continue without them: skein node drain ${a.subject}`,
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
    override: a => `to interrupt it, run: skein service rm ${a.service}`,
  },
  [WaitReason.WAIT_OTHER]: {
    code: 'other',
    meaning: 'A manager of another release has stored the wait, and only its message is known.',
    subject: 'SERVICE',
    text: w => w.detail || `waiting for ${w.subject}`,
    override: () => '',
  },
}
