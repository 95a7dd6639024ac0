// Decides what to tell a channel next, by comparing the conditions with what it has been told.
import type {
  AlertChannel,
  AlertChannelSpec,
  AlertItem,
  AlertSilence,
  OpenAlert,
} from '../../proto/index.ts'
import { CLUSTER_NAME } from '../../services/status/problems.ts'
import type { CompletedChange } from './changes.ts'
import { type Condition, isCritical } from './conditions.ts'
import { enqueued } from './queue.ts'
import { BLOCKING_CODES, hasOwner, hasSeverity, selected, silencedUntil } from './select.ts'
import { dueAt, type Sightings } from './sightings.ts'

const RESOLVE_MS = 60_000
const REPEAT_MS = 86_400_000
/** An alert that returns within this time must then be absent for as long to be resolved. */
const FLAPPING_MS = 30 * 60_000
/** These keep a channel within one transaction. */
export const OPEN_MAX = 200
const CHANGES_MAX = 100

const OVERFLOW_KEY = 'cluster//more-problems'
const OVERFLOW: AlertItem = {
  state: 'firing',
  severity: 'critical',
  code: 'more-problems',
  kind: 'cluster',
  id: '',
  name: CLUSTER_NAME,
  stack: '',
  sinceMs: 0,
  affected: [],
  remedy: 'skein status',
  message: `has more than ${OPEN_MAX} problems; the others are sent as these are resolved`,
}

export interface AlertFacts {
  readonly conditions: readonly Condition[]
  readonly sightings: Sightings
  /** Oldest first. */
  readonly changes: readonly CompletedChange[]
  readonly silences: readonly AlertSilence[]
  readonly nowMs: number
  readonly monotonicMs: number
}

/** Returns the channel with a new message queued, or undefined if there is nothing to store. */
export function decide(
  channel: AlertChannel,
  facts: AlertFacts,
  messageId: string,
): AlertChannel | undefined {
  const { spec } = channel
  if (!spec || spec.type === 'heartbeat') return undefined
  const { nowMs, silences } = facts
  const records = new Map(channel.open.map(each => [each.key, each]))
  const items: AlertItem[] = []
  const resolve = (record: OpenAlert): void => {
    records.set(record.key, { ...record, resolvedAtMs: nowMs })
    if (record.item) items.push({ ...record.item, state: 'resolved' })
  }
  const fire = (key: string, item: AlertItem): void => {
    const next = fired(records.get(key), key, item, nowMs)
    if (!next) return
    records.set(key, next.record)
    items.push(next.item)
  }

  const open = channel.open.filter(each => isOpen(each) && each.key !== OVERFLOW_KEY)
  const gone = open.filter(each => isGone(each, facts))
  for (const record of gone) resolve(record)
  const due = selected(channel.id, spec, facts.conditions)
    .filter(each => dueAt(facts.sightings, each) <= facts.monotonicMs)
    .filter(each => silencedUntil(silences, each, nowMs) === 0)
  const added = due.filter(({ key }) => !isOpen(records.get(key)))
  const waiting = new Set(added.slice(OPEN_MAX - open.length + gone.length))
  for (const each of due) if (!waiting.has(each)) fire(each.key, each.item)
  const overflow = records.get(OVERFLOW_KEY)
  if (waiting.size > 0) fire(OVERFLOW_KEY, OVERFLOW)
  else if (overflow && isOpen(overflow) && open.length < OPEN_MAX) resolve(overflow)

  const changes = facts.changes.filter(
    each => each.version > channel.eventVersion && wants(spec, each),
  )
  if (items.length === 0 && changes.length === 0) return undefined
  const audible = changes.filter(
    each => each.item.state === 'resolved' || silencedUntil(silences, each, nowMs) === 0,
  )
  const latest = new Map(audible.map(({ item }) => [`${item.code}/${item.id}`, item]))
  const news = [...latest.values()]
  items.push(...news.slice(-CHANGES_MAX))
  const dropped = Math.max(0, news.length - CHANGES_MAX)
  const message = { id: messageId, timeMs: nowMs, items, dropped }
  return {
    ...channel,
    open: retained([...records.values()], nowMs),
    queue: items.length === 0 ? channel.queue : enqueued(channel.queue, message),
    eventVersion: changes.at(-1)?.version ?? channel.eventVersion,
  }
}

export function isOpen(record: OpenAlert | undefined): boolean {
  return record?.resolvedAtMs === 0
}

function isGone({ key, flapping }: OpenAlert, { sightings, monotonicMs }: AlertFacts): boolean {
  const absentForMs = monotonicMs - (sightings.get(key)?.absentMs ?? Infinity)
  return absentForMs >= (flapping ? FLAPPING_MS : RESOLVE_MS)
}

/** Returns undefined if the channel knows of the alert, and needs no reminder. */
function fired(
  last: OpenAlert | undefined,
  key: string,
  current: AlertItem,
  nowMs: number,
): { readonly record: OpenAlert; readonly item: AlertItem } | undefined {
  const told = isOpen(last) ? last?.item : undefined
  // A failed update can stay paused for days, while the revision before it serves.
  const isNewOutage = told?.code === 'update-paused' && current.code === 'crash-loop'
  const isWorse = told && isCritical(current) && (!isCritical(told) || isNewOutage)
  if (last && told && !isWorse && nowMs - last.queuedAtMs < REPEAT_MS) return undefined
  const hasReturned = last !== undefined && !told && nowMs - last.resolvedAtMs < FLAPPING_MS
  const flapping = hasReturned || (isWorse === true && last?.flapping === true)
  const item = { ...current, sinceMs: told?.sinceMs || current.sinceMs || nowMs }
  const note = `; this keeps happening, so it is resolved only after ${FLAPPING_MS / 60_000} minutes without it`
  return {
    record: { key, item: { ...item, affected: [] }, queuedAtMs: nowMs, resolvedAtMs: 0, flapping },
    item: hasReturned ? { ...item, message: item.message + note } : item,
  }
}

function wants(
  spec: AlertChannelSpec,
  { owner, item, isRoutine, isDetail }: CompletedChange,
): boolean {
  if (isDetail && spec.type !== 'webhook') return false
  if (BLOCKING_CODES.includes(item.code)) return true
  return hasOwner(spec, owner) && (isRoutine ? spec.deploys : hasSeverity(spec, item))
}

function retained(records: readonly OpenAlert[], nowMs: number): readonly OpenAlert[] {
  const recent = records.filter(each => !isOpen(each) && nowMs - each.resolvedAtMs < FLAPPING_MS)
  const resolved = recent.slice(-OPEN_MAX).map(each => ({ ...each, item: null }))
  return [...records.filter(isOpen), ...resolved]
}
