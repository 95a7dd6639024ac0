// Adds what only the client knows to the steps that the managers return.
import { make } from '../../../proto/codec.ts'
import { type DeployStackResponse, StackChange, type StackStep, v1 } from '../../../proto/index.ts'
import { pluralize } from '../../format/counted.ts'
import { humanSize } from '../../format/size.ts'
import { specName } from '../../kinds/object-names.ts'
import type { DeployPlan } from './plan.ts'

const CHANGES = { new: StackChange.ADD, changed: StackChange.CHANGE, same: StackChange.KEEP }

/** Adds a step for each bundle, and explains why read-only paths are data. */
export function withProjectFiles(
  steps: readonly StackStep[],
  { bundles, dataReasons }: Pick<DeployPlan, 'bundles' | 'dataReasons'>,
): readonly StackStep[] {
  const explained = steps.map(step => {
    const reason = step.kind === 'path' ? dataReasons.get(step.name) : undefined
    if (reason === undefined) return step
    return withDetail(step, `treated as data, because ${reason}`)
  })
  const added = bundles.map(({ name, tree, state }) => {
    const location = `project files (${pluralize(tree.files.size, 'file')}, ${humanSize(tree.bytes)})`
    return make(v1.StackStep, { kind: 'path', change: CHANGES[state], name, location })
  })
  return [...explained, ...added]
}

/**
 * Adds the builds that a dry run skipped to its steps. Without building, it is unknown whether an
 * image would change, so services that use these images are never reported as unchanged.
 */
export function withSkippedBuilds(
  preview: DeployStackResponse,
  { request, work }: DeployPlan,
): DeployStackResponse {
  const imageOf = imagesByService(request)
  const steps = preview.steps.map(step => {
    const image = (step.kind === 'service' && imageOf.get(step.name)) || ''
    if (!work?.images.has(image) || step.change === StackChange.ADD) return step
    const detail = `image ${image} would be built; tasks are replaced if the image changes`
    return { ...withDetail(step, detail), change: StackChange.CHANGE }
  })
  return { ...preview, steps }
}

/** The leader cannot tell an object that the file lacks from one whose profile is not active. */
export function withInactiveObjects(
  steps: readonly StackStep[],
  { inactiveObjects = [] }: DeployPlan,
): StackStep[] {
  return steps.map(step =>
    step.change === StackChange.LEFT_OVER && inactiveObjects.includes(`${step.kind} ${step.name}`)
      ? { ...step, isInactive: true }
      : step,
  )
}

/** Says why the image of each service with a `build:` section is built again, or is not. */
export function withImageNotes(
  steps: readonly StackStep[],
  { request, work }: DeployPlan,
): readonly StackStep[] {
  const imageOf = imagesByService(request)
  return steps.map(step => {
    const image = (step.kind === 'service' && imageOf.get(step.name)) || ''
    const note = work?.imageNotes.get(image)
    if (note === undefined) return step
    // A build prints its own reason, once for all services that run it.
    const routineDetails = [...step.routineDetails, ...(work?.images.has(image) ? [note] : [])]
    return { ...withDetail(step, note), routineDetails }
  })
}

function imagesByService({ services }: DeployPlan['request']): ReadonlyMap<string, string> {
  return new Map(services.map(spec => [specName(spec), spec.task?.container?.image ?? '']))
}

function withDetail(step: StackStep, detail: string): StackStep {
  const { details, revealed } = step
  return {
    ...step,
    details: [...details, detail],
    ...(revealed && { revealed: { ...revealed, details: [...revealed.details, detail] } }),
  }
}

/** Returns warnings about relative mount paths that are replaced with an empty volume. */
export function emptyPathWarnings(paths: readonly StackStep[]): readonly string[] {
  return paths
    .filter(({ name, change }) => name.startsWith('.') && change === StackChange.ADD)
    .map(
      ({ name }) =>
        `${name} will start as an empty directory because the console cannot upload local files; use skein deploy to copy them`,
    )
}
