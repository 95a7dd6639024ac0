// The steps of Compose's `pre_start`, which run as hooks before a revision's tasks start.
// @see docs/design/rollout.md#pre_start-steps
import type {
  ContainerSpec,
  PreStartStep,
  ServiceSpec,
  StepImage,
  Task,
} from '../../proto/index.ts'

export function stepsOf(
  spec: Pick<ServiceSpec, 'task'> | null | undefined,
): readonly PreStartStep[] {
  return spec?.task?.container?.preStart?.steps ?? []
}

/** Whether anything has to run before a revision of this spec may replace tasks. */
export function hasHookBefore(spec: ServiceSpec | null | undefined): boolean {
  return Boolean(spec?.rollout?.before) || stepsOf(spec).length > 0
}

/** Whether the task runs a step, as opposed to belonging to a service that has steps. */
export function isStepTask({ spec }: Pick<Task, 'spec'>): boolean {
  return spec?.container?.preStart?.serviceImage !== undefined
}

/** Returns the words that identify a step in plans and messages. */
export function stepWords({ image, command }: PreStartStep): readonly string[] {
  return image ? [`[${image.name}]`, ...command] : command
}

/** Changes each image that a step names. Returns the same container if it has no steps. */
export function withStepImages(
  container: ContainerSpec,
  change: (image: StepImage) => StepImage,
): ContainerSpec {
  const { preStart } = container
  if (!preStart) return container
  const steps = preStart.steps.map(step =>
    step.image ? { ...step, image: change(step.image) } : step,
  )
  return { ...container, preStart: { ...preStart, steps } }
}

/** Returns the images that a service's steps run, or the service's image for a step's own task. */
export function stepImagesOf(container: ContainerSpec | null | undefined): readonly StepImage[] {
  const { steps = [], serviceImage } = container?.preStart ?? {}
  return [...steps.map(({ image }) => image), serviceImage].filter(image => image !== undefined)
}
