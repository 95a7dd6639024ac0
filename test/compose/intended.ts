// Intentional differences between Skein and Docker Compose, each with its reason. `npm run compare`
// does not report them.
import { PLACES } from '../manual/compose.ts'
import { object, objects, text, texts } from './compose-config.ts'
import { keysWithFate } from './keys.ts'
import type { Difference, Settings } from './model.ts'

/**
 * A difference between Skein and Compose, with the context needed to decide whether it is intended.
 */
interface Case extends Difference {
  /**
   * The service, network, volume, config or secret that contains the difference, as it appears in
   * Compose's output.
   */
  readonly owner: Settings
  readonly services: ReadonlyMap<string, Settings>
  readonly networks: Settings
  /**
   * Returns whether Skein printed a warning about the given key of `owner`. Such warnings start
   * with the key.
   */
  readonly warns: (key: string) => boolean
}

interface Intended {
  readonly why: string
  /** Matches Difference.key. */
  readonly key: RegExp
  readonly when?: (difference: Case) => boolean
}

/**
 * Keys that Skein honors but that cannot be compared, identified by their location in
 * docs/reference/compose.md.
 */
export const NOT_COMPARED: Readonly<Record<string, string>> = {
  'x-skein': 'Only Skein reads these keys, at any location.',
  version: 'Neither Compose nor Skein derives a setting from this key.',
  jobs: 'The version of Compose that the lab uses does not have this key or those below it.',
  'services.NAME.umask': 'The version of Compose that the lab uses does not have this key.',
  'services.NAME.expose':
    "This key has no effect, because all ports are reachable on a service's networks.",
  'services.NAME.networks.NAME.use_service_name_alias': 'Compose rejects this key.',
  'services.NAME.volumes[].bind.selinux': 'Skein ignores it with a warning.',
  'services.NAME.pre_start[].entrypoint':
    'The version of Compose that the lab uses does not have this key.',
  'services.NAME.pre_start[].cap_add':
    'The version of Compose that the lab uses does not have this key.',
  'services.NAME.pre_start[].read_only':
    'The version of Compose that the lab uses does not have this key.',
  'services.NAME.pre_start[].per_replica': 'Compose and Skein run only the default.',
  'services.NAME.build.secrets[].uid':
    'BuildKit has no such setting, so neither Compose nor Skein uses it.',
  'services.NAME.build.secrets[].gid': 'BuildKit has no such setting.',
  'services.NAME.build.secrets[].mode': 'BuildKit has no such setting.',
  'services.NAME.env_file[].required':
    'This key sets nothing. It only determines whether a project is accepted.',
  'secrets.NAME.driver': 'Compose rejects a secret that has only a driver.',
  'secrets.NAME.driver_opts': 'Compose rejects a secret that has only a driver.',
  'networks.NAME.driver': 'Every network of a stack is an overlay.',
  'networks.NAME.enable_ipv4': 'Skein accepts only the default.',
  'networks.NAME.ipam.driver':
    'The cluster assigns addresses, and Skein warns if a different driver is set.',
}

