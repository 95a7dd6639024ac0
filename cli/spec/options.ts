import { type Command, Option } from 'commander'
import { FIELDS } from '../../services/container/fields.ts'
import type { FlagForm } from '../../services/container/kind.ts'
import { collect } from '../filters.ts'
import { durationParser } from '../flags/values.ts'

type FlagDeclaration = readonly [option: string, what: string]

/** Repeatable flags. `service update` exposes each of them as a `--x-add` and `--x-rm` pair. */
const LISTS: readonly FlagDeclaration[] = [
  ...containerFieldFlags('list'),
  ...containerFieldFlags('map'),
  [
    '--config <CONFIG>',
    'config to expose to the tasks: NAME or source=,target=,uid=,gid=,mode=,on-change=',
  ],
  ['--constraint <EXPR>', 'placement constraint, e.g. node.labels.zone==a'],
  [
    '--depends-on <SERVICE[=CONDITION]>',
    'dependency on a service that must be started, healthy or completed before a new revision starts',
  ],
  ['--device <HOST[:CTR[:rwm]]>', 'host device, or a CDI device such as vendor.com/class=name'],
  ['--dns <IP>', 'DNS server'],
  ['--dns-option <OPTION>', 'DNS resolver option'],
  ['--dns-search <DOMAIN>', 'DNS search domain'],
  ['-e, --env <K[=V]>', 'environment variable'],
  ['--generic-resource <KIND=N>', 'generic resource reservation, e.g. gpu=1'],
  ['--host <HOST:IP>', 'custom host-to-IP mapping in /etc/hosts'],
  ['-l, --label <K=V>', 'service label'],
  ['--mount <MOUNT>', 'file system mount: type=,source=,target=,readonly,…'],
  ['--network <NETWORK>', 'network attachment: NAME or name=,alias=,ip=,driver-opt='],
  [
    '--placement-pref <spread=LABEL>',
    'placement preference that spreads tasks evenly across the values of a node label',
  ],
  [
    '-p, --publish <PORT>',
    'published port: [HOST_IP:]8080:80/tcp or published=,target=,protocol=,mode=,host_ip=,client_ip=',
  ],
  [
    '--route <ROUTE>',
    'route that serves the service over HTTPS by host name: HOST[/PATH][:PORT] or host=,path=,port=,tls=,…',
  ],
  [
    '--security-opt <OPTION>',
    'security option: no-new-privileges, seccomp=FILE, apparmor=PROFILE, label=…',
  ],
  [
    '--secret <SECRET>',
    'secret to expose to the tasks: NAME or source=,target=,uid=,gid=,mode=,on-change=',
  ],
  ['--ulimit <NAME=SOFT[:HARD]>', "ulimit for the container's processes"],
]

