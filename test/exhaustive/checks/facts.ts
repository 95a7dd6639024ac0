// The checks' own reading of tasks and nodes. A product predicate would excuse its own mistakes.
import { isDeepStrictEqual } from 'node:util'
import {
  type Node,
  NodeAvailability,
  type Service,
  type Task,
  TaskState,
} from '../../../proto/index.ts'

/** Records a violation under the name of the check that found it. */
export type ReportViolation = (check: string, detail: string) => void

/** Whether this is the service under test, or one of its peers. */
export const isApp = (service: string): boolean => service.startsWith('app')
export const stateOf = (task: Task): TaskState => task.status?.state ?? TaskState.NEW
export const slotOf = (task: Task): string => `${task.serviceName}.${task.slot || task.nodeId}`
export const labelOf = (task: Task): string =>
  `${slotOf(task)} ${task.id.slice(0, 4)}@${task.nodeId || '-'}`
export const isWanted = (task: Task): boolean =>
  task.desiredState <= TaskState.COMPLETE && stateOf(task) <= TaskState.RUNNING
export const isUp = (task: Task): boolean => isWanted(task) && stateOf(task) === TaskState.RUNNING
export const isDrained = (node: Node): boolean => node.spec?.availability === NodeAvailability.DRAIN
export const cpusOf = (spec: Task['spec'] | undefined): number =>
  (spec?.resources?.reservations?.nanoCpus ?? 0) / 1e9

/** Evaluates the two forms of constraint that the cases use. */
export function qualifies(node: Node, spec: Task['spec'] | undefined): boolean {
  return (spec?.placement?.constraints ?? []).every(text =>
    text.startsWith('node.hostname!=')
      ? text !== `node.hostname!=${node.id}`
      : text === `node.labels.web==${node.spec?.annotations?.labels['web']}`,
  )
}

/** Whether the task runs what the service specifies, apart from its placement. */
export function isCurrent(task: Task, { spec }: Service): boolean {
  const essence = (of: Task['spec'] | undefined) => [
    of?.container?.image,
    of?.container?.env,
    of?.container?.mounts.length,
    cpusOf(of),
  ]
  return isDeepStrictEqual(essence(task.spec), essence(spec?.task))
}