const TEMPLATE = /\{\{[^}]*\.(?:Service|Node|Task)\b/

const isLeftOut = ({ skein }: Case): boolean => skein === undefined
const isAdded = ({ compose }: Case): boolean => compose === undefined

const DIFFERENCES: readonly Intended[] = [
  {
    why: 'Keys that do not apply to a cluster are ignored with a warning. keys.ts lists the reasons.',
    key: anyOf(keysWithFate('warned')),
    when: isLeftOut,
  },
  { why: 'See NOT_COMPARED.', key: anyOf(Object.keys(NOT_COMPARED)) },
  {
    why: 'Templates with fields of the service, node or task are expanded, as in Swarm.',
    key: /^services\.(?:environment|hostname|volumes\.source|networks\.aliases)$/,
    when: ({ compose = '', names }) => [compose, ...names].some(each => TEMPLATE.test(each)),
  },
  {
    why: 'A service without a restart policy is restarted, as in Swarm.',
    key: /^services\.deploy\.restart_policy\.condition$/,
    when: ({ owner, skein }) =>
      skein !== 'none' &&
      (object(owner['deploy'])['restart_policy'] ?? owner['restart']) === undefined,
  },
  {
    why: 'A service is restarted until it succeeds if other services depend on its successful completion.',
    key: /^services\.deploy\.restart_policy\.condition$/,
    when: ({ compose, skein, warns }) =>
      compose === 'none' && skein === 'on-failure' && warns('restart'),
  },
  {
    why: 'Compose omits zeros in its output and does not apply them; Skein does.',
    key: /^services\.(?:mem_swappiness|deploy\.(?:update|rollback)_config\.monitor)$/,
    when: ({ compose, skein }) => (compose ?? '5000') === '5000' && (skein ?? '0') === '0',
  },
  {
    why: 'A global service has one task on each node.',
    key: /^services\.deploy\.(?:replicas|placement\.max_replicas_per_node)$/,
    when: each =>
      isLeftOut(each) && text(object(each.owner['deploy'])['mode']).startsWith('global'),
  },
  {
    why: 'A job runs at least one task.',
    key: /^services\.deploy\.replicas$/,
    when: ({ compose, skein, owner }) =>
      compose === '0' && skein === '1' && object(owner['deploy'])['mode'] === 'replicated-job',
  },
  {
    why: 'Without a memory limit, unlimited swap is the default.',
    key: /^services\.memswap_limit$/,
    when: each => isLeftOut(each) && each.compose === '-1' && each.owner['mem_limit'] === undefined,
  },
  {
    why: 'A reference to a container in the project is replaced by its service name.',
    key: /^services\.(?:network_mode|pid|ipc)$/,
    when: ({ compose, skein = '', services }) =>
      compose ===
      `container:${text(services.get(skein.replace(/^service:/, ''))?.['container_name'])}`,
  },
  {
    why: "A hook variable without a value is read from the client's environment, like a service variable.",
    key: /^services\.(?:pre_start|post_start|pre_stop)\.environment$/,
    when: each => {
      const [, index, name = ''] = each.names
      const hooks = objects(each.owner[each.key.split('.')[1] ?? ''])
      return object(hooks[Number(index)]?.['environment'])[name] === null
    },
  },
  {
    why: 'An empty part of USER:GROUP is interpreted as Docker Engine interprets it.',
    key: /^services\.user$/,
    when: ({ compose = '', skein = '' }) =>
      [`${skein}:`, skein.replace(/^0:/, ':')].includes(compose),
  },
  {
    why: 'Ingress-mode ports require a virtual IP address.',
    key: /^services\.deploy\.endpoint_mode$/,
    when: ({ skein, warns }) => skein === 'vip' && warns('deploy.endpoint_mode'),
  },
  {
    why: "Two tasks cannot share a static IP address or a container's network namespace.",
    key: /^services\.deploy\.(?:update|rollback)_config\.order$/,
    when: ({ skein, warns }) => skein === 'stop-first' && warns('deploy:'),
  },
  {
    why: 'Compose derives dependencies from links and shared volumes or namespaces. A cluster does not need them: names resolve once the target is running, and a task waits for the container whose namespace it joins.',
    key: /^services\.depends_on$/,
    when: each => isLeftOut(each) && referredTo(each.owner).includes(each.names[1] ?? ''),
  },
  {
    why: 'A label records the exposed ports, from which a route that labels declare takes its port.',
    key: /^services\.deploy\.labels$/,
    when: ({ names, owner }) => names[1] === 'skein.expose' && owner['expose'] !== undefined,
  },
  {
    why: 'An optional dependency on an inactive service is dropped.',
    key: /^services\.depends_on$/,
    when: each => isLeftOut(each) && !each.services.has(each.names[1] ?? ''),
  },
  {
    why: 'The alias of a link, and the name of a service that joins a network namespace, resolve for the whole network.',
    key: /^services\.networks\.aliases$/,
    when: each => {
      const [target, , alias] = each.names
      const joins = (name: string, service: Settings): boolean =>
        name === alias && /^(?:service|container):/.test(text(service['network_mode']))
      return (
        isAdded(each) &&
        [...each.services].some(
          ([name, service]) =>
            texts(service['links']).includes(`${target}:${alias}`) || joins(name, service),
        )
      )
    },
  },
  {
    why: "An engine's bridge is local to its host, so the service joins the stack's default network.",
    key: /^(?:services\.(?:networks|network_mode)|networks)$/,
    when: ({ key, owner, services, names: [name = ''], networks }) => {
      const isBridge = (network: string): boolean => object(networks[network])['name'] === 'bridge'
      const isBridged = (service: Settings): boolean =>
        ['bridge', 'default'].includes(text(service['network_mode'])) ||
        Object.keys(object(service['networks'])).some(isBridge)
      if (key !== 'networks') return isBridged(owner)
      return isBridge(name) || (name === 'default' && [...services.values()].some(isBridged))
    },
  },
  {
    why: 'Docker Engine rejects or ignores these settings for a container that has no network namespace of its own.',
    key: /^services\.(?:ports|hostname|extra_hosts|dns|dns_search|dns_opt)$/,
    when: each =>
      isLeftOut(each) &&
      each.owner['network_mode'] !== undefined &&
      each.warns(`${each.key.replace('services.', '')}:`),
  },
  {
    why: "With ipc: host, the container uses the host's /dev/shm.",
    key: /^services\.shm_size$/,
    when: each => isLeftOut(each) && each.owner['ipc'] === 'host',
  },
  {
    why: 'A published port has the same number on every node, so the first port of a range is used.',
    key: /^services\.ports\.published$/,
    when: ({ compose = '', skein }) => compose.startsWith(`${skein}-`),
  },
  {
    why: 'Ports are published on IPv4: `::` and `::1` mean their IPv4 counterparts.',
    key: /^services\.ports\.host_ip$/,
    when: ({ compose = '', skein }) => {
      const mapped = compose.replace('"::"', '"0.0.0.0"').replace('"::1"', '"127.0.0.1"')
      return JSON.stringify([...new Set(texts(JSON.parse(mapped)))].toSorted()) === skein
    },
  },
  {
    why: 'A missing host path is created for the long syntax too, unless the file forbids it.',
    key: /^services\.volumes\.bind\.create_host_path$/,
    when: isAdded,
  },
  {
    why: 'An anonymous volume shared through `volumes_from` is given a name so that both services can find it.',
    key: /^services\.volumes\.source$/,
    when: each =>
      isAdded(each) && [...each.services.values()].some(service => 'volumes_from' in service),
  },
  {
    why: 'A cluster pulls missing images. Build and refresh policies only apply to a single host.',
    key: /^services\.pull_policy$/,
    when: ({ compose = '', skein }) =>
      skein === 'missing' && /^(?:build|refresh|daily|weekly|every_.*)$/.test(compose),
  },
  {
    why: 'The device of a bind volume may be any relative path; Compose resolves only some.',
    key: /^volumes\.driver_opts$/,
    when: ({ names, compose = '', skein = '' }) =>
      names[1] === 'device' &&
      /^[^/]/.test(compose) &&
      skein.endsWith(compose.replace(/^[~.]*/, '')),
  },
  {
    why: 'Options for single-host networks are ignored with a warning.',
    key: /^networks\.driver_opts$/,
    when: each => isLeftOut(each) && each.warns(`driver_opts: ${each.names[1]} `),
  },
  {
    why: 'The option `encrypted` needs no value.',
    key: /^networks\.driver_opts$/,
    when: ({ names, compose, skein }) =>
      names[1] === 'encrypted' && compose === '' && skein === 'true',
  },
  {
    why: 'Compose omits objects that no service uses; a stack declares them, as in Swarm.',
    key: /^(?:volumes|configs|secrets)$/,
    when: isAdded,
  },
]

/** Error messages for projects that Compose accepts but Skein deliberately rejects. */
const REJECTIONS: readonly { readonly why: string; readonly message: RegExp }[] = [
  {
    why: 'Steps run before the update, when the container to join may not exist yet.',
    message: /joins the namespaces of another service cannot have pre_start steps/,
  },
  {
    why: 'An engine rejects the container, which `docker compose config` does not check.',
    message:
      /cannot be set with (?:network|ipc) mode host|is not a valid repository\/tag|must have the form USER or USER:GROUP/,
  },
  {
    why: 'The file of a secret or config is missing, which Compose detects only at startup.',
    message: /: (?:configs|secrets)\..*\.file: .* does not exist/,
  },
  {
    why: 'A restriction that the cluster cannot enforce is rejected.',
    message:
      /driver_opts: com\.docker\.network\.\S+=|only on IPv6|would not restrict the mount|cannot be set on an external network|network plugins are not supported/,
  },
  {
    why: 'Compose ignores placement; Swarm rejects the constraint too.',
    message: /invalid constraint .*: the value is empty/,
  },
]

export function isIntended(
  difference: Difference,
  document: Settings,
  warnings: readonly string[],
): boolean {
  const [section = ''] = difference.key.split('.')
  const [name = ''] = difference.names
  const surroundings: Case = {
    ...difference,
    owner: object(object(document[section])[name]),
    services: new Map(
      Object.entries(object(document['services'])).map(([key, each]) => [key, object(each)]),
    ),
    networks: object(document['networks']),
    warns: key => warnings.some(line => line.includes(`: ${section}.${name}.${key}`)),
  }
  return DIFFERENCES.some(
    ({ key, when }) => key.test(difference.key) && (when?.(surroundings) ?? true),
  )
}

export function isIntendedRejection(line: string): boolean {
  const isRefusedKey = Object.values(PLACES)
    .flatMap(keys => Object.values(keys))
    .some(fate => fate.kind === 'refused' && line.endsWith(fate.why))
  return isRefusedKey || REJECTIONS.some(({ message }) => message.test(line))
}

/**
 * Builds a pattern for Difference.key that matches these keys from docs/reference/compose.md and
 * their children.
 */
function anyOf(keys: readonly string[]): RegExp {
  const patterns = keys.map(key => key.replaceAll(/\.NAME|\[\]/g, '').replaceAll('.', '\\.'))
  return new RegExp(`^(?:${patterns.join('|')})(?:\\.|$)`)
}

/** Returns the services that a service references in links, `volumes_from` and namespace modes. */
function referredTo(service: Settings): readonly string[] {
  const modes = ['network_mode', 'pid', 'ipc'].map(key => text(service[key]))
  return [
    ...[...texts(service['links']), ...texts(service['volumes_from'])].map(
      each => each.split(':')[0] ?? '',
    ),
    ...modes.filter(mode => mode.startsWith('service:')).map(mode => mode.slice('service:'.length)),
  ]
}
