// Creates and formats waits. Decisions are based on a wait's fields, and never on its text.
// @see docs/design/waits.md
import { type Wait, WaitReason } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { formatDuration } from '../resource/parse.ts'
import { WAIT_REASONS, type WaitDescription } from './reasons.ts'

/** A subject that has made progress more recently is taking the normal course of a change. */
const LASTING_MS = 20_000

export interface WaitFacts extends Partial<Pick<Wait, 'detail' | 'deadlineMs' | 'progressAtMs'>> {
  readonly subject: string
  /** The service that is held up. Defaults to the subject. */
  readonly service?: string
  /** The number of a group's members that would be down. */
  readonly count?: number
}

export function waitOf(reason: WaitReason, facts: WaitFacts): Wait {
  const { subject, service = subject, count = 0 } = facts
  const { detail = '', deadlineMs = 0, progressAtMs = 0 } = facts
  const names = { service: shellQuote(service), subject: shellQuote(subject), count: `${count}` }
  const override = describeWait(reason).override(names)
  return { reason, subject, detail, deadlineMs, override, progressAtMs }
}

/** A newer manager may send a reason that this release does not have. */
export function describeWait(reason: WaitReason): WaitDescription {
  return WAIT_REASONS[reason] ?? WAIT_REASONS[WaitReason.WAIT_OTHER]
}

/**
 * The only formatter of waits.
 * @param nowMs adds the time that is left. It is omitted for text that is stored or compared.
 */
export function waitText(wait: Wait, nowMs?: number): string {
  const leftS = nowMs === undefined ? 0 : Math.ceil((wait.deadlineMs - nowMs) / 1_000)
  const limit = leftS > 0 ? ` (at most ${formatDuration(leftS * 1_000)} more)` : ''
  const text = `${waitCause(wait)}${limit}`
  return wait.override === '' ? text : `${text}; ${wait.override}`
}

/** Returns the first part of waitText(), for a display that has its own place for the override. */
export function waitCause(wait: Wait): string {
  return describeWait(wait.reason).text(wait)
}

/** Whether every change waits like this. */
export function isRoutine({ reason }: Wait): boolean {
  return describeWait(reason).isRoutine === true
}

/** Whether a wait is more than the normal course of a change, and is therefore stored. */
export function isLasting(wait: Wait, nowMs: number): boolean {
  if (isRoutine(wait)) return false
  return wait.progressAtMs === 0 || nowMs - wait.progressAtMs >= LASTING_MS
}

/** Returns the wait as the store keeps it, or null if it is not lasting. */
export function waitToStore(wait: Wait | undefined, nowMs: number): Wait | null {
  return wait && isLasting(wait, nowMs) ? { ...wait, progressAtMs: 0 } : null
}

/**
 * Returns the text that is stored beside a wait, which is then reported. Peers that lack the wait's
 * reason, or word it differently, print this text.
 */
export function storedWaitText(wait: Wait | null | undefined): string {
  return wait ? waitText(wait) : ''
}
