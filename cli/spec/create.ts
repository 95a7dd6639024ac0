import type { ServiceSpec, ServiceSpecInit } from '../../proto/index.ts'
import { withUpdateConfigs } from '../../services/spec/default-order.ts'
import { withDefaults } from '../../services/spec/defaults.ts'
import { usage } from '../failure.ts'
import { scheduleOf } from '../flags/schedule.ts'
import { choice } from '../flags/values.ts'
import { applyFlags } from './apply.ts'
import { draftOf } from './draft.ts'
import type { Flags } from './flags.ts'
import type { References } from './references.ts'

export const MODES = ['replicated', 'global', 'replicated-job', 'global-job'] as const

export interface CreateInput {
  readonly name: string
  readonly image: string
  readonly args: readonly string[]
  readonly flags: Flags
  readonly references: References
  readonly env: readonly string[]
}

/** Builds the spec for `service create`. @throws Failure (usage) if a flag's value is invalid */
export function createSpec(input: CreateInput): ServiceSpec {
  const { flags } = input
  const spec = draftOf(
    withDefaults(
      withUpdateConfigs({
        annotations: { name: input.name, labels: {} },
        ...modeOf(flags),
        // Set the schedule first, because the default restart policy depends on it.
        schedule: scheduleOf(null, flags),
      }),
    ),
  )
  applyFlags(spec, flags, input.references, input.env)
  if (spec.task?.container != null) {
    spec.task.container.image = input.image
    spec.task.container.args = [...input.args]
  }
  return spec
}

function modeOf(flags: Flags): ServiceSpecInit {
  const usual = flags.has('schedule') ? 'replicated-job' : 'replicated'
  const mode = MODES[choice('--mode', flags.text('mode') ?? usual, MODES)]
  if (flags.has('maxConcurrent') && mode !== 'replicated-job') {
    throw usage('--max-concurrent can only be used with replicated-job mode')
  }
  if (mode === 'global') return { global: {} }
  if (mode === 'global-job') return { globalJob: {} }
  if (mode === 'replicated') return { replicated: { replicas: 1 } }
  const totalCompletions = flags.number('replicas', 1) ?? 1
  const maxConcurrent = flags.number('maxConcurrent', 1) ?? totalCompletions
  return { replicatedJob: { maxConcurrent, totalCompletions } }
}
