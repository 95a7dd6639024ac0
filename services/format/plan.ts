// The wording of a deploy's plan, for the CLI, the console and Git links.
import {
  type DataLocation,
  type DeployStackResponse,
  type ServiceEffects,
  StackChange,
  type StackStep,
  type StepMark,
  ServiceEffectsGap as Gap,
} from '../../proto/index.ts'
import { HOLD_LIMIT_MS } from '../routes/route-hold.ts'
import { namesText, pluralize } from './counted.ts'

// The names of the enum values in numeric order, as JSON output has them.
export const MARK_NAMES = ['interruption', 'data-left-behind', 'second-writer'] as const
export const ORDER_NAMES = [
  'no-restart',
  'start',
  'start-first',
  'stop-first',
  'by-member',
  'stop',
] as const
export const FAILURE_NAMES = [
  'not-watched',
  'falls-back',
  'rolls-back',
  'stack-rolls-back',
  'new-service',
  'no-working-revision',
  'data-may-be-migrated',
  'migration-runs',
  'continues',
  'handed-over',
  'files-changed',
] as const

const ORDERS: Readonly<Record<(typeof ORDER_NAMES)[number], string>> = {
  'no-restart': 'no restart',
  start: 'starts',
  'start-first': 'start-first',
  'stop-first': 'stop-first',
  'by-member': 'member by member',
  stop: 'stops',
}

const FAILURES: Readonly<Record<(typeof FAILURE_NAMES)[number], string>> = {
  'not-watched': '',
  'falls-back': 'a failure rolls the failed tasks back',
  'rolls-back': 'a failure rolls the service back',
  'stack-rolls-back': 'a failure rolls the whole stack back',
  'new-service': 'no automatic rollback (new service)',
  'no-working-revision': 'no automatic rollback (no working revision)',
  'data-may-be-migrated': 'no automatic rollback once the new image has run on the data',
  'migration-runs': 'no automatic rollback once the migration has run',
  continues: 'no automatic rollback (failure_action: continue)',
  'handed-over': 'possibly no automatic rollback once another service has taken over',
  'files-changed':
    'no automatic rollback (only a rollback of the stack restores the changed files)',
}

/** Returns the text that follows the name of a step's object. */
export function stepSummary(step: StackStep): string {
  if (step.kind === 'path' || step.kind === 'group') return step.location
  switch (step.change) {
    case StackChange.NEW_VERSION:
      return `new content as ${step.versionName}`
    case StackChange.LEFT_OVER:
      return `${leftOverReason(step)}; use --prune to remove it`
    case StackChange.KEEP:
      if (step.kind !== 'service') return ''
      return step.replacesTasks ? 'same settings; tasks will be replaced' : 'unchanged'
    case StackChange.TAKE_OUT:
      return step.kind === 'service' ? '' : 'once it is no longer in use'
    case StackChange.CHANGE:
      return step.replacesTasks ? 'tasks will be replaced' : ''
    case StackChange.ADD:
      return ''
  }
}

export function leftOverReason({ kind, isInactive }: StackStep): string {
  if (!isInactive) return 'no longer in the compose file'
  return kind === 'service' ? 'its profile is not active' : 'no active service uses it'
}

/** What the wording of a step needs to know about its plan. */
export interface PlanContext {
  /** The command that undoes the deploy with its data, if it takes a checkpoint. */
  readonly dataRollback?: string | undefined
  /** Whether the plan is that of a rollback with data. */
  readonly restoresData?: boolean
}

/** Says what happens to a service, and where its data is. */
export function effectLines({ effects }: StackStep, plan: PlanContext): readonly string[] {
  if (!effects) return []
  return [
    orderText(effects, plan),
    heldText(effects),
    effects.data.length > 0 ? `data: ${effects.data.map(locationText).join('; ')}` : '',
    updatedTagText(effects),
  ].filter(Boolean)
}

export function holdsRequests({ interrupts, gap }: ServiceEffects): boolean {
  return !interrupts && gap === Gap.HELD
}

export function heldText(effects: ServiceEffects): string {
  return holdsRequests(effects)
    ? `requests are held until the new task is ready, and fail only after waiting ${HOLD_LIMIT_MS / 1_000} s`
    : ''
}

export function updatedTagText({ updatedTag }: ServiceEffects): string {
  return updatedTag && `${updatedTag} now resolves to a newer image`
}

/** Says in which order the tasks are replaced, and what happens after a failure. */
export function orderText(
  effects: ServiceEffects,
  { dataRollback, restoresData }: PlanContext,
): string {
  if (effects.awaitsTrigger) return 'does not run until it is triggered'
  const { orderReason, interrupts, gap, onFailure } = effects
  const order = ORDER_NAMES[effects.order]
  const isUpdate = order === 'start-first' || order === 'stop-first' || order === 'by-member'
  const failure = FAILURE_NAMES[onFailure]
  const isDueToData = failure === 'data-may-be-migrated' || failure === 'migration-runs'
  const parts = [
    orderReason === '' ? ORDERS[order] : `${ORDERS[order]}, because ${orderReason}`,
    isUpdate && !interrupts && !gap ? 'no interruption' : '',
    !interrupts && gap === Gap.UNNOTICED ? 'no known clients' : '',
    restoresData && failure === 'no-working-revision'
      ? 'no automatic rollback once the data is restored'
      : FAILURES[failure],
    dataRollback && isDueToData ? `to roll back with data, run: ${dataRollback}` : '',
  ]
  return parts.filter(Boolean).join('; ')
}

export function markText({ kind, text }: StepMark): string {
  return `${MARK_NAMES[kind].replaceAll('-', ' ')}: ${text}`
}

function locationText({ kind, name, nodes }: DataLocation): string {
  const what = kind === 'anonymous' ? `anonymous volume at ${name}` : `${kind} ${name}`
  return nodes.length > 0 ? `${what} on ${namesText(nodes)}` : what
}

/**
 * Separates the warnings that this deploy causes from those that the previous deploy also had. A
 * warning that a mark repeats is left out; the leader sends both for clients that print no marks.
 */
export function planWarnings({
  steps,
  warnings,
  standingWarnings,
}: Pick<DeployStackResponse, 'steps' | 'warnings' | 'standingWarnings'>): {
  readonly caused: readonly string[]
  readonly standing: readonly string[]
} {
  const marks = steps.flatMap(step => step.marks.map(it => `${step.kind} ${step.name}: ${it.text}`))
  const omitted = new Set([...standingWarnings, ...marks])
  return { caused: warnings.filter(text => !omitted.has(text)), standing: standingWarnings }
}

export function standingCountText(count: number): string {
  return `${pluralize(count, 'warning')} unchanged since the last deploy`
}
