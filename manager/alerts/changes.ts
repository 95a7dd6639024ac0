// Turns the events of completed changes into items. An event's details may quote a container's
// output, so they are never copied.
import { type AlertItem, type Event, GitState, type Revision } from '../../proto/index.ts'
import { sanitizeLine, shellQuote } from '../../runtime/text.ts'
import { clusterProblem } from '../../services/status/leader.ts'
import { rolledBackText } from '../../services/status/updates.ts'
import type { ReadTx } from '../state/store/types.ts'
import { revisionId } from '../revisions/history.ts'
import { AFFECTED_MAX, itemOf } from './conditions.ts'
import { revisionsOf } from '../revisions/stacks.ts'
import { withUndo } from '../../services/status/checkpoints.ts'
import { revisionUndoCommand, serviceUndoCommand } from '../data/checkpoints/advice.ts'

export interface CompletedChange {
  readonly version: number
  readonly owner: string
  readonly item: AlertItem
  /** Whether only channels with `deploys` receive it. */
  readonly isRoutine: boolean
  /** Whether it is a service's part of a deploy, which only webhooks receive. */
  readonly isDetail?: boolean
}

interface Wording {
  readonly code: string
  /** "info" marks a routine change. */
  readonly severity: 'critical' | 'warning' | 'info'
  readonly message: string
  readonly affected?: readonly string[]
  /** A command that takes the object's name. */
  readonly command: string
  /** The command for a rollback with data, if the failed release has a checkpoint. */
  readonly undo?: string
}

function wordingOf(tx: ReadTx, { kind, action, objectId, fields }: Event): Wording | undefined {
  switch (`${kind} ${action}`) {
    case 'service rollback-complete': {
      const service = tx.get('service', objectId)
      const message = (service && rolledBackText(service)) || ROLLED_BACK.message
      const undo = service ? serviceUndoCommand(tx, service) : ''
      return { ...ROLLED_BACK, message, command: 'service history', undo }
    }
    case 'stack deploy-rolled-back': {
      const isFailed = ({ outcome }: Revision): boolean => Boolean(outcome?.restoredRevision)
      const failed = revisionsOf(tx, objectId).findLast(isFailed)
      const [commit, undo] = [failed?.commit, failed ? revisionUndoCommand(tx, failed) : '']
      if (!commit) return { ...ROLLED_BACK, command: 'stack history', undo }
      const message = `was rolled back, because commit ${commit.slice(0, 7)} failed`
      return { ...ROLLED_BACK, message, command: 'git logs', undo }
    }
    case 'stack deployed': {
      const number = Number(fields?.to)
      // An automatic rollback has its own message.
      if (tx.get('revision', revisionId(objectId, number - 1))?.outcome?.restoredRevision)
        return undefined
      const { commit, outcome } = tx.get('revision', revisionId(objectId, number)) ?? {}
      const message = `was deployed${commit ? ` from commit ${commit.slice(0, 7)}` : ''}, as revision ${number}`
      const affected = outcome?.services.slice(0, AFFECTED_MAX).map(({ name }) => name) ?? []
      return { code: 'deployed', severity: 'info', message, affected, command: 'stack history' }
    }
    case 'volume failover': {
      const message = `failed over from ${fields?.from} to ${fields?.to}; changes since its last backup are lost`
      return { code: 'failed-over', severity: 'critical', message, command: 'volume inspect' }
    }
    case 'service create':
    case 'service update-complete': {
      const service = tx.get('service', objectId)
      if (!service || service.oneOff || service.rollout?.hookOf) return undefined
      const [image] = (service.spec?.task?.container?.image ?? '').split('@')
      const message = `was ${action === 'create' ? 'created' : 'updated'}, with image ${image}`
      return { code: 'deployed', severity: 'info', message, command: 'service ps' }
    }
    default:
      return undefined
  }
}

const ROLLED_BACK = {
  code: 'rolled-back',
  severity: 'warning',
  message: 'was rolled back',
} as const

