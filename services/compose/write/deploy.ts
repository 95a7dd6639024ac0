// Builds the `deploy:` section of an exported service.
import {
  EndpointMode,
  type ServiceSpec,
  type TaskSpec,
  type UpdateConfig,
  UpdateOrder,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { isJob, modeName } from '../../service/service.ts'
import { hasDefaultOrder, isExplicitStopFirst, suitsStartFirst } from '../../spec/default-order.ts'
import { hasDefaultMonitor } from '../../spec/default-monitor.ts'
import { withoutCompletion } from '../../task/completion.ts'
import { defaultUpdate, taskWithDefaults } from '../../spec/defaults.ts'
import { section, type ComposeMapping } from './values.ts'
import { composeFields } from '../../spec/field-table.ts'
import { PLACEMENT_FIELDS, RESTART_FIELDS, UPDATE_FIELDS } from '../../spec/service-fields.ts'
import { isSealConstraint } from '../../seal/constraint.ts'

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
    restart_policy: isDefaultRestart ? undefined : composeFields(RESTART_FIELDS, restart),
    // Writing a stop-first that the user did not set would make drains follow it.
    update_config: updateConfig(spec.update, spec, isExplicitStopFirst(spec.update)),
    // A stored rollback config does not show who set its order, and another cluster might differ.
    rollback_config: updateConfig(
      spec.rollback,
      spec,
      suitsStartFirst(spec) || spec.update?.order === UpdateOrder.START_FIRST,
    ),
  }
}

function placementSection(placement: TaskSpec['placement']): unknown {
  if (!placement) return undefined
  return section({
    constraints: placement.constraints.filter(text => !isSealConstraint(text)),
    preferences: placement.preferences.map(({ spread }) => ({ spread })),
    ...composeFields(PLACEMENT_FIELDS, placement),
  })
}

function replicasOf(spec: ServiceSpec): number | undefined {
  if (spec.mode === 'replicated') return spec.replicated.replicas
  return spec.mode === 'replicatedJob' ? spec.replicatedJob.totalCompletions : undefined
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
  return composeFields(UPDATE_FIELDS, config, {
    ...(hasDefaultMonitor(config) && { monitorMs: undefined }),
    ...(isOpen && { order: undefined }),
  })
}
