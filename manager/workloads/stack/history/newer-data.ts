// An atomic deploy is rolled back even after its code has run on data, so status has to say that.
import type { Revision, Service, ServiceSpec } from '../../../../proto/index.ts'
import { migrationNames } from '../../../../services/release/migrations.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { hasSameImage } from '../../../../services/release/same-tasks.ts'
import { isJob } from '../../../../services/service/service.ts'
import { writesUnsharedData } from '../../../../services/data/written-data.ts'
import type { NewerData } from '../../../../services/status/migrations.ts'
import { ROLLED_BACK_MS } from '../../../../services/status/updates.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { servicesOf } from '../../../revisions/stacks.ts'
import { equal } from '../../../../runtime/equal.ts'
import { hasHookBefore, stepsOf } from '../../../../services/release/pre-start.ts'
import { revisionUndoCommand } from '../../../data/checkpoints/advice.ts'

/** Returns the stacks whose recent automatic rollback may have put older code on newer data. */
export function stacksWithNewerData(tx: ReadTx, nowMs: number): readonly NewerData[] {
  const revisions = tx.list('revision').filter(({ stack }) => stack)
  return [...Map.groupBy(revisions, ({ stackId }) => stackId).values()].flatMap(history => {
    const [failed, restored] = history.slice(-2)
    if (!failed?.outcome?.restoredRevision || !restored?.stack) return []
    if (restored.restoredCheckpointId || nowMs - restored.atMs >= ROLLED_BACK_MS) return []
    const stack = restored.stack.name
    const services = servicesOf(tx, stack).filter(each => !each.stopped && !each.oneOff)
    const writers = writersOf(tx, services, failed, restored)
    // The writer may be a migration that the rollback has removed, so any service reports it.
    const service = services.find(each => writers.includes(nameOf(each))) ?? services[0]
    if (!service || writers.length === 0) return []
    const undo = revisionUndoCommand(tx, failed)
    return { stack, serviceId: service.id, writers, sinceMs: restored.atMs, undo }
  })
}

function writersOf(
  tx: ReadTx,
  services: readonly Service[],
  failed: Revision,
  restored: Revision,
): readonly string[] {
  const specs = failed.stack?.services ?? []
  const migrations = migrationNames(specs)
  return specs
    .filter(spec => {
      const [name, hook] = [specName(spec), hasHookBefore(spec) || spec.rollout?.after]
      if (hook || migrations.has(name) || (isJob(spec) && !spec.schedule))
        return !hasSameCode(name, failed, restored)
      const service = services.find(each => nameOf(each) === name)
      if (!service || hasSameImage(spec.task, service.spec?.task)) return false
      return tx.tasksOfService(service.id).some(task => writesUnsharedData(spec, task))
    })
    .map(specName)
}

function specOf(name: string, { stack }: Revision): ServiceSpec | undefined {
  return stack?.services.find(spec => specName(spec) === name)
}

/** Compares code, not variables or secrets. Two builds of one commit count as the same code. */
function hasSameCode(name: string, a: Revision, b: Revision): boolean {
  const [one, other] = [specOf(name, a), specOf(name, b)]
  if (!one || !other) return false
  const [x, y] = [one.task?.container, other.task?.container]
  if (
    a.commit &&
    a.commit === b.commit &&
    x?.image === y?.image &&
    x?.imageDigest === y?.imageDigest
  )
    return true
  return hasSameImage(one.task, other.task) && equal(inputsOf(one, a), inputsOf(other, b))
}

/** A tool such as Flyway keeps its image, and reads the migrations from mounted files. */
function inputsOf({ task, rollout }: ServiceSpec, { stack }: Revision): readonly unknown[] {
  const { command, args, configs, mounts = [] } = task?.container ?? {}
  const files = mounts.length > 0 && stack?.seedVersions
  const steps = stepsOf({ task }).map(step => [step.image, step.command])
  const hooks = [steps, rollout?.before?.command, rollout?.after?.command]
  return [command, args, configs, mounts, files, hooks]
}
