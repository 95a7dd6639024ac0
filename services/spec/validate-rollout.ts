import { DependencyCondition, type RolloutConfig, type ServiceSpec } from '../../proto/index.ts'
import { isCapability } from '../container/checks.ts'
import { joinedService } from '../service/joined.ts'
import { isJob } from '../service/service.ts'
import { checkAtLeastZero, type FailValidation } from './check.ts'
import { LIMITS } from './limits.ts'
import { declaredExclusiveReason } from './default-order.ts'
import { stepsOf } from '../release/pre-start.ts'
import { isImageReference } from './image.ts'

/** Maximum number of services that a service can depend on. */
const DEPENDENCIES_MAX = 100
const STEPS_MAX = 100

/** Validates the phases of a rollout. */
export function validateRollout(spec: ServiceSpec, fail: FailValidation): void {
  const { rollout } = spec
  validateSteps(spec, fail)
  if (rollout === null) return
  checkAtLeastZero(rollout.waitLimitMs, 'rollout.waitLimitMs', fail)
  validateOrder(spec, rollout, fail)
  for (const kind of ['before', 'after'] as const) {
    const hook = rollout[kind]
    if (hook === null) continue
    const path = `rollout.${kind}`
    if (hook.command.length === 0) fail(`${path}.command`, 'is required')
    checkAtLeastZero(hook.timeoutMs, `${path}.timeoutMs`, fail)
    if (isJob(spec))
      fail(
        path,
        'a job cannot have hooks; use a second job that waits for this job with depends_on',
      )
    validateSharing(spec, path, 'hook', fail)
  }
  validateCanary(spec, rollout, fail)
}

function validateSteps(spec: ServiceSpec, fail: FailValidation): void {
  const steps = stepsOf(spec)
  const list = 'task.container.preStart'
  if (spec.task?.container?.preStart?.serviceImage)
    fail(`${list}.serviceImage`, 'is set by the managers')
  if (steps.length > STEPS_MAX) fail(list, `too many steps: ${steps.length} (maximum ${STEPS_MAX})`)
  if (steps.length > 0) validateSharing(spec, list, 'pre_start step', fail)
  for (const [i, { image, dir, timeoutMs, overrides }] of steps.entries()) {
    const path = `${list}.steps[${i}]`
    checkAtLeastZero(timeoutMs, `${path}.timeoutMs`, fail)
    if (image && !isImageReference(image.name))
      fail(`${path}.image`, `"${image.name}" is not a valid repository/tag`)
    for (const name of overrides?.capAdd ?? [])
      if (!isCapability(name)) fail(path, `"${name}" is not a known capability`)
    if (dir !== '' && !dir.startsWith('/'))
      fail(path, `working directory "${dir}" must be an absolute path`)
  }
}

/** A hook runs beside the service's tasks. */
function validateSharing(
  spec: ServiceSpec,
  path: string,
  noun: string,
  fail: FailValidation,
): void {
  if (joinedService(spec.task?.container) !== undefined)
    fail(path, `a service that joins the namespaces of another service cannot have ${noun}s`)
  const exclusive = spec.task?.container?.mounts.find(({ volumeExclusive }) => volumeExclusive)
  if (exclusive)
    fail(
      path,
      `a ${noun} cannot run while the service's tasks use the exclusive volume ${exclusive.source}`,
    )
}

function validateOrder(
  spec: ServiceSpec,
  { dependsOn }: RolloutConfig,
  fail: FailValidation,
): void {
  if (dependsOn.length > DEPENDENCIES_MAX)
    fail(
      'rollout.dependsOn',
      `too many dependencies: ${dependsOn.length} (maximum ${DEPENDENCIES_MAX})`,
    )
  for (const [i, { service, condition }] of dependsOn.entries()) {
    const path = `rollout.dependsOn[${i}]`
    if (service === '') fail(`${path}.service`, 'is required')
    if (service === spec.annotations?.name)
      fail(`${path}.service`, 'a service cannot depend on itself')
    if (!Object.values(DependencyCondition).includes(condition))
      fail(`${path}.condition`, `unknown value ${condition}`)
  }
}

function validateCanary(spec: ServiceSpec, { canary }: RolloutConfig, fail: FailValidation): void {
  if (canary === null) return
  const { tasks, bakeMs } = canary
  if (tasks < 1 || tasks > LIMITS.replicas.most)
    fail('rollout.canary.tasks', `must be between 1 and ${LIMITS.replicas.most}, got ${tasks}`)
  checkAtLeastZero(bakeMs, 'rollout.canary.bakeMs', fail)
  if (spec.mode !== 'replicated')
    fail('rollout.canary', 'is only supported for replicated services')
  const reason = declaredExclusiveReason(spec)
  if (reason !== '')
    fail('rollout.canary', `canary tasks cannot run alongside the existing tasks: ${reason}`)
}
