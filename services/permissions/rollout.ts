// Field declarations for the state of rollouts. Its stored texts may quote hook commands.
import type * as P from '../../proto/index.ts'
import { withoutHookCommand } from '../events/released-messages.ts'
import { each, type FieldPolicy, list, message, status } from './field.ts'
import { COMMAND } from './hidden-values.ts'
import { ONE_OFF } from './one-off.ts'

export const ROLLOUT_TEXT: FieldPolicy<string> = { hide: withoutHookCommand }

const REASON = message<P.RolloutReason>({
  ...status('code stage name names taskId count durationMs exitCode unmet canary step'),
  ...status('wait deadlineMs unschedulable'),
  command: { hide: COMMAND.hide },
  ...each('detail failure', ROLLOUT_TEXT),
})

export const ROLLOUT = message<P.Rollout>({
  ...status('number stage open phase verdict startedAtMs sinceMs specVersion failed logLines'),
  ...status('canarySlot canarySlots runningAtMs hookOf updateStartedAtMs updateCompletedAtMs'),
  ...status('restart hookIndex preparesOnly runsAlone'),
  borrowed: ONE_OFF,
  ...each('reason pause updateReason', REASON),
  reports: list(REASON),
  message: ROLLOUT_TEXT,
  passed: list(ROLLOUT_TEXT),
})

export const UPDATE_STATUS = message<P.UpdateStatus>({
  ...status('state startedAtMs completedAtMs pausedBy'),
  message: ROLLOUT_TEXT,
})

export const EVENT: FieldPolicy<P.Event> = message<P.Event>({
  ...status(
    'version position atMs kind action objectId name serviceId serviceName nodeId nodeName',
  ),
  ...status('causeVersion author askedDriver owner ofCopy'),
  ...each('message cause', ROLLOUT_TEXT),
  fields: message<P.EventFields>({ ...status('from to'), ...each('detail summary', ROLLOUT_TEXT) }),
  causeFields: message<P.EventCause>({ ...status('code name count state'), detail: ROLLOUT_TEXT }),
})

export const SERVICE_OUTCOME = message<P.ServiceOutcome>({
  ...status('name result watched unchanged'),
  reason: REASON,
})
