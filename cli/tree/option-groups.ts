// Orders a command's flags for the help and for docs/reference/commands/. The most common flags
// come first, and long lists are divided into groups.
import { Help, type HelpConfiguration, type Option } from 'commander'

/**
 * Maps each help heading to a space-separated list of flag names, in display order. A name also
 * matches the flag's `no-`, `-add` and `-rm` forms, and a trailing `*` matches any suffix. If
 * several names match a flag, the first one is used.
 */
type FlagGroups = Readonly<Record<string, string>>

const DEFAULT_HEADING = 'Options'
const WAIT_FLAGS = 'detach quiet timeout wait-watch'

const SERVICE: FlagGroups = {
  [DEFAULT_HEADING]: `name image args replicas autoscale mode publish env env-file mount network secret config label force rollback message ${WAIT_FLAGS}`,
  'Container options':
    'entrypoint workdir user group hostname domainname init tty container-label stop-* log-* runtime ipc pid sysctl',
  'Image options': 'pull platform resolve-image with-registry-auth',
  'Placement options': 'constraint placement-* replicas-max-per-node priority rebalance*',
  'Resource options':
    'limit-* reserve-* memory-* gpus generic-resource device* shm-size ulimit oom-score-adj cgroup-parent',
  'Network options': 'endpoint-mode address dns* host drain-wait',
  'Health check and restart options': 'health* restart-*',
  'Update options': 'update-* canary bake before after hook-timeout depends-on wait-limit',
  'Rollback options': 'rollback-*',
  'Job options': 'schedule timezone overlap catch-up deadline max-concurrent',
  'Security options': 'read-only cap-* privileged security-opt userns',
}

const DEPLOY: FlagGroups = {
  [DEFAULT_HEADING]:
    'name file compose-file env-file profile prune dry-run exit-code fail-on verbose all-warnings format',
  'Image options': 'build no-build pull push images-from resolve-image with-registry-auth',
  'Rollout options': `atomic checkpoint ignore-migration-errors message ${WAIT_FLAGS}`,
}

const INIT: FlagGroups = {
  [DEFAULT_HEADING]: 'advertise-addr cluster-name availability',
  'Network options': 'data-path-addr default-addr-pool*',
  'Security options': 'autolock cert-expiry encrypt-networks external-ca',
  'Advanced options': 'task-history-limit dispatcher-heartbeat force-new-cluster',
}

const JOIN: FlagGroups = { [DEFAULT_HEADING]: 'token token-file' }

const GROUPS_BY_COMMAND: Readonly<Record<string, FlagGroups>> = {
  'service create': SERVICE,
  'service update': SERVICE,
  deploy: DEPLOY,
  'stack deploy': DEPLOY,
  init: INIT,
  'swarm init': INIT,
  join: JOIN,
  'swarm join': JOIN,
  'git link': {
    [DEFAULT_HEADING]: 'role branch file profile watch every status api-url env env-file',
    'Credential options':
      'token-file username ssh-key-file host-key ca-file age-key-file with-registry-auth secret renew-*',
  },
  'volume backup': {
    [DEFAULT_HEADING]: 'to every keep copies secret replace remove cancel new-repository',
    'Consistency options': 'live pause stop before before-service',
  },
}

/**
 * Groups a command's flags by heading. Flags that belong to no group appear at the end of "Options"
 * in declaration order, with the wait-related flags last.
 */
export function groupOptions(
  path: string,
  options: readonly Option[],
): ReadonlyMap<string, readonly Option[]> {
  const remaining = new Set(options)
  const take = (pattern: string): Option[] =>
    [...remaining].filter(option => matches(pattern, option) && remaining.delete(option))
  const groups = new Map<string, readonly Option[]>()
  for (const [heading, patterns] of Object.entries(GROUPS_BY_COMMAND[path] ?? {}))
    groups.set(heading, patterns.split(' ').flatMap(take))
  const waits = options.some(({ long }) => long === '--timeout')
  const last = (waits ? `message ${WAIT_FLAGS} help` : 'help').split(' ').flatMap(take)
  groups.set(DEFAULT_HEADING, [...(groups.get(DEFAULT_HEADING) ?? []), ...remaining, ...last])
  return new Map([...groups].filter(([, group]) => group.length > 0))
}

function matches(pattern: string, option: Option): boolean {
  const name = option.name().replace(/^no-/, '')
  if (pattern.endsWith('*')) return name.startsWith(pattern.slice(0, -1))
  return name.replace(/-(add|rm)$/, '') === pattern
}

/** Returns the commander help configuration that displays a command's flags in groups. */
export function groupedOptionsHelp(path: string): HelpConfiguration {
  return {
    visibleOptions: command =>
      [...groupOptions(path, new Help().visibleOptions(command))].flatMap(([heading, options]) =>
        options.map(option => option.helpGroup(`${heading}:`)),
      ),
    // By default, commander lists the groups in declaration order rather than in the order of the
    // visible options.
    groupItems: (_declared, visible, headingOf) => Map.groupBy(visible, headingOf),
  }
}
