// The flags that `service create` and `service update` share.
import { type Command, Option } from 'commander'
import { FIELDS } from '../../services/container/fields.ts'
import type { ContainerFieldType, FlagForm } from '../../services/container/kind.ts'
import { collect } from '../filters.ts'
import { SCALAR_TABLES } from '../../services/spec/service-fields.ts'

type FlagDeclaration = readonly [option: string, what: string]

interface FlagSource {
  readonly kind: Pick<ContainerFieldType<unknown>, 'flagForm'>
  readonly flag?: FlagDeclaration
}

/** Repeatable flags. `service update` exposes each of them as a `--x-add` and `--x-rm` pair. */
const LISTS: readonly FlagDeclaration[] = [
  ...fieldFlags('list'),
  ...fieldFlags('map'),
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
  ...fieldFlags(undefined),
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
  ['--reserve-cpu <cpus>', 'CPUs to reserve per task'],
  ['--reserve-memory <bytes>', 'memory to reserve per task'],
  [
    '--wait-limit <duration>',
    'how long an update waits for its dependencies (--depends-on) and for its canary tasks to start (default: 10m)',
  ],
]

/** Returns the flags of the fields in the tables that use the given flag form (see FlagForm). */
function fieldFlags(form: FlagForm | undefined): readonly FlagDeclaration[] {
  const tables: readonly Readonly<Record<string, FlagSource>>[] = [FIELDS, ...SCALAR_TABLES]
  return tables
    .flatMap(table => Object.values(table))
    .flatMap(({ kind, flag }) => (flag !== undefined && kind.flagForm === form ? [flag] : []))
}

export function addServiceOptions(command: Command, kind: 'create' | 'update'): Command {
  for (const [option, description] of sorted(LISTS)) {
    if (kind === 'create') command.option(option, `${description} (repeatable)`, collect)
    else addPair(command, option, description)
  }
  for (const [option, description] of sorted(SINGLES)) command.option(option, description)
  for (const [option, description] of sorted(fieldFlags('switch'))) {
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
