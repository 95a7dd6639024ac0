import {
  type Service,
  type ServiceSpec,
  StackChange,
  type StackStep,
  type Task,
} from '../../../proto/index.ts'
import { specName } from '../../../services/model/object-names.ts'
import type { Tx } from '../../state/store/types.ts'
import { retainedSpecs } from '../../../services/model/working-revision.ts'

/** Returns a force-update counter that replaces every task, even one of a reverted update. */
export function nextForceUpdate(service: Service, tasks: readonly Task[]): number {
  const specs = [...retainedSpecs(service).map(spec => spec.task), ...tasks.map(task => task.spec)]
  return specs.reduce((highest, each) => Math.max(highest, each?.forceUpdate ?? 0), 0) + 1
}

/**
 * Restarts the dependents of services whose tasks were replaced by the deploy, if their
 * `depends_on` entry sets `restart: true`. Returns the plan steps, updated with these restarts.
 * @param ids IDs of the declared services
 */
export function restartDependents(
  tx: Tx,
  steps: readonly StackStep[],
  ids: readonly string[],
  update: (service: Service, spec: ServiceSpec) => Service | undefined,
): readonly StackStep[] {
  const changed = new Map(steps.map(step => [`${step.kind} ${step.name}`, step]))
  const isReplaced = (name: string): boolean =>
    changed.get(`service ${name}`)?.replacesTasks === true
  const restart = (service: Service): boolean => {
    const { spec } = service
    const name = specName(spec)
    const cause = spec?.rollout?.dependsOn.find(each => each.restart && isReplaced(each.service))
    if (!spec?.task || !cause || isReplaced(name)) return false
    const step = changed.get(`service ${name}`)
    if (!step || step.change === StackChange.ADD) return false
    const task = { ...spec.task, forceUpdate: spec.task.forceUpdate + 1 }
    const next = update(service, { ...spec, task })
    if (next) tx.update('service', next, { spec: true })
    changed.set(`service ${name}`, {
      ...step,
      change: StackChange.CHANGE,
      details: [...step.details, `restarts after ${cause.service}`],
      replacesTasks: true,
    })
    return true
  }
  // Repeat until nothing changes, because each restart may trigger restarts of further dependents.
  while (ids.some(id => restart(tx.get('service', id) as Service))) continue
  return [...changed.values()]
}