const SINGLES: readonly FlagDeclaration[] = [
  ...containerFieldFlags(undefined),
  [
    '--after <command>',
    'hook command to run in a separate task after an update (an empty string removes the hook)',
  ],
  [
    '--bake <duration>',
    'how long canary tasks must run before they are promoted, or "manual" to wait for service promote or service revert (default: 5m)',
  ],
  [
    '--before <command>',
    'hook command to run in a separate task before an update; if it fails, the update is rolled back (an empty string removes the hook)',
  ],
  [
    '--canary <n>',
    'number of canary tasks to run alongside the current tasks before an update proceeds (0 disables)',
  ],
  [
    '--catch-up <which>',
    'which missed runs to start after a manager outage: none or last (default: none)',
  ],
  [
    '--deadline <duration>',
    'maximum duration of a scheduled run before it is stopped (0 for no limit)',
  ],
  [
    '--drain-wait <duration>',
    'how long a stopping task keeps running after nodes stop routing traffic to it (default: up to 2s if the service has a network, port or route)',
  ],
  [
    '--priority <n>',
    'when capacity is short, tasks evict tasks of lower priority; may be negative (default: 0)',
  ],
  ['--endpoint-mode <mode>', 'service discovery mode: vip or dnsrr'],
  [
    '--gpus <gpus>',
    'GPUs per task: a number (exclusive), all (shared), or count=,device=,driver=,capabilities=,options=',
  ],
  ['--health-cmd <command>', 'command to run as the health check'],
  ['--health-interval <duration>', 'time between health checks'],
  ['--health-retries <n>', 'consecutive failed checks before a task is reported as unhealthy'],
  ['--health-start-interval <duration>', 'time between health checks during the start period'],
  [
    '--health-start-period <duration>',
    'startup period during which failed health checks are ignored',
  ],
  ['--health-timeout <duration>', 'timeout for a single health check'],
  ['--hook-timeout <duration>', 'timeout for the --before and --after hooks (default: 10m)'],
  ['--limit-cpu <cpus>', 'CPU limit per task'],
  ['--limit-memory <bytes>', 'memory limit per task'],
  ['--log-driver <name>', 'logging driver for the containers'],
  ['--max-concurrent <n>', 'maximum number of tasks that a replicated job runs concurrently'],
  ['--memory-swap <bytes>', 'swap allowed in addition to the memory limit (-1 for unlimited)'],
  ['--memory-swappiness <n>', "memory swappiness, from 0 to 100 (-1 uses the host's setting)"],
  [
    '--overlap <what>',
    'what to do if a scheduled run is due while the previous run is still active: skip, queue or replace (default: skip)',
  ],
  [
    '--placement-strategy <strategy>',
    'spread (distribute tasks across nodes) or binpack (fill one node before using the next)',
  ],
  ['--pull <policy>', 'image pull policy: missing, always or never'],
  [
    '--rebalance <when>',
    'automatically move tasks off overloaded nodes: auto, off, or default (use the cluster setting)',
  ],
  [
    '--rebalance-max-moves <n>',
    "maximum number of this service's tasks to move concurrently when rebalancing",
  ],
  ['--replicas <n>', 'number of tasks, or the number of completions for a replicated job'],
  ['--replicas-max-per-node <n>', 'maximum number of tasks per node (0 for unlimited)'],
  ['--reserve-cpu <cpus>', 'CPUs to reserve per task'],
  ['--reserve-memory <bytes>', 'memory to reserve per task'],
  ['--restart-condition <when>', 'when to restart a task: any, on-failure or none (default: any)'],
  ['--restart-delay <duration>', 'delay between restart attempts (default: 5s)'],
  [
    '--restart-max-attempts <n>',
    'maximum number of restarts before giving up, or 0 for unlimited (default: 0, or 3 for a job that is created with --schedule)',
  ],
  ['--restart-window <duration>', 'time window used to count restart attempts'],
  ['--rollback-delay <duration>', 'delay between task rollbacks'],
  ['--rollback-failure-action <action>', 'action to take if a rollback fails: pause or continue'],
  ['--rollback-max-failure-ratio <ratio>', 'fraction of tasks that may fail during a rollback'],
  [
    '--rollback-monitor <duration>',
    'how long to monitor each task for failure after it is rolled back (default: 5s)',
  ],
  ['--rollback-order <order>', 'rollback order: start-first or stop-first'],
  ['--rollback-parallelism <n>', 'maximum number of tasks to roll back concurrently (0 for all)'],
  [
    '--schedule <cron>',
    'run as a job on a cron schedule, e.g. "0 3 * * *" for 03:00 every day ("none" removes the schedule)',
  ],
  ['--timezone <name>', 'time zone for the schedule, e.g. Europe/Berlin (default: UTC)'],
  ['--update-delay <duration>', 'delay between task updates'],
  [
    '--update-failure-action <action>',
    'action to take if an update fails: pause, continue or rollback',
  ],
  ['--update-max-failure-ratio <ratio>', 'fraction of tasks that may fail during an update'],
  [
    '--update-monitor <duration>',
    'how long to monitor each updated task (default: 5s, then the revision is watched for 1m)',
  ],
  [
    '--update-order <order>',
    'update order: start-first (default if created with a route, where safe) or stop-first',
  ],
  ['--update-parallelism <n>', 'maximum number of tasks to update concurrently (0 for all)'],
  [
    '--wait-limit <duration>',
    'how long an update waits for its dependencies (--depends-on) and for its canary tasks to start (default: 10m)',
  ],
]

/** Returns the flags for the container fields that use the given flag form (see FlagForm). */
function containerFieldFlags(form: FlagForm | undefined): readonly FlagDeclaration[] {
  return Object.values(FIELDS).flatMap(({ kind, flag }) =>
    flag !== undefined && kind.flagForm === form ? [flag] : [],
  )
}

