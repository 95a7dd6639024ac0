// Builds the `deploy:` section of an exported service.
import {
  EndpointMode,
  type ServiceSpec,
  type TaskSpec,
  type UpdateConfig,
  UpdateOrder,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { CONDITIONS, FAILURE_ACTIONS, UPDATE_ORDERS } from '../../docker/swarm/enum-names.ts'
import { isJob, modeName } from '../../model/service.ts'
import { formatDuration } from '../../resource/parse.ts'
import { hasDefaultOrder, isExplicitStopFirst, suitsStartFirst } from '../../spec/default-order.ts'
import { hasDefaultMonitor } from '../../spec/default-monitor.ts'
import { withoutCompletion } from '../../model/completion.ts'
import { defaultUpdate, taskWithDefaults } from '../../spec/defaults.ts'
import { duration, section, type ComposeMapping } from './values.ts'

/**
 * Builds a service's `deploy:` section.
 * @param isOneOff whether other services wait for this service to complete successfully
 */
export function deploySection(
  spec: ServiceSpec,
  task: TaskSpec,
  isOneOff: boolean,
): ComposeMapping {
  const { restart, placement } = withoutCompletion(task)
  const isDefaultRestart = isOneOff
    ? task.restart?.unlessFailed
    : equal(restart, taskWithDefaults({}, spec.schedule !== null).restart)
  return {
    mode: modeName(spec) === 'replicated' ? undefined : modeName(spec),
    replicas: replicasOf(spec),
    endpoint_mode: spec.endpoint?.mode === EndpointMode.DNSRR ? 'dnsrr' : undefined,
    placement: placementSection(placement),
    restart_policy: isDefaultRestart ? undefined : restartPolicy(restart),
    // Writing a stop-first that the user did not set would make drains follow it.
    update_config: updateConfig(spec.update, spec, isExplicitStopFirst(spec.update)),
    // A stored rollback config does not show who set its order, and another cluster might differ.
    rollback_config: updateConfig(spec.rollback, spec, suitsStartFirst(spec)),
  }
}

function placementSection(placement: TaskSpec['placement']): unknown {
  if (!placement) return undefined
  return section({
    constraints: placement.constraints,
    preferences: placement.preferences.map(({ spread }) => ({ spread })),
    max_replicas_per_node: placement.maxReplicasPerNode || undefined,
  })
}

function replicasOf(spec: ServiceSpec): number | undefined {
  if (spec.mode === 'replicated') return spec.replicated.replicas
  return spec.mode === 'replicatedJob' ? spec.replicatedJob.totalCompletions : undefined
}

function restartPolicy(policy: TaskSpec['restart']): ComposeMapping | undefined {
  if (!policy) return undefined
  return {
    condition: CONDITIONS[policy.condition],
    delay: formatDuration(policy.delayMs),
    max_attempts: policy.maxAttempts || undefined,
    window: duration(policy.windowMs),
  }
}

function updateConfig(
  config: UpdateConfig | null,
  spec: ServiceSpec,
  writesStopFirst: boolean,
): ComposeMapping | undefined {
  if (!config) return undefined
  const { order, defaultOrder } = config
  const isOpen = hasDefaultOrder(config) || (order === UpdateOrder.STOP_FIRST && !writesStopFirst)
  const isDefault = isOpen && equal(config, { ...defaultUpdate(), order, defaultOrder })
  // Jobs have no default update config, so a job's update config is always written.
  if (isDefault && !isJob(spec)) return undefined
  return {
    parallelism: config.parallelism,
    delay: formatDuration(config.delayMs),
    failure_action: FAILURE_ACTIONS[config.failureAction],
    monitor: hasDefaultMonitor(config) ? undefined : formatDuration(config.monitorMs),
    max_failure_ratio: config.maxFailureRatio || undefined,
    order: isOpen ? undefined : UPDATE_ORDERS[order],
  }
}
