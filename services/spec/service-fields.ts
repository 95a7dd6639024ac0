// The scalar fields of a service spec, in one table for each message. An entry has the field's type
// and limits, and its names in the CLI, Compose files, the Docker API and `inspect --pretty`. To
// add a field, see docs/contributing/add-a-field.md.
import {
  type Placement,
  RestartCondition,
  type RestartPolicy,
  type Schedule,
  type ServiceSpec,
  type UpdateConfig,
} from '../../proto/index.ts'
import { integer, text } from '../container/kinds.ts'
import {
  CONDITIONS,
  FAILURE_ACTIONS,
  STRATEGIES,
  UPDATE_ORDERS,
} from '../docker/swarm/enum-names.ts'
import { PRIORITY_MAX } from '../service/priority.ts'
import { CATCH_UPS, OVERLAPS } from '../schedule/enum-names.ts'
import { between, count, duration, ratio, word } from './field-kinds.ts'
import type { ScalarsOf, ScalarTable } from './field-table.ts'

/** Maximum connection drain delay that a service can specify. */
const DRAIN_WAIT_MAX_MS = 3_600_000

const priority = integer(-PRIORITY_MAX, PRIORITY_MAX)

/** The Compose keys of these fields are under `x-skein`. */
export const SERVICE_FIELDS: ScalarTable<
  ScalarsOf<ServiceSpec, 'mode' | 'networksBesideTask' | 'explicitZeroWindow'>
> = {
  // `inspect --pretty` shows the wait that is in effect, which depends on the rest of the spec.
  drainWaitMs: {
    kind: {
      ...duration,
      flag: flag => (flag.value(String) === 'default' ? null : flag.durationMs()),
      check: between(0, DRAIN_WAIT_MAX_MS),
    },
    flag: [
      '--drain-wait <duration>',
      'how long a stopping task keeps running after nodes stop routing traffic to it (default: up to 2s if the service has a network, port or route)',
    ],
    compose: 'drain_wait',
    own: 'DrainWait',
  },
  priority: {
    kind: {
      ...priority,
      flag(flag, before) {
        const value = priority.flag?.(flag, before)
        return value === 0 ? null : value
      },
      check: between(-PRIORITY_MAX, PRIORITY_MAX),
    },
    flag: [
      '--priority <n>',
      'when capacity is short, tasks evict tasks of lower priority; may be negative (default: 0)',
    ],
    compose: 'priority',
    own: 'Priority',
    pretty: 'Priority',
  },
}

type UpdateTable = ScalarTable<
  ScalarsOf<
    UpdateConfig,
    | 'delayNs'
    | 'monitorNs'
    | 'monitorSet'
    | 'defaultOrder'
    | 'orderSet'
    | 'sharesData'
    | 'sharesDatabase'
  >
>

export const UPDATE_FIELDS: UpdateTable = {
  parallelism: {
    kind: count,
    flag: [
      '--update-parallelism <n>',
      'maximum number of tasks to update concurrently (0 for all)',
    ],
    compose: 'parallelism',
    docker: 'Parallelism',
    pretty: 'Parallelism',
  },
  delayMs: {
    kind: duration,
    flag: ['--update-delay <duration>', 'delay between task updates'],
    compose: 'delay',
    docker: 'Delay',
    pretty: 'Delay',
    omitsZero: ['pretty'],
  },
  failureAction: {
    kind: word(FAILURE_ACTIONS),
    flag: [
      '--update-failure-action <action>',
      'action to take if an update fails: pause, continue or rollback',
    ],
    compose: 'failure_action',
    allowsEmpty: true,
    docker: 'FailureAction',
    pretty: 'On failure',
  },
  monitorMs: {
    kind: duration,
    flag: [
      '--update-monitor <duration>',
      'how long to monitor each updated task (default: 5s, then the revision is watched for 1m)',
    ],
    compose: 'monitor',
    docker: 'Monitor',
    pretty: 'Monitoring Period',
  },
  maxFailureRatio: {
    kind: ratio,
    flag: [
      '--update-max-failure-ratio <ratio>',
      'fraction of tasks that may fail during an update',
    ],
    compose: 'max_failure_ratio',
    docker: 'MaxFailureRatio',
    pretty: 'Max failure ratio',
    omitsZero: ['compose'],
  },
  order: {
    kind: word(UPDATE_ORDERS),
    flag: [
      '--update-order <order>',
      'update order: start-first (default if created with a route, where safe) or stop-first',
    ],
    compose: 'order',
    allowsEmpty: true,
    docker: 'Order',
    pretty: 'Update order',
  },
}