/** Adds the flags that `service create` and `service update` share. */
export function addServiceOptions(command: Command, kind: 'create' | 'update'): Command {
  for (const [option, description] of sorted(LISTS)) {
    if (kind === 'create') command.option(option, `${description} (repeatable)`, collect)
    else addPair(command, option, description)
  }
  for (const [option, description] of sorted(SINGLES)) command.option(option, description)
  for (const [option, description] of sorted(containerFieldFlags('switch'))) {
    const no = longName(option).replace('--', '--no-')
    command.option(option, description).addOption(new Option(no).hideHelp())
  }
  return command
    .option(
      '--address <NETWORK=IP,IP,…>',
      'static IP addresses on a network, one per replica (repeatable)',
      collect,
    )
    .option(
      '--autoscale <settings>',
      'scale by load: min=,max= and a target per task, cpus= (in use) or requests= (in flight); "resume" ends a suspension',
    )
    .option('--no-autoscale', 'turn autoscaling off and keep the current number of tasks')
    .option('--cap-add <capability>', 'add a Linux capability (repeatable)', collect)
    .option('--cap-drop <capability>', 'drop a Linux capability (repeatable)', collect)
    .option('--log-opt <k=v>', 'logging driver option (repeatable)', collect)
    .option('--no-healthcheck', "disable the image's health check")
    .option(
      '--with-registry-auth',
      'send your registry credentials to the nodes so that they can pull the image',
    )
    .option(
      '--resolve-image',
      "pin the image to the tag's current digest; fails if the registry is unreachable",
    )
    .addOption(
      new Option('--no-resolve-image', 'do not pin the image to a digest (the default)').hideHelp(),
    )
}

/**
 * Adds the pair of update flags for a list: `--env <K[=V]>` becomes `--env-add <K[=V]>` and
 * `--env-rm <KEY>`.
 */
function addPair(command: Command, option: string, description: string): void {
  const name = longName(option)
  const value = option.slice(option.indexOf('<') + 1, -1)
  const article = /^[aeio]/.test(description) ? 'an' : 'a'
  const removed = RM_VALUES[name] ?? (value === 'K=V' ? 'KEY' : value)
  command.option(
    `${name}-add <${value}>`,
    `add or update ${article} ${description} (repeatable)`,
    collect,
  )
  command.option(
    `${name}-rm <${removed}>`,
    `remove an entry set with ${name} or ${name}-add (repeatable)`,
    collect,
  )
}

function sorted(options: readonly FlagDeclaration[]): readonly FlagDeclaration[] {
  return options.toSorted(([a], [b]) => (longName(a) < longName(b) ? -1 : 1))
}

/** Extracts the long flag name, e.g. `--user` from `-u, --user <user>`. */
function longName(option: string): string {
  return /--[a-z-]+/.exec(option)?.[0] ?? option
}

/**
 * The value placeholder that the help shows for each `--x-rm` flag. Flags not listed here show
 * `KEY` if their entries have the form `K=V`, and the whole entry otherwise.
 */
const RM_VALUES: Readonly<Record<string, string>> = {
  '--depends-on': 'SERVICE',
  '--env': 'KEY',
  '--mount': 'TARGET',
  '--publish': 'TARGET[/PROTOCOL]',
  '--route': 'HOST[/PATH]',
  '--secret': 'NAME',
  '--config': 'NAME',
  '--security-opt': 'NAME',
  '--ulimit': 'NAME',
  '--generic-resource': 'KIND',
  '--network': 'NAME',
  '--device': 'HOST',
}

/** Adds `--message`, which records the reason for a change in the service's history. */
export function addMessageOption(command: Command): Command {
  return command.option(
    '--message <text>',
    "reason for the change, shown by 'skein service history SERVICE'",
  )
}

/**
 * Adds the flags shared by all commands that wait for an operation to finish.
 * @param defaultTimeout describes how long the command waits without `--timeout`
 */
export function addWaitOptions(
  command: Command,
  defaultTimeout = '10m when not run in a terminal',
): Command {
  return command
    .option('-d, --detach', 'exit immediately instead of waiting for the operation to finish')
    .option('-q, --quiet', 'suppress progress output')
    .addOption(timeoutOption(defaultTimeout))
}

/** Adds the wait flags of a command that rolls out a revision. */
export function addRolloutWaitOptions(command: Command): Command {
  const description = 'also wait for the minute in which a new revision can still fail'
  return addWaitOptions(command).addOption(
    new Option('--wait-watch', description).conflicts('detach'),
  )
}

/** @param purpose what the command waits for, if that is not the whole operation */
export function timeoutOption(defaultTimeout: string, purpose = ''): Option {
  const description = `maximum time to wait${purpose && ` for ${purpose}`} (default: ${defaultTimeout})`
  return new Option('--timeout <duration>', description).argParser(durationParser('--timeout'))
}
