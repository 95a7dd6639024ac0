import {
  type Service,
  type ServiceSpec,
  StackChange,
  type StackStep,
  type Task,
} from '../../../proto/index.ts'
import { nameOf, specName } from '../../../services/model/object-names.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { retainedSpecs } from '../../../services/model/working-revision.ts'
import { isJob } from '../../../services/model/service.ts'
import { hostNamesOf, isOn, mayReferTo } from './host-references.ts'
import { stackOf } from './labels.ts'
import type { ServicesBefore } from './takeover.ts'

/** Returns a force-update counter that replaces every task, even one of a reverted update. */
export function nextForceUpdate(service: Service, tasks: readonly Task[]): number {
  const specs = [...retainedSpecs(service).map(spec => spec.task), ...tasks.map(task => task.spec)]
  return specs.reduce((highest, each) => Math.max(highest, each?.forceUpdate ?? 0), 0) + 1
}

/**
 * Restarts the dependents of services whose tasks were replaced by the deploy, if their
 * `depends_on` entry sets `restart: true`, or if they may have cached an address that is released.
 * Returns the plan steps, updated with these restarts.
 */
export function restartDependents(
  tx: Tx,
  steps: readonly StackStep[],
  declared: ServicesBefore,
  update: (service: Service, spec: ServiceSpec) => Service | undefined,
): readonly StackStep[] {
  const ids = [...declared.keys()]
  const moved = [...declared.values()].flatMap(old =>
    old && leftNetworks(tx, old).length > 0 ? old : [],
  )
  const changed = new Map(steps.map(step => [`${step.kind} ${step.name}`, step]))
  const isReplaced = (name: string): boolean =>
    changed.get(`service ${name}`)?.replacesTasks === true
  const restart = (service: Service): boolean => {
    const { spec } = service
    const name = specName(spec)
    const cause =
      spec?.rollout?.dependsOn.find(each => each.restart && isReplaced(each.service))?.service ??
      nameOf(moved.find(old => mayCacheAddress(tx, service, old)))
    if (!spec?.task || !cause || isReplaced(name)) return false
    const step = changed.get(`service ${name}`)
    if (!step || step.change === StackChange.ADD) return false
    const task = { ...spec.task, forceUpdate: spec.task.forceUpdate + 1 }
    const next = update(service, { ...spec, task })
    if (next) tx.update('service', next, { spec: true })
    changed.set(`service ${name}`, {
      ...step,
      change: StackChange.CHANGE,
      details: [...step.details, `restarts after ${cause}`],
      replacesTasks: true,
    })
    return true
  }
  // Repeat until nothing changes, because each restart may trigger restarts of further dependents.
  while (ids.some(id => restart(tx.get('service', id) as Service))) continue
  return [...changed.values()]
}

function leftNetworks(tx: ReadTx, old: Service): readonly string[] {
  const next = tx.get('service', old.id)?.spec?.task
  return (old.spec?.task?.networks ?? []).map(({ target }) => target).filter(id => !isOn(next, id))
}

/** Whether the client has to switch networks to reach the server. nginx resolves names only once. */
function mayCacheAddress(tx: ReadTx, { spec }: Service, old: Service): boolean {
  const task = spec?.task
  if (!task || isJob(spec)) return false
  const networks = tx.get('service', old.id)?.spec?.task?.networks ?? []
  return (
    leftNetworks(tx, old).some(id => isOn(task, id)) &&
    networks.some(({ target }) => isOn(task, target)) &&
    hostNamesOf(old.spec).some(name => mayReferTo(tx, stackOf(old) ?? '', task, name))
  )
}
