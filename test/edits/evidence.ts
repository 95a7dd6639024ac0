// A deploy's plan together with what was observed, and the questions that several checks ask.
import { type StackStep, v1 } from '../../proto/index.ts'
import { STACK } from '../histories/cluster.ts'
import { type Container, isReadyAt } from './containers.ts'
import type { FileModel } from './model.ts'
import type { Observation } from './observer.ts'

export interface Evidence extends Observation {
  readonly plan: readonly StackStep[]
  readonly file: FileModel
  /** The file of the last deploy that converged. */
  readonly earlier: FileModel | undefined
  /** The files of the deploys that have failed since, and whose tasks may still run. */
  readonly attempted: readonly FileModel[]
  /** The service that got a crashing image. */
  readonly crashing: string | undefined
  /** The steps of the failed deploys since the last one that converged. */
  readonly unfinished: readonly StackStep[]
  readonly exit: number
}

export const inStack = (name: string): string => `${STACK}_${name}`
export const inFile = (name: string): string => name.slice(STACK.length + 1)

export const serviceSteps = ({ plan }: Evidence): readonly StackStep[] =>
  plan.filter(({ kind }) => kind === 'service')

/** What a failed deploy has announced for a service may still happen if the next one keeps it. */
export const pendingSteps = ({ unfinished }: Evidence, step: StackStep): readonly StackStep[] =>
  step.replacesTasks ? [] : unfinished.filter(it => it.name === step.name && it.effects?.order)

/** The verdict judges a deploy that has failed, for example because its file works nowhere. */
export const hasConverged = ({ crashing, plan, exit }: Evidence): boolean =>
  exit === 0 && !crashing && !plan.some(({ blocked }) => blocked)

export const isRolledBack = ({ plan, crashing }: Evidence): boolean =>
  crashing !== undefined &&
  plan.some(({ effects }) => effects?.onFailure === v1.ServiceEffects.OnFailure.STACK_ROLLS_BACK)

export const isMarked = ({ marks }: StackStep): boolean =>
  marks.some(({ kind }) => kind === v1.StepMark.Kind.INTERRUPTION)

export const containersOf = ({ containers }: Evidence, service: string): readonly Container[] =>
  containers.filter(({ task }) => task.serviceName === service)

export const readyAt = (containers: readonly Container[], ms: number): readonly Container[] =>
  containers.filter(each => isReadyAt(each, ms))

export const inSameSlot = ({ task: a }: Container, { task: b }: Container): boolean =>
  a.serviceId === b.serviceId && a.slot === b.slot && (a.slot > 0 || a.nodeId === b.nodeId)

/** Returns the lowest number of the containers that were ready at the same time. */
export function fewestReady(
  { startMs, endMs }: Evidence,
  containers: readonly Container[],
): number {
  const instants = [startMs, ...containers.map(({ endedMs }) => Math.min(endedMs, endMs))]
  return Math.min(...instants.map(ms => readyAt(containers, ms).length))
}
