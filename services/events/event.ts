// Renders event messages from an event's kind, action and fields. Managers store the result in
// `message` and `cause`, which the CLI and the Docker API display.
import {
  CauseCode,
  type Event,
  type EventCause,
  type EventFields,
  TaskState,
} from '../../proto/index.ts'
import { pluralize } from '../format/counted.ts'
import { stateName } from '../task/task.ts'

/** Renders the message of an event. Returns '' if the action needs no message. */
export function eventMessage(kind: string, action: string, fields: EventFields): string {
  const { from, to, detail, summary } = fields
  if (action === 'autoscale') return `${size(from)} → ${size(to)}: ${detail}`
  if (kind === 'service' && to !== '') return from === '' ? size(to) : `${size(from)} → ${size(to)}`
  if (kind === 'task' && action === 'stop')
    return `desired state is ${to}${detail && `; stopping before its replacement starts: ${detail}`}`
  if (kind === 'task' && action === 'move') return `to ${to}`
  if (action === 'evict') return `${pluralize(Number(to), 'task')} of lower priority from ${from}`
  if (action === 'deployed') return `revision ${to}`
  if (action === 'withdraw') return `${detail} did not acknowledge in time`
  if (action === 'set-aside') return `previous data of ${from} on ${to}`
  if (to !== '') return `${from || 'backup'} → ${to}${detail && `: ${detail}`}`
  return summary || detail
}

/**
 * Formats a service's size for an event message.
 * @param value a replica count, or the name of a service mode that has no replica count
 */
function size(value: string): string {
  return Number.isInteger(Number(value)) ? pluralize(Number(value), 'replica') : value
}

/** Returns the event's message without the parts that repeat actionText(). */
export function eventDetail({ action, message, fields }: Event): string {
  if (!fields) return message
  const isPlainStop = action === 'stop' && fields.to === stateName(TaskState.SHUTDOWN)
  return fields.summary !== '' || (isPlainStop && fields.detail === '') ? fields.detail : message
}

/** Describes the cause of an event as a clause that can follow "because". */
export function causeText(cause: EventCause): string {
  return CAUSES[cause.code](cause)
}

const CAUSES: Readonly<Record<CauseCode, (cause: EventCause) => string>> = {
  [CauseCode.CAUSE_REPLACEMENT]: ({ name }) => `it replaces task ${name}`,
  [CauseCode.CAUSE_TASK_ENDED]: ({ name, state, detail }) =>
    `task ${name} ${ending(state)}${detail && `: ${detail}`}`,
  [CauseCode.CAUSE_MOVED]: ({ detail }) => detail,
  [CauseCode.CAUSE_SLOT_TAKEN]: () => 'its slot was assigned to another task',
  [CauseCode.CAUSE_CANARY]: ({ name }) => `it is a canary of service ${name}`,
  [CauseCode.CAUSE_SCALED]: cause =>
    dueText(cause) || `service ${cause.name} requires ${pluralize(cause.count, 'task')}`,
  // The name belongs to a global service or to a standalone container.
  [CauseCode.CAUSE_GLOBAL]: cause => dueText(cause) || `${cause.name} requires a task on this node`,
  [CauseCode.CAUSE_SERVICE_UPDATED]: ({ name }) => `service ${name} was updated`,
  [CauseCode.CAUSE_SERVICE_REMOVED]: ({ name }) => `service ${name} was removed`,
  [CauseCode.CAUSE_CONTAINER_REMOVED]: ({ name }) => `container ${name} was removed`,
  [CauseCode.CAUSE_CONTAINER_MOVED]: ({ name }) => `container ${name} moved to another node`,
  [CauseCode.CAUSE_NODE_REMOVED]: ({ name }) => `node ${name} was removed`,
  [CauseCode.CAUSE_NODE_DOWN]: ({ name }) => `node ${name} is down`,
  [CauseCode.CAUSE_NODE_DRAINED]: ({ name }) => `node ${name} is drained`,
  [CauseCode.CAUSE_STACK_STOPPED]: () => 'its stack was stopped',
  [CauseCode.CAUSE_STACK_STARTED]: () => 'its stack was started',
  [CauseCode.CAUSE_EVICTED]: ({ name }) => `a task of higher priority needed room on node ${name}`,
}

function dueText({ name, detail }: EventCause): string {
  return detail && `job ${name} is due on its schedule "${detail}"`
}

function ending(state: TaskState): string {
  if (state === TaskState.FAILED) return 'failed'
  return state === TaskState.COMPLETE ? 'ended' : `was ${stateName(state)}`
}

/** Describes an action as a phrase that can follow the object's name in a sentence. */
export function actionText(action: string): string {
  return ACTIONS[action] ?? action
}

const ACTIONS: Readonly<Record<string, string>> = {
  create: 'created',
  update: 'changed',
  remove: 'removed',
  'update-begin': 'update started',
  'update-complete': 'update completed',
  'update-pause': 'update paused',
  'update-resume': 'update resumed',
  'rollback-begin': 'rollback started',
  'rollback-complete': 'rolled back',
  'rollback-pause': 'rollback paused',
  promoted: 'rollout completed',
  reverted: 'new revision rolled back',
  autoscale: 'autoscaled',
  'stack-stop': 'stopped with its stack',
  'stack-start': 'started with its stack',
  'volume-lost': 'lost an anonymous volume',
  'data-unmounted': 'no longer mounts its data',
  assign: 'placed',
  running: 'started',
  complete: 'finished',
  stop: 'stopping',
  shutdown: 'stopped',
  move: 'moves',
  stay: 'stays',
  evict: 'evicts',
  promote: 'promoted',
  demote: 'demoted',
  'manager-abandoned': 'stopped being a manager while unreachable',
  lead: 'became the leader',
  suspect: 'stopped responding',
  'rotate-token': 'join tokens replaced',
  'rotate-root': 'root certificate replaced',
  'renew-site-authority': 'site authority renewed',
  issue: 'issued',
  renew: 'renewed',
  'issue-failed': 'could not be issued',
  'renew-failed': 'could not be renewed',
  'finish-upgrade': 'upgrade finished',
  'copies-missing': 'image or project files have too few copies',
  'copies-complete': 'image and project files have all copies',
  'backup-failed': 'backup failed',
  'backup-damaged': 'backups are damaged',
  'backup-late': 'backup is overdue',
  'backup-postponed': 'backup was postponed',
  'backup-copies-missing': 'backup has too few copies',
  'backup-copies-complete': 'backup has all copies',
  failover: 'failed over',
  'failover-blocked': 'cannot fail over',
  'deploy-failed': 'deploy failed',
  'deploy-rolled-back': 'deploy rolled back',
  'move-failed': 'move failed',
  'restore-failed': 'restore failed',
  'data-missing': 'data is missing',
  'data-abandoned': 'data given up',
  'data-available': 'can be used again',
  'set-aside': 'data set aside',
  checkpoint: 'checkpoint taken',
  'checkpoint-failed': 'checkpoint failed',
  'checkpoint-removed': 'checkpoint removed',
  'data-rollback-begin': 'rollback with data started',
  'data-rollback-complete': 'rolled back with data',
  'data-rollback-abandoned': 'rollback with data cancelled',
  cloned: 'sealed copy started',
  'clone-failed': 'sealed copy failed',
}