/** A rollback differs from an update only in its flags. Other formats use UPDATE_FIELDS. */
export const ROLLBACK_FLAGS: UpdateTable = {
  parallelism: {
    kind: count,
    flag: [
      '--rollback-parallelism <n>',
      'maximum number of tasks to roll back concurrently (0 for all)',
    ],
  },
  delayMs: {
    kind: duration,
    flag: ['--rollback-delay <duration>', 'delay between task rollbacks'],
  },
  failureAction: {
    kind: word(FAILURE_ACTIONS.filter(action => action !== 'rollback')),
    flag: [
      '--rollback-failure-action <action>',
      'action to take if a rollback fails: pause or continue',
    ],
  },
  monitorMs: {
    kind: duration,
    flag: [
      '--rollback-monitor <duration>',
      'how long to monitor each task for failure after it is rolled back (default: 5s)',
    ],
  },
  maxFailureRatio: {
    kind: ratio,
    flag: [
      '--rollback-max-failure-ratio <ratio>',
      'fraction of tasks that may fail during a rollback',
    ],
  },
  order: {
    kind: word(UPDATE_ORDERS),
    flag: ['--rollback-order <order>', 'rollback order: start-first or stop-first'],
  },
}

const COMPOSE_CONDITIONS = {
  any: RestartCondition.ANY,
  // Compose also accepts the values of `restart:` here.
  always: RestartCondition.ANY,
  'unless-stopped': RestartCondition.ANY,
  'on-failure': RestartCondition.ON_FAILURE,
  none: RestartCondition.NONE,
  no: RestartCondition.NONE,
}

export const RESTART_FIELDS: ScalarTable<
  ScalarsOf<RestartPolicy, 'delayNs' | 'windowNs' | 'unlessCompleted' | 'unlessFailed'>
> = {
  condition: {
    kind: { ...word(CONDITIONS), compose: value => value.choice(COMPOSE_CONDITIONS) },
    flag: [
      '--restart-condition <when>',
      'when to restart a task: any, on-failure or none (default: any)',
    ],
    compose: 'condition',
    allowsEmpty: true,
    docker: 'Condition',
  },
  delayMs: {
    kind: duration,
    flag: ['--restart-delay <duration>', 'delay between restart attempts (default: 5s)'],
    compose: 'delay',
    docker: 'Delay',
  },
  maxAttempts: {
    kind: count,
    flag: [
      '--restart-max-attempts <n>',
      'maximum number of restarts before giving up, or 0 for unlimited (default: 0, or 3 for a job that is created with --schedule)',
    ],
    compose: 'max_attempts',
    docker: 'MaxAttempts',
    omitsZero: ['compose'],
  },
  windowMs: {
    kind: duration,
    flag: ['--restart-window <duration>', 'time window used to count restart attempts'],
    compose: 'window',
    docker: 'Window',
    omitsZero: ['compose'],
  },
}

export const PLACEMENT_FIELDS: ScalarTable<ScalarsOf<Placement>> = {
  maxReplicasPerNode: {
    kind: count,
    flag: ['--replicas-max-per-node <n>', 'maximum number of tasks per node (0 for unlimited)'],
    compose: 'max_replicas_per_node',
    docker: 'MaxReplicas',
    pretty: 'Max Replicas Per Node',
    omitsZero: ['docker', 'compose', 'pretty'],
  },
  // Its Compose key is under `x-skein`.
  strategy: {
    kind: word(STRATEGIES),
    flag: [
      '--placement-strategy <strategy>',
      'spread (distribute tasks across nodes) or binpack (fill one node before using the next)',
    ],
    own: 'Strategy',
    omitsZero: ['docker'],
  },
}

/** The whole schedule is a Skein extension, which an update replaces or keeps. */
export const SCHEDULE_FIELDS: ScalarTable<ScalarsOf<Schedule, 'scheduledOnly'>> = {
  cron: {
    kind: text,
    flag: [
      '--schedule <cron>',
      'run as a job on a cron schedule, e.g. "0 3 * * *" for 03:00 every day ("@manual" runs it only on request, and "none" removes the schedule)',
    ],
    compose: 'cron',
    docker: 'Cron',
  },
  timeZone: {
    kind: text,
    flag: ['--timezone <name>', 'time zone for the schedule, e.g. Europe/Berlin (default: UTC)'],
    compose: 'timezone',
    docker: 'TimeZone',
    omitsZero: ['docker'],
  },
  overlap: {
    kind: word(OVERLAPS),
    flag: [
      '--overlap <what>',
      'what to do if a scheduled run is due while the previous run is still active: skip, queue or replace (default: skip)',
    ],
    compose: 'overlap',
    docker: 'Overlap',
    pretty: 'Overlap',
    omitsZero: ['compose'],
  },
  catchUp: {
    kind: word(CATCH_UPS),
    flag: [
      '--catch-up <which>',
      'which missed runs to start after a manager outage: none or last (default: none)',
    ],
    compose: 'catch_up',
    docker: 'CatchUp',
    pretty: 'Catch up',
    omitsZero: ['compose'],
  },
  deadlineMs: {
    kind: duration,
    flag: [
      '--deadline <duration>',
      'maximum duration of a scheduled run before it is stopped (0 for no limit)',
    ],
    compose: 'deadline',
    docker: 'Deadline',
    pretty: 'Deadline',
    omitsZero: ['docker', 'compose', 'pretty'],
  },
}

export const SCALAR_TABLES = [
  SERVICE_FIELDS,
  UPDATE_FIELDS,
  ROLLBACK_FLAGS,
  RESTART_FIELDS,
  PLACEMENT_FIELDS,
  SCHEDULE_FIELDS,
] as const
