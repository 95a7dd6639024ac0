// Turns the events of completed changes into items. An event's details may quote a container's
// output, so they are never copied.
import { type AlertItem, type Event, GitState, type Revision } from '../../proto/index.ts'
import { sanitizeLine, shellQuote } from '../../runtime/text.ts'
import { rolledBackText } from '../../services/status/updates.ts'
import type { ReadTx } from '../state/store/types.ts'
import { revisionsOf } from '../workloads/stack/history.ts'

export interface CompletedChange {
  readonly version: number
  readonly owner: string
  readonly item: AlertItem
  /** Whether only channels with `deploys` receive it. */
  readonly isRoutine: boolean
}

interface Wording {
  readonly code: string
  /** "info" marks a routine change. */
  readonly severity: 'critical' | 'warning' | 'info'
  readonly message: string
  /** A command that takes the object's name. */
  readonly command: string
}

function wordingOf(tx: ReadTx, { kind, action, objectId, fields }: Event): Wording | undefined {
  switch (`${kind} ${action}`) {
    case 'service rollback-complete': {
      const service = tx.get('service', objectId)
      const message = (service && rolledBackText(service)) || ROLLED_BACK.message
      return { ...ROLLED_BACK, message, command: 'service history' }
    }
    case 'stack deploy-rolled-back': {
      const isFailed = ({ outcome }: Revision): boolean => Boolean(outcome?.restoredRevision)
      const { commit } = revisionsOf(tx, objectId).findLast(isFailed) ?? {}
      if (!commit) return { ...ROLLED_BACK, command: 'stack history' }
      const message = `was rolled back, because commit ${commit.slice(0, 7)} failed`
      return { ...ROLLED_BACK, message, command: 'git logs' }
    }
    case 'volume failover': {
      const message = `failed over from ${fields?.from} to ${fields?.to}; changes since its last backup are lost`
      return { code: 'failed-over', severity: 'critical', message, command: 'volume inspect' }
    }
    case 'service create':
    case 'service update-complete': {
      const service = tx.get('service', objectId)
      if (!service || service.rollout?.hookOf) return undefined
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

export function changesAfter(
  tx: ReadTx,
  events: readonly Event[],
  afterVersion: number,
): readonly CompletedChange[] {
  const start = events.findLastIndex(({ version }) => version <= afterVersion) + 1
  return events.slice(start).flatMap(event => {
    const wording = event.kind === 'task' ? undefined : wordingOf(tx, event)
    if (!wording || isPartOfStackRollback(tx, events, event)) return []
    const { version, kind, objectId: id, name, owner, atMs: sinceMs } = event
    const { code, severity, message, command } = wording
    const item: AlertItem = {
      state: 'changed',
      severity,
      code,
      kind,
      id,
      name,
      sinceMs,
      affected: [],
      stack: kind !== 'stack' && owner === name ? '' : owner,
      message: sanitizeLine(message),
      remedy: `skein ${command} ${shellQuote(name)}`,
    }
    return { version, owner, item, isRoutine: severity === 'info' }
  })
}
