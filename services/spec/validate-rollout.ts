import { DependencyCondition, type RolloutConfig, type ServiceSpec } from '../../proto/index.ts'
import { joinedService } from '../model/joined.ts'
import { isJob } from '../model/service.ts'
import { checkAtLeastZero, type FailValidation } from './check.ts'
import { LIMITS } from './limits.ts'
import { exclusiveReason } from '../model/overlap.ts'

/** Maximum number of services that a service can depend on. */
const DEPENDENCIES_MAX = 100

/** Validates the phases of a rollout. */
export function validateRollout(spec: ServiceSpec, fail: FailValidation): void {
  const { rollout } = spec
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
    if (joinedService(spec.task?.container) !== undefined)
      fail(path, 'a service that joins the namespaces of another service cannot have hooks')
    const exclusive = spec.task?.container?.mounts.find(({ volumeExclusive }) => volumeExclusive)
    if (exclusive)
      fail(
        path,
        `a hook cannot run while the service's tasks use the exclusive volume ${exclusive.source}`,
      )
  }
  validateCanary(spec, rollout, fail)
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
  const reason = exclusiveReason(spec)
  if (reason !== '')
    fail('rollout.canary', `canary tasks cannot run alongside the existing tasks: ${reason}`)
}
