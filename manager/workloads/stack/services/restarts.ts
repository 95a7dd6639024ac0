import { type Service, type ServiceSpec, StackChange, type Task } from '../../../../proto/index.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import type { Tx } from '../../../state/store/types.ts'
import { retainedSpecs } from '../../../../services/release/working-revision.ts'
import { isJob } from '../../../../services/service/service.ts'
import { dependsOn } from '../../../gate/dependents.ts'
import { isOn, networksOf, releasedVirtualIps } from '../../networks/attachments.ts'
import type { ServicesBefore } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'

/** Returns a force-update counter that replaces every task, even one of a reverted update. */
export function nextForceUpdate(service: Service, tasks: readonly Task[]): number {
  const specs = [...retainedSpecs(service).map(spec => spec.task), ...tasks.map(task => task.spec)]
  return specs.reduce((highest, each) => Math.max(highest, each?.forceUpdate ?? 0), 0) + 1
}

/**
 * Restarts the dependents of services whose tasks were replaced by the deploy, if their
 * `depends_on` entry sets `restart: true`, or if they may have cached an address that is released.
 */
export function restartDependents(
  tx: Tx,
  plan: StackPlanBuilder,
  declared: ServicesBefore,
  update: (service: Service, spec: ServiceSpec) => Service | undefined,
): void {
  const ids = [...declared.keys()]
  const moved = [...declared].flatMap(([id, old]) => {
    const next = tx.get('service', id)
    return old && next && releasedVirtualIps(old, next).length > 0 ? { old, next } : []
  })
  const isReplaced = (name: string): boolean =>
    plan.step({ kind: 'service', name })?.replacesTasks === true
  const restart = (service: Service): boolean => {
    const { spec } = service
    const name = specName(spec)
    const step = plan.step({ kind: 'service', name })
    if (!spec?.task || !step || step.change === StackChange.ADD || step.replacesTasks) return false
    const server = moved.find(
      ({ old, next }) => dependsOn(service, next) && mayCacheAddress(service, old, next),
    )?.next
    const cause =
      spec.rollout?.dependsOn.find(each => each.restart && isReplaced(each.service))?.service ??
      (server && `${nameOf(server)}, whose virtual IP it may have cached`)
    if (!cause) return false
    const task = { ...spec.task, forceUpdate: spec.task.forceUpdate + 1 }
    const next = update(service, { ...spec, task })
    if (next) tx.update('service', next, { spec: true })
    plan.add({
      kind: 'service',
      name,
      change: StackChange.CHANGE,
      details: [`restarts after ${cause}`],
      replacesTasks: true,
    })
    return true
  }
  // Repeat until nothing changes, because each restart may trigger restarts of further dependents.
  while (ids.filter(id => restart(tx.get('service', id) as Service)).length > 0) continue
}

/**
 * Whether the client can still reach the server, but no longer at a virtual IP that it could
 * resolve. Programs such as nginx resolve names only once. A service that the server depends on is
 * not its client.
 */
export function mayCacheAddress(client: Service, old: Service, next: Service): boolean {
  const isReached = (id: string): boolean => isOn(client.spec?.task, id)
  return (
    client.spec !== null &&
    !isJob(client.spec) &&
    !dependsOn(next, client) &&
    releasedVirtualIps(old, next).some(isReached) &&
    networksOf(next.spec).some(isReached)
  )
}
