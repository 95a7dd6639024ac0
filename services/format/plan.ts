// The wording of a deploy's plan, for the CLI, the console and Git links.
import {
  type DataLocation,
  type DeployStackResponse,
  type ServiceEffects,
  StackChange,
  type StackStep,
  v1,
} from '../../proto/index.ts'
import { namesText, pluralize } from './counted.ts'

const { Order, OnFailure } = v1.ServiceEffects

const ORDERS: Readonly<Record<ServiceEffects['order'], string>> = {
  [Order.NO_RESTART]: 'no restart',
  [Order.START]: 'starts',
  [Order.START_FIRST]: 'start-first',
  [Order.STOP_FIRST]: 'stop-first',
  [Order.BY_MEMBER]: 'member by member',
  [Order.STOP]: 'stops',
}

const FAILURES: Readonly<Record<ServiceEffects['onFailure'], string>> = {
  [OnFailure.NOT_WATCHED]: '',
  [OnFailure.FALLS_BACK]: 'a failure is undone',
  [OnFailure.ROLLS_BACK]: 'a failure rolls the service back',
  [OnFailure.STACK_ROLLS_BACK]: 'a failure rolls the whole stack back',
  [OnFailure.NEW_SERVICE]: 'a failure is not undone (new service)',
  [OnFailure.NO_WORKING_REVISION]: 'a failure is not undone (no revision to fall back to)',
  [OnFailure.DATA_MAY_BE_MIGRATED]:
    'a failure is not undone once the new version has run on the data',
  [OnFailure.MIGRATION_RUNS]: 'a failure is not undone once the migration has run',
  [OnFailure.CONTINUES]: 'a failure is not undone (failure_action: continue)',
}

/** Returns the text that follows the name of a step's object. */
export function stepSummary(step: StackStep): string {
  if (step.kind === 'path' || step.kind === 'group') return step.location
  switch (step.change) {
    case StackChange.NEW_VERSION:
      return `new content as ${step.versionName}`
    case StackChange.LEFT_OVER:
      return 'no longer in the compose file; use --prune to remove it'
    case StackChange.KEEP:
      return step.kind === 'service' ? 'unchanged' : ''
    case StackChange.TAKE_OUT:
      return step.kind === 'service' ? '' : 'once it is no longer in use'
    case StackChange.CHANGE:
      return step.replacesTasks ? 'tasks will be replaced' : ''
    case StackChange.ADD:
      return ''
  }
}

/** Says what happens to a service, and where its data is. A 0.5 leader reports no effects. */
export function effectLines({ effects }: StackStep): readonly string[] {
  if (!effects) return []
  const { order, orderReason, interrupts, onFailure, updatedTag, data } = effects
  const isUpdate = order !== Order.START && order !== Order.STOP && order !== Order.NO_RESTART
  const parts = [
    orderReason === '' ? ORDERS[order] : `${ORDERS[order]}, because ${orderReason}`,
    isUpdate && !interrupts ? 'no interruption' : '',
    FAILURES[onFailure],
  ]
  return [
    parts.filter(Boolean).join('; '),
    data.length > 0 ? `data: ${data.map(locationText).join('; ')}` : '',
    updatedTag && `${updatedTag} now resolves to a newer image`,
  ].filter(Boolean)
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
