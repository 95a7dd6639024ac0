// Everything that `npm run compare` does not report, each with its reason.
import { PLACES } from '../manual/compose.ts'
import { object, objects, text, texts } from './compose-config.ts'
import { keysWithFate } from './keys.ts'
import type { Difference, Settings } from './model.ts'

/** A difference with its surroundings. */
interface Case extends Difference {
  /** The service, network, volume, config or secret in the output of Compose. */
  readonly owner: Settings
  readonly services: ReadonlyMap<string, Settings>
  readonly networks: Settings
  /** Whether a warning of Skein starts with this key of the owner. */
  readonly warns: (key: string) => boolean
}

interface Intended {
  readonly why: string
  /** Matches Difference.key. */
  readonly key: RegExp
  readonly when?: (difference: Case) => boolean
}

/** Honored keys that cannot be compared, by their location in docs/compose.md. */
export const NOT_COMPARED: Readonly<Record<string, string>> = {
  'x-skein': 'Only Skein reads these keys, at any location.',
  version: 'Neither program derives a setting from it.',
  'services.NAME.expose': 'It has no effect: all ports are reachable on the networks of a service.',
  'services.NAME.networks.NAME.use_service_name_alias': 'Compose rejects this key.',
  'services.NAME.volumes[].bind.selinux': 'Skein ignores it with a warning.',
  'services.NAME.build.secrets[].uid': 'BuildKit has no such setting, so neither program uses it.',
  'services.NAME.build.secrets[].gid': 'As uid.',
  'services.NAME.build.secrets[].mode': 'As uid.',
  'services.NAME.env_file[].required': 'It sets nothing; it decides whether a project is accepted.',
  'secrets.NAME.driver': 'Compose rejects a secret that has only a driver.',
  'secrets.NAME.driver_opts': 'As driver.',
  'networks.NAME.driver': 'Every network of a stack is an overlay.',
  'networks.NAME.enable_ipv4': 'Skein accepts only the default.',
  'networks.NAME.ipam.driver': 'The cluster assigns addresses; Skein warns of another driver.',
}

const TEMPLATE = /\{\{[^}]*\.(?:Service|Node|Task)\b/

const isLeftOut = ({ skein }: Case): boolean => skein === undefined
const isAdded = ({ compose }: Case): boolean => compose === undefined

const DIFFERENCES: readonly Intended[] = [
  {
    why: 'Keys without meaning in a cluster are ignored with a warning; keys.ts has each reason.',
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
    why: 'A service whose success others wait for is restarted until it succeeds.',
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
    why: 'A container of the project is named by its service.',
    key: /^services\.(?:network_mode|pid|ipc)$/,
    when: ({ compose, skein = '', services }) =>
      compose ===
      `container:${text(services.get(skein.replace(/^service:/, ''))?.['container_name'])}`,
  },
  {
    why: "A hook's variable without a value takes the client's, as those of the service do.",
    key: /^services\.(?:post_start|pre_stop)\.environment$/,
    when: each => {
      const [, index, name = ''] = each.names
      const hooks = objects(each.owner[each.key.split('.')[1] ?? ''])
      return object(hooks[Number(index)]?.['environment'])[name] === null
    },
  },
  {
    why: 'An empty part of USER:GROUP means what it means to an engine.',
    key: /^services\.user$/,
    when: ({ compose = '', skein = '' }) =>
      [`${skein}:`, skein.replace(/^0:/, ':')].includes(compose),
  },
  {
    why: 'Published ports of mode ingress need a virtual address.',
    key: /^services\.deploy\.endpoint_mode$/,
    when: ({ skein, warns }) => skein === 'vip' && warns('deploy.endpoint_mode'),
  },
  {
    why: 'Two tasks cannot share a fixed address or the network of a container.',
    key: /^services\.deploy\.(?:update|rollback)_config\.order$/,
    when: ({ skein, warns }) => skein === 'stop-first' && warns('deploy:'),
  },
  {
    why: 'Compose derives dependencies from links and shared volumes or namespaces. In a cluster, names resolve later, and a task waits for the container that it joins.',
    key: /^services\.depends_on$/,
    when: each => isLeftOut(each) && referredTo(each.owner).includes(each.names[1] ?? ''),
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
    why: 'Engines reject or ignore these settings for a container without a network of its own.',
    key: /^services\.(?:ports|hostname|extra_hosts|dns|dns_search|dns_opt)$/,
    when: each =>
      isLeftOut(each) &&
      each.owner['network_mode'] !== undefined &&
      each.warns(`${each.key.replace('services.', '')}:`),
  },
  {
    why: "With ipc: host, /dev/shm is the host's.",
    key: /^services\.shm_size$/,
    when: each => isLeftOut(each) && each.owner['ipc'] === 'host',
  },
  {
    why: 'A port has the same number on every node, so the first of a range is used.',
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
    why: 'An anonymous volume that `volumes_from` shares gets a name, by which both services find it.',
    key: /^services\.volumes\.source$/,
    when: each =>
      isAdded(each) && [...each.services.values()].some(service => 'volumes_from' in service),
  },
  {
    why: 'A cluster pulls a missing image; builds and refresh intervals are for one host.',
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
    why: 'Options for the networks of one host are ignored with a warning.',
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

/** Messages for projects that Compose accepts and Skein rejects on purpose. */
const REJECTIONS: readonly { readonly why: string; readonly message: RegExp }[] = [
  {
    why: 'An engine rejects the container, which `docker compose config` does not check.',
    message:
      /cannot be set with (?:network|ipc) mode host|is not a valid repository\/tag|is not USER or USER:GROUP/,
  },
  {
    why: 'The file of a secret or config is missing, which Compose notices only when it starts.',
    message: /: (?:configs|secrets)\..*\.file: there is no /,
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

/** Matches these keys of docs/compose.md, and the keys below them, as Difference.key. */
function anyOf(keys: readonly string[]): RegExp {
  const patterns = keys.map(key => key.replaceAll(/\.NAME|\[\]/g, '').replaceAll('.', '\\.'))
  return new RegExp(`^(?:${patterns.join('|')})(?:\\.|$)`)
}

/** The services that a service names in links, `volumes_from` and namespaces. */
function referredTo(service: Settings): readonly string[] {
  const modes = ['network_mode', 'pid', 'ipc'].map(key => text(service[key]))
  return [
    ...[...texts(service['links']), ...texts(service['volumes_from'])].map(
      each => each.split(':')[0] ?? '',
    ),
    ...modes.filter(mode => mode.startsWith('service:')).map(mode => mode.slice('service:'.length)),
  ]
}