/**
 * Whether a service's rollback is reported for its whole stack: the stack has been rolled back
 * since it began, or a commit is being rolled out, whose failure is always reported.
 */
function isPartOfStackRollback(tx: ReadTx, events: readonly Event[], end: Event): boolean {
  if (end.action !== 'rollback-complete') return false
  if (tx.byName('link', end.owner)[0]?.attempt?.state === GitState.GIT_ROLLING_OUT) return true
  const isBegin = ({ action, objectId, version }: Event): boolean =>
    action === 'rollback-begin' && objectId === end.objectId && version <= end.version
  const begin = events.findLast(isBegin) ?? end
  return events.some(
    ({ kind, action, name, version }) =>
      `${kind} ${action}` === 'stack deploy-rolled-back' &&
      name === end.owner &&
      version >= begin.version,
  )
}

const DEPLOY_ENDS = ['deployed', 'deploy-failed', 'deploy-rolled-back']

/** Returns the version that wrote the spec of a created or updated service. */
function specVersionOf(tx: ReadTx, events: readonly Event[], end: Event): number | undefined {
  if (end.kind !== 'service' || !['create', 'update-complete'].includes(end.action))
    return undefined
  const latest = tx.get('service', end.objectId)?.meta?.specVersion ?? 0
  const isWrite = ({ action, objectId, version }: Event): boolean =>
    objectId === end.objectId &&
    version <= end.version &&
    (action === 'create' || action === 'update')
  return latest <= end.version ? latest : events.findLast(isWrite)?.version
}

/** Only the lost manager knows whether it has sent `no-leader`, and it can no longer resolve it. */
function abandonedAlert(tx: ReadTx, { name, version }: Event): CompletedChange {
  const message = `had no leader that the former manager ${name} could reach`
  const item = itemOf(clusterProblem(tx.cluster().id, { code: 'no-leader', message, remedy: '' }))
  return { version, owner: '', item: { ...item, state: 'resolved' }, isRoutine: false }
}

export function changesAfter(
  tx: ReadTx,
  events: readonly Event[],
  afterVersion: number,
): readonly CompletedChange[] {
  const ends = Map.groupBy(
    events.filter(({ kind, action }) => kind === 'stack' && DEPLOY_ENDS.includes(action)),
    ({ name }) => name,
  )
  const deploys = new Set(
    tx
      .list('revision')
      .filter(({ announced }) => announced)
      .map(({ meta }) => meta?.specVersion),
  )
  const changes = events.flatMap((event): CompletedChange | [] => {
    if (event.ofCopy) return []
    const ofStack = ends.get(event.owner) ?? []
    if (Math.max(event.version, ofStack.at(-1)?.version ?? 0) <= afterVersion) return []
    const written = specVersionOf(tx, events, event)
    const isDetail = written !== undefined && deploys.has(written)
    // A service's item waits for the end of its deploy, so that they are one message.
    const end = isDetail ? ofStack.find(each => each.version >= written) : event
    const version = end ? Math.max(end.version, event.version) : 0
    if (version <= afterVersion) return []
    if (event.action === 'manager-abandoned') return abandonedAlert(tx, event)
    const wording = event.kind === 'task' ? undefined : wordingOf(tx, event)
    if (!wording || isPartOfStackRollback(tx, events, event)) return []
    const { kind, objectId: id, name, owner, atMs: sinceMs } = event
    const { code, severity, message, command, affected = [], undo = '' } = wording
    const item: AlertItem = {
      state: 'changed',
      severity,
      code,
      kind,
      id,
      name,
      sinceMs,
      affected,
      stack: kind !== 'stack' && owner === name ? '' : owner,
      message: sanitizeLine(message),
      remedy: withUndo(`skein ${command} ${shellQuote(name)}`, undo),
    }
    return { version, owner, item, isRoutine: severity === 'info', isDetail }
  })
  return changes.toSorted((a, b) => a.version - b.version)
}
