import { type Command, Option } from 'commander'
import { FIELDS } from '../../services/container/fields.ts'
import type { FlagForm } from '../../services/container/kind.ts'
import { collect } from '../filters.ts'
import { checkedDuration } from '../flags/values.ts'

type Described = readonly [option: string, what: string]

/** Repeatable flags. `update` has them as `--x-add` and `--x-rm`. */
const LISTS: readonly Described[] = [
  ...ofFields('list'),
  ...ofFields('map'),
  [
    '--config <CONFIG>',
    'a config the tasks may read: NAME or source=,target=,uid=,gid=,mode=,on-change=',
  ],
  ['--constraint <EXPR>', 'placement constraint, e.g. node.labels.zone==a'],
  [
    '--depends-on <SERVICE[=CONDITION]>',
    'service that has to be started, healthy or completed before a new revision starts',
  ],
  [
    '--device <HOST[:CTR[:rwm]]>',
    'device of the host, or a CDI device such as vendor.com/class=name',
  ],
  ['--dns <IP>', 'DNS server'],
  ['--dns-option <OPTION>', 'DNS option'],
  ['--dns-search <DOMAIN>', 'DNS search domain'],
  ['-e, --env <K[=V]>', 'environment variable'],
  ['--generic-resource <KIND=N>', 'reserved generic resource, e.g. gpu=1'],
  ['--host <HOST:IP>', 'line for /etc/hosts'],
  ['-l, --label <K=V>', 'label of the service'],
  ['--mount <MOUNT>', 'mount: type=,source=,target=,readonly,…'],
  ['--network <NETWORK>', 'network: NAME or name=,alias=,ip=,driver-opt='],
  ['--placement-pref <spread=LABEL>', 'spread over the values of a label'],
  [
    '-p, --publish <PORT>',
    'published port: [HOST_IP:]8080:80/tcp or published=,target=,protocol=,mode=,host_ip=,client_ip=',
  ],
  [
    '--security-opt <OPTION>',
    'security option: no-new-privileges, seccomp=FILE, apparmor=PROFILE, label=…',
  ],
  [
    '--secret <SECRET>',
    'a secret the tasks may read: NAME or source=,target=,uid=,gid=,mode=,on-change=',
  ],
  ['--ulimit <NAME=SOFT[:HARD]>', 'resource limit of the processes'],
]

const SINGLES: readonly Described[] = [
  ...ofFields(undefined),
  ['--after <command>', 'command that runs in a task of its own after an update (empty: none)'],
  [
    '--bake <duration>',
    'for how long a canary has to run (default: 5m); manual: until service promote or revert',
  ],
  [
    '--before <command>',
    'command that runs in a task of its own before an update; its failure reverts it (empty: none)',
  ],
  ['--canary <n>', 'new tasks beside the others until they have proved themselves (0: none)'],
  [
    '--catch-up <which>',
    'after a time without managers run: none, or the last of the missed times (default: none)',
  ],
  ['--deadline <duration>', 'limit of a scheduled run, after which it is stopped (0: none)'],
  [
    '--drain-wait <duration>',
    'how long a stopping task keeps serving after nodes have stopped sending to it (default: 2s with a network or port)',
  ],
  ['--endpoint-mode <mode>', 'how the name resolves: vip, dnsrr'],
  [
    '--gpus <gpus>',
    'GPUs of each task: a number (exclusive), all (shared), or count=,device=,driver=,capabilities=,options=',
  ],
  ['--health-cmd <command>', 'command that checks the health'],
  ['--health-interval <duration>', 'time between two checks'],
  ['--health-retries <n>', 'failed checks until unhealthy'],
  ['--health-start-interval <duration>', 'time between checks while starting'],
  ['--health-start-period <duration>', 'time in which failed checks do not count'],
  ['--health-timeout <duration>', 'time limit of a check'],
  ['--hook-timeout <duration>', 'time limit of --before and --after (default: 10m)'],
  ['--limit-cpu <cpus>', 'CPU limit of a task'],
  ['--limit-memory <bytes>', 'memory limit of a task'],
  ['--log-driver <name>', 'log driver of the containers'],
  ['--max-concurrent <n>', 'tasks of a replicated job at a time'],
  ['--memory-swap <bytes>', 'swap in addition to the memory limit (-1: no limit)'],
  ['--memory-swappiness <n>', 'how readily memory is swapped, 0 to 100 (-1: as the host)'],
  [
    '--overlap <what>',
    'when a scheduled run is due while one lasts: skip, queue, or replace it (default: skip)',
  ],
  [
    '--placement-strategy <strategy>',
    'spread over the nodes, or binpack: fill one after the other',
  ],
  ['--pull <policy>', 'when to pull the image: missing, always, never'],
  ['--rebalance <when>', 'move tasks off crowded nodes: auto, off, or default (as the cluster)'],
  ['--rebalance-max-moves <n>', 'limit of tasks of the service that move at the same time'],
  ['--replicas <n>', 'number of tasks; for a replicated job, number of completions'],
  ['--replicas-max-per-node <n>', 'limit of tasks on one node (0: no limit)'],
  ['--reserve-cpu <cpus>', 'CPUs reserved for a task'],
  ['--reserve-memory <bytes>', 'memory reserved for a task'],
  ['--restart-condition <when>', 'restart on: any, on-failure, none (default: any)'],
  ['--restart-delay <duration>', 'wait before a restart (default: 5s)'],
  ['--restart-max-attempts <n>', 'restarts before giving up (0: no limit)'],
  ['--restart-window <duration>', 'time in which restarts are counted'],
  ['--rollback-delay <duration>', 'wait between two tasks of a roll-back'],
  ['--rollback-failure-action <action>', 'when a roll-back fails: pause, continue'],
  ['--rollback-max-failure-ratio <ratio>', 'tolerated ratio of failed tasks in a roll-back'],
  ['--rollback-monitor <duration>', 'time a task is watched for failure (default: 5s)'],
  ['--rollback-order <order>', 'start-first or stop-first'],
  ['--rollback-parallelism <n>', 'tasks rolled back at a time (0: all)'],
  [
    '--schedule <cron>',
    'run as a job at these times: "0 3 * * *" is 03:00 each day; none removes the schedule',
  ],
  ['--timezone <name>', 'time zone of the schedule, such as Europe/Berlin (default: UTC)'],
  ['--update-delay <duration>', 'wait between two tasks of an update'],
  ['--update-failure-action <action>', 'when an update fails: pause, continue, rollback'],
  ['--update-max-failure-ratio <ratio>', 'tolerated ratio of failed tasks in an update'],
  ['--update-monitor <duration>', 'time a task is watched for failure (default: 5s)'],
  ['--update-order <order>', 'start-first or stop-first'],
  ['--update-parallelism <n>', 'tasks updated at a time (0: all)'],
  [
    '--wait-limit <duration>',
    'how long an update waits for --depends-on, and for its canary to run (default: 10m)',
  ],
]

