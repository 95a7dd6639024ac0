// Lists the current alerts with their delivery state.
import type { Alert, AlertChannel, ListAlertsResponse } from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { userOf } from '../../access/principal.ts'
import { type Condition, conditionsOf, isCritical, isUnknown } from '../../alerts/conditions.ts'
import { isOpen } from '../../alerts/decide.ts'
import { receivers } from '../../alerts/loop.ts'
import { folded, selected, silencedUntil, unfolded } from '../../alerts/select.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { alertProblems, leaderProblems } from '../cluster/problems.ts'
import type { ControlDeps } from '../deps.ts'
import { activeSilences } from './silences.ts'

/** The delivery states. An alert has the first one that any of its channels has. */
const STATES = ['failing', 'queued', 'sent', 'pending'] as const

export async function listAlerts(
  deps: ControlDeps,
  _request: object,
  caller: Caller,
): Promise<ListAlertsResponse> {
  const ofLeader = conditionsOf(await leaderProblems(deps), [])
  const current = await alertProblems(deps)
  const nowMs = deps.clock.now()
  return deps.store.view(tx => {
    const rights = userOf(tx, caller, nowMs)?.rights
    const isLimited = rights !== undefined && !rights.allowsAllStacks('view')
    const mayView = (owner: string): boolean =>
      !isLimited || (owner !== '' && rights.allows('view', owner))
    const conditions =
      deps.conditions?.(tx, current) ?? conditionsOf(current.problems, current.routes)
    const shown = (isLimited ? unfolded : folded)(conditions).filter(each => mayView(each.owner))
    const silences = activeSilences(tx, nowMs)
    const channels = receivers(tx).map(channel => {
      const chosen = channel.spec ? selected(channel.id, channel.spec, conditions) : []
      return { channel, keys: new Set(chosen.map(({ key }) => key)) }
    })
    const alertOf = (condition: Condition): Alert => {
      const { key, item, cause } = condition
      const deliveries = channels.flatMap(({ channel, keys }) => {
        const sentAs = [key, cause?.key ?? ''].find(each => keys.has(each))
        return sentAs ? { channel: nameOf(channel), state: deliveryState(channel, sentAs) } : []
      })
      const silencedUntilMs = silencedUntil(silences, condition, nowMs)
      const worst = STATES.find(state => deliveries.some(each => each.state === state))
      const told = channels.flatMap(({ channel }) => channel.open).find(each => each.key === key)
      return {
        key,
        item: { ...item, sinceMs: told?.item?.sinceMs || item.sinceMs },
        state: silencedUntilMs > 0 ? 'silenced' : (worst ?? 'no channel'),
        silencedUntilMs,
        deliveries: isLimited ? [] : deliveries,
      }
    }
    // Each manager reports these itself, and cannot store that it has.
    const blocking = ofLeader.map(each => ({
      ...alertOf(each),
      ...(channels.length > 0 && { state: 'unrecorded' }),
    }))
    const alerts = [...blocking, ...shown.map(alertOf)]
    alerts.sort((a, b) => Number(isUrgent(b)) - Number(isUrgent(a)))
    const past = recovering(tx, conditions).filter(({ item }) => mayView(item?.stack ?? ''))
    return { alerts: [...alerts, ...past], silences: isLimited ? [] : silences }
  })
}

function isUrgent({ item }: Alert): boolean {
  return item !== null && isCritical(item)
}

function deliveryState(channel: AlertChannel, key: string): (typeof STATES)[number] {
  const record = channel.open.find(each => each.key === key && isOpen(each))
  if (!record) return 'pending'
  if (!channel.queue.some(({ timeMs }) => timeMs === record.queuedAtMs)) return 'sent'
  return channel.failingSinceMs > 0 ? 'failing' : 'queued'
}

/** The alerts whose problems are gone, but have not been reported as resolved. */
function recovering(tx: ReadTx, conditions: readonly Condition[]): readonly Alert[] {
  const present = new Set(conditions.map(({ key }) => key))
  const open = tx.list('channel').flatMap(channel => channel.open.filter(isOpen))
  return [...new Map(open.map(({ key, item }) => [key, item]))]
    .filter(([key]) => !present.has(key) && !isUnknown(tx, key))
    .map(([key, item]) => ({ key, item, state: 'recovering', silencedUntilMs: 0, deliveries: [] }))
}
