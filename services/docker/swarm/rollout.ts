// Converts rollout phases to and from JSON. They are a Skein extension to the Docker API, and
// remain unchanged if a client omits them.
import type {
  Rollout,
  RolloutConfig,
  RolloutHook,
  RolloutHookInit,
  ServiceSpecInit,
} from '../../../proto/index.ts'
import { STACK_LABEL } from '../../compose/stack.ts'
import { type JsonFieldReader, invalidField } from '../fields.ts'
import { type Json, nanoseconds, omitEmpty, timestamp } from '../json.ts'
import { PHASES, PHASE_CONDITIONS, VERDICTS } from './enum-names.ts'

/** Builds the `Spec.Rollout` field of a service. */
export function rolloutConfigObject(config: RolloutConfig): Json {
  const { dependsOn, waitLimitMs, before, after, canary } = config
  return omitEmpty({
    DependsOn: dependsOn.map(({ service, condition, optional, restart }) => ({
      Service: service,
      Condition: PHASE_CONDITIONS[condition] ?? '',
      ...omitEmpty({ Optional: optional, Restart: restart }),
    })),
    WaitLimit: nanoseconds(waitLimitMs),
    Before: before && hookObject(before),
    After: after && hookObject(after),
    Canary: canary && {
      Tasks: canary.tasks,
      ...omitEmpty({ Bake: nanoseconds(canary.bakeMs), Manual: canary.manual }),
    },
  })
}

function hookObject({ command, timeoutMs, limits, force }: RolloutHook): Json {
  return {
    Command: command,
    ...omitEmpty({
      Timeout: nanoseconds(timeoutMs),
      Force: force,
      Limits: limits && { NanoCPUs: limits.nanoCpus, MemoryBytes: limits.memoryBytes },
    }),
  }
}

export function readRolloutConfig(fields: JsonFieldReader): ServiceSpecInit['rollout'] {
  return {
    before: fields.object('Before', readHook),
    after: fields.object('After', readHook),
    canary: fields.object('Canary', given => ({
      tasks: given.count('Tasks'),
      bakeMs: given.milliseconds('Bake') ?? 0,
      manual: given.flag('Manual'),
    })),
    dependsOn: fields.objects('DependsOn', given => ({
      service: given.text('Service'),
      condition: given.word('Condition', PHASE_CONDITIONS) ?? 0,
      optional: given.flag('Optional'),
      restart: given.flag('Restart'),
    })),
    waitLimitMs: fields.milliseconds('WaitLimit') ?? 0,
  }
}

/**
 * Service label that lists the services to wait for, such as `db=healthy,cache`. A label is needed
 * because `docker stack deploy` drops `depends_on` and all unknown keys, but preserves labels.
 */
export const ORDER_LABEL = 'io.skein.depends_on'

type Labels = Readonly<Record<string, string>>

/**
 * Returns the rollout config with the dependencies that the label specifies. They replace any
 * dependencies that came from an earlier value of the label.
 */
export function withLabelledOrder(
  config: ServiceSpecInit['rollout'],
  labels: Labels,
  before: Labels = {},
): ServiceSpecInit['rollout'] {
  const text = labels[ORDER_LABEL]
  if (text === undefined)
    return before[ORDER_LABEL] === undefined ? config : { ...config, dependsOn: [] }
  const stack = labels[STACK_LABEL]
  const dependsOn = text.split(',').map(part => {
    const [name = '', word = 'started'] = part.trim().split('=')
    const condition = PHASE_CONDITIONS.findIndex(known => known === word)
    if (condition < 0)
      throw invalidField(
        `Labels.${ORDER_LABEL}`,
        `condition must be one of ${PHASE_CONDITIONS.join(', ')}; got "${word}"`,
      )
    return { service: stack === undefined ? name : `${stack}_${name}`, condition }
  })
  return { ...config, dependsOn }
}

function readHook(fields: JsonFieldReader): RolloutHookInit {
  return {
    limits: fields.object('Limits', given => ({
      nanoCpus: given.optionalInteger('NanoCPUs') ?? 0,
      memoryBytes: given.optionalInteger('MemoryBytes') ?? 0,
    })),
    command: fields.texts('Command'),
    timeoutMs: fields.milliseconds('Timeout') ?? 0,
    ...(fields.flag('Force') && { force: true }),
  }
}

/** Builds a service's `Rollout` field, which reports the progress of its newest revision. */
export function rolloutObject(rollout: Rollout): Json {
  return {
    Phase: PHASES[rollout.phase] ?? '',
    ...omitEmpty({
      Verdict: VERDICTS[rollout.verdict],
      StartedAt: rollout.startedAtMs && timestamp(rollout.startedAtMs),
      Since: rollout.sinceMs && timestamp(rollout.sinceMs),
      Message: rollout.message,
      Passed: rollout.passed,
      LogLines: rollout.logLines,
    }),
  }
}