/** The options of the table of container fields that have this form. */
function ofFields(form: FlagForm | undefined): readonly Described[] {
  return Object.values(FIELDS).flatMap(({ kind, flag }) =>
    flag !== undefined && kind.flagForm === form ? [flag] : [],
  )
}

/** The flags `service create` and `service update` share (swarm rows SF-01 to SF-56). */
export function addServiceOptions(command: Command, kind: 'create' | 'update'): Command {
  for (const [option, what] of sorted(LISTS)) {
    if (kind === 'create') command.option(option, `${what} (repeatable)`, collect)
    else addPair(command, option, what)
  }
  for (const [option, what] of sorted(SINGLES)) command.option(option, what)
  for (const [option, what] of sorted(ofFields('switch'))) {
    const no = longName(option).replace('--', '--no-')
    command.option(option, what).addOption(new Option(no).hideHelp())
  }
  return command
    .option(
      '--address <NETWORK=IP,IP,…>',
      'address of each slot on a network (repeatable)',
      collect,
    )
    .option('--cap-add <capability>', 'capability to add (repeatable)', collect)
    .option('--cap-drop <capability>', 'capability to drop (repeatable)', collect)
    .option('--log-opt <k=v>', 'option of the log driver (repeatable)', collect)
    .option('--no-healthcheck', "ignore the image's health check")
    .option('--with-registry-auth', "give the nodes your registry's credentials for the pull")
    .option(
      '--resolve-image',
      "add the tag's current digest to the image name; fail if the registry is unreachable",
    )
    .addOption(new Option('--no-resolve-image', 'the default here').hideHelp())
}

/** `--env <K[=V]>` becomes `--env-add <K[=V]>` and `--env-rm <KEY>`. */
function addPair(command: Command, option: string, what: string): void {
  const name = longName(option)
  const value = option.slice(option.indexOf('<') + 1, -1)
  const removed = RM_VALUES[name] ?? (value === 'K=V' ? 'KEY' : value)
  command.option(`${name}-add <${value}>`, `add or replace: ${what} (repeatable)`, collect)
  command.option(`${name}-rm <${removed}>`, 'remove it (repeatable)', collect)
}

function sorted(options: readonly Described[]): readonly Described[] {
  return options.toSorted(([a], [b]) => (longName(a) < longName(b) ? -1 : 1))
}

/** `-u, --user <user>` → `--user`. */
function longName(option: string): string {
  return /--[a-z-]+/.exec(option)?.[0] ?? option
}

/** The value that identifies an entry to remove. Default: `KEY` of `K=V`, else the whole entry. */
const RM_VALUES: Readonly<Record<string, string>> = {
  '--depends-on': 'SERVICE',
  '--env': 'KEY',
  '--mount': 'TARGET',
  '--publish': 'TARGET[/PROTOCOL]',
  '--secret': 'NAME',
  '--config': 'NAME',
  '--security-opt': 'NAME',
  '--ulimit': 'NAME',
  '--generic-resource': 'KIND',
  '--network': 'NAME',
  '--device': 'HOST',
}

/** Adds the reason for a change, which the service's history shows. */
export function addMessageOption(command: Command): Command {
  return command.option('--message <text>', "reason, shown by 'skein service history SERVICE'")
}

/** Adds the flags of every command that waits. */
export function addWaitOptions(command: Command): Command {
  return command
    .option('-d, --detach', 'do not wait until it is done')
    .option('-q, --quiet', 'no progress')
    .option(
      '--timeout <duration>',
      'give up waiting (default: 10m without a terminal)',
      checkedDuration('--timeout'),
    )
}
