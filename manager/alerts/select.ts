// Decides which conditions a channel receives, and in which form.
import type { AlertChannelSpec, AlertItem, AlertSilence } from '../../proto/index.ts'
import { matches } from '../../services/permissions/permissions.ts'
import { ADVISORIES, type Condition, isCritical, withAffected } from './conditions.ts'

/** These block changes to every stack, so every channel and every user learns of them. */
export const BLOCKING_CODES: readonly string[] = ['no-leader', 'leader-disk-full', 'etcd-failing']

/** The view of the whole cluster: a failed node's item names the problems that it has caused. */
export function folded(conditions: readonly Condition[]): readonly Condition[] {
  const effects = Map.groupBy(
    conditions.filter(({ item }) => !ADVISORIES.has(item.code)),
    ({ cause }) => cause?.key,
  )
  return conditions
    .filter(({ cause }) => !cause)
    .map(each => {
      const others = (effects.get(each.key) ?? []).map(({ item }) => item)
      return { ...each, item: withAffected(each.item, others) }
    })
}

/** The view of some stacks, which has no items of nodes: each item names its own cause. */
export function unfolded(conditions: readonly Condition[]): readonly Condition[] {
  return conditions.flatMap(each => {
    const { item, cause } = each
    if (!cause) return each
    if (ADVISORIES.has(item.code)) return []
    const state = cause.item.code === 'node-unable' ? 'cannot start tasks' : 'is not responding'
    const message = `${item.message}; node ${cause.item.name} ${state}`
    return { ...each, item: { ...item, message } }
  })
}

/** Returns the conditions that a channel receives unless they are silenced. */
export function selected(
  channelId: string,
  spec: AlertChannelSpec,
  conditions: readonly Condition[],
): readonly Condition[] {
  if (spec.type === 'heartbeat') return []
  return (spec.stacks.length === 0 ? folded : unfolded)(conditions).filter(
    ({ item, owner }) =>
      item.id !== channelId &&
      hasSeverity(spec, item) &&
      (hasOwner(spec, owner) || BLOCKING_CODES.includes(item.code)),
  )
}

export function hasSeverity({ severity }: AlertChannelSpec, item: AlertItem): boolean {
  return severity !== 'critical' || isCritical(item)
}

export function hasOwner({ stacks }: AlertChannelSpec, owner: string): boolean {
  return stacks.length === 0 || (owner !== '' && stacks.some(each => matches(each, owner)))
}

/** Returns when the silences of the object, its stack and its cause end, or 0 if it has none. */
export function silencedUntil(
  silences: readonly AlertSilence[],
  { item, owner, cause }: Omit<Condition, 'key'>,
  nowMs: number,
): number {
  const names = [item.kind === 'cluster' ? 'cluster' : item.name, owner, cause?.item.name ?? '']
  const ends = silences
    .filter(({ untilMs }) => untilMs > nowMs)
    .filter(({ name }) => names.some(each => each !== '' && matches(name, each)))
    .map(({ untilMs }) => untilMs)
  return Math.max(0, ...ends)
}
