// The facts that identify the plan of a stack's deploy, rollback or restore.
import { type CheckpointPlan, type StackStep, v1 } from '../../../proto/index.ts'
import { takesCheckpoint } from '../../../services/format/checkpoint.ts'
import { isChange } from '../../../services/stack/steps.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { Promotion } from '../../workloads/stack/model/promotion.ts'
import { servicesOf } from '../../revisions/stacks.ts'
import { digestOf, type PlanFacts } from '../../../services/stack/plan-token.ts'

/** Returns a value that changes whenever the stack, its file or a service's spec is changed. */
export function stackVersion(tx: ReadTx, name: string): string {
  const [stack] = tx.byName('stack', name)
  const objects = [...(stack ? [stack] : []), ...servicesOf(tx, name).filter(each => !each.oneOff)]
  const versions = objects.map(({ id, meta }) => `${id} ${meta?.specVersion ?? 0}`)
  return digestOf([stack?.sourceId, stack?.removing, versions.toSorted()])
}

/** Returns what the request and the stack's version do not determine, such as an image's digest. */
export function deployFacts(plan: {
  readonly steps: readonly StackStep[]
  readonly checkpoint?: CheckpointPlan | undefined
}): PlanFacts {
  const steps = plan.steps.flatMap(step => {
    // Whether a service is interrupted depends on the state of its tasks.
    const risks = step.marks.filter(({ kind }) => kind !== v1.StepMark.Kind.INTERRUPTION)
    if (!isChange(step) && risks.length === 0) return []
    const image = step.fields.find(({ path }) => path === 'task.container.image')?.after
    const kinds = risks.map(({ kind }) => kind)
    return JSON.stringify([step.kind, step.name, step.change, step.replacesTasks, image, kinds])
  })
  return [steps.toSorted(), takesCheckpoint(plan.checkpoint) && dataFacts(plan.checkpoint)]
}

/** A promoted image often keeps its name, so the steps do not show which version it is. */
export function promotionFacts(promotion: Promotion | undefined): PlanFacts {
  return promotion?.images.map(({ service, requested, name, pin, stack }) =>
    [service, requested, name, pin.id, pin.digest, stack].join(' '),
  )
}

/** Returns which data is copied or replaced, and on which nodes. */
export function dataFacts(plan: CheckpointPlan | null | undefined): PlanFacts {
  return plan?.covered.map(({ name, nodeId }) => `${name} ${nodeId}`).toSorted()
}
