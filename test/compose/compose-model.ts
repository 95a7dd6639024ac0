// Converts the output of `docker compose config` to a Model. This file only normalizes notation:
// units, defaults and equivalent keys. All other keys pass through and are compared. It shares no
// code with Skein's compose loader. Semantic differences belong in intended.ts.
import { readFileSync, statSync } from 'node:fs'
import {
  type ComposeConfig,
  durationMs,
  mapping,
  object,
  objects,
  text,
  texts,
} from './compose-config.ts'
import { deployOf, deviceRequestsOf } from './compose-deploy.ts'
import { mountsOf } from './compose-mounts.ts'
import { type Model, setOf, type Settings } from './model.ts'

/**
 * Compose keys that are either converted by deployOf(), deviceRequestsOf() or mountsOf(), or
 * produce no setting at all.
 */
const CONVERTED = `restart scale cpus cpu_quota cpu_period mem_limit mem_reservation pids_limit
  tmpfs volumes_from profiles label_file`.split(/\s+/)

export function composeModel({ document, variables }: ComposeConfig): Model {
  const section = (
    key: string,
    convert: (value: Settings, name: string) => Settings,
  ): ReadonlyMap<string, Settings> =>
    new Map(
      Object.entries(object(document[key])).map(([name, value]) => [
        name,
        convert(object(value), name),
      ]),
    )
  return {
    name: text(document['name']),
    services: section('services', (service, name) => serviceOf(name, service, document)),
    networks: section('networks', networkOf),
    volumes: section('volumes', withMappings),
    configs: section('configs', config => payloadOf(config, variables)),
    secrets: section('secrets', secret => payloadOf(secret, variables)),
  }
}

function serviceOf(name: string, service: Settings, document: Settings): Settings {
  const logging = object(service['logging'])
  const entrypoint = service['entrypoint']
  const image = service['image'] ?? `${text(document['name'])}-${name}`
  return {
    ...service,
    ...Object.fromEntries(CONVERTED.map(key => [key, undefined])),
    image,
    build: service['build'] === undefined ? undefined : buildOf(object(service['build']), document),
    // Docker Engine clears the image's entrypoint when it receives a single empty string.
    entrypoint: Array.isArray(entrypoint) && entrypoint.length === 0 ? [''] : entrypoint,
    environment: mapping(service['environment']),
    labels: mapping(service['labels']),
    sysctls: mapping(service['sysctls']),
    extra_hosts: hostsOf(service['extra_hosts']),
    healthcheck: healthcheckOf(object(service['healthcheck'])),
    stop_grace_period: String(durationMs(service['stop_grace_period'] ?? '10s')),
    logging: { ...logging, options: mapping(logging['options']) },
    ulimits: ulimitsOf(service['ulimits']),
    pre_start: hooksOf(objects(service['pre_start']).map(step => stepOf(step, image))),
    post_start: hooksOf(service['post_start']),
    pre_stop: hooksOf(service['pre_stop']),
    security_opt: texts(service['security_opt']),
    devices: new Map(
      objects(service['devices']).map(each => [
        text(each['target']),
        { permissions: 'rwm', ...each },
      ]),
    ),
    gpus: deviceRequestsOf(service),
    depends_on: new Map(Object.entries(object(service['depends_on']))),
    ports: portsOf(objects(service['ports'])),
    networks: attachmentsOf(name, service, document),
    volumes: mountsOf(name, document),
    secrets: referencesOf(service['secrets'], object(document['secrets']), '/run/secrets'),
    configs: referencesOf(service['configs'], object(document['configs']), ''),
    deploy: deployOf(service),
  }
}

function buildOf(build: Settings, document: Settings): Settings {
  const isInline = build['dockerfile_inline'] !== undefined
  const dockerfile = text(build['dockerfile']) || (isInline ? '' : 'Dockerfile')
  const context = text(build['context'])
  const isInContext = context.startsWith('/') && /^[^/]/.test(dockerfile)
  const secrets = objects(build['secrets']).map(({ source, target, ...rest }) => {
    const { file, environment } = object(object(document['secrets'])[text(source)])
    return [text(target ?? source), { ...rest, file, environment }] as const
  })
  return {
    ...build,
    dockerfile: isInContext ? `${context}/${dockerfile}` : dockerfile,
    args: mapping(build['args']),
    labels: mapping(build['labels']),
    additional_contexts: mapping(build['additional_contexts']),
    extra_hosts: hostsOf(build['extra_hosts']),
    ssh: setOf(texts(build['ssh']).map(key => key.replace(': ', '='))),
    secrets: new Map(secrets),
  }
}

function hostsOf(hosts: unknown): readonly string[] {
  return [...new Set(texts(hosts))].toSorted()
}

function healthcheckOf(check: Settings): Settings {
  if (check['disable'] === true || texts(check['test'])[0] === 'NONE') return { test: ['NONE'] }
  const times = ['interval', 'timeout', 'start_period', 'start_interval']
  return { ...check, ...Object.fromEntries(times.map(key => [key, durationMs(check[key])])) }
}

function ulimitsOf(ulimits: unknown): ReadonlyMap<string, unknown> {
  return new Map(
    Object.entries(object(ulimits)).map(([name, limit]) => [
      name,
      typeof limit === 'number' ? { soft: limit, hard: limit } : limit,
    ]),
  )
}

function stepOf(step: Settings, image: unknown): Settings {
  return { image, ...step, 'x-skein': undefined }
}

function hooksOf(hooks: unknown): ReadonlyMap<string, Settings> {
  return new Map(
    objects(hooks).map((hook, i) => [
      String(i),
      { ...hook, environment: mapping(hook['environment']) },
    ]),
  )
}

/** Returns the ports, keyed by `PUBLISHED:TARGET/PROTOCOL`, each with all its addresses. */
function portsOf(ports: readonly Settings[]): ReadonlyMap<string, Settings> {
  const out = new Map<string, Settings>()
  for (const { target, protocol, host_ip: address, ...rest } of ports) {
    const published = text(rest['published']) || '0'
    const key = `${published.split('-')[0]}:${text(target)}/${text(protocol).toLowerCase()}`
    const addresses = new Set([...texts(out.get(key)?.['host_ip']), text(address) || '0.0.0.0'])
    out.set(key, { ...rest, published, host_ip: [...addresses].toSorted() })
  }
  return out
}

/** Maps each network name to all the DNS names that resolve to the container on that network. */
function attachmentsOf(
  name: string,
  service: Settings,
  document: Settings,
): ReadonlyMap<string, Settings> {
  const names = [name, text(service['container_name']), text(service['hostname'])].filter(Boolean)
  return new Map(
    Object.entries(object(service['networks'])).map(([key, value]) => {
      const attachment = object(value)
      return [
        text(object(object(document['networks'])[key])['name']),
        {
          ...attachment,
          aliases: setOf([...names, ...texts(attachment['aliases'])]),
          driver_opts: mapping(attachment['driver_opts']),
        },
      ]
    }),
  )
}

/** Returns a service's secrets or configs, keyed by their path in the container. */
function referencesOf(
  references: unknown,
  declared: Settings,
  directory: string,
): ReadonlyMap<string, Settings> {
  return new Map(
    objects(references).map(({ source, target, ...rest }) => {
      const path = text(target ?? source)
      return [
        path.startsWith('/') ? path : `${directory}/${path}`,
        {
          uid: '0',
          gid: '0',
          mode: '0444',
          ...rest,
          source: object(declared[text(source)])['name'],
        },
      ]
    }),
  )
}

function withMappings(declared: Settings): Settings {
  return {
    ...declared,
    labels: mapping(declared['labels']),
    driver_opts: mapping(declared['driver_opts']),
  }
}

function networkOf(network: Settings): Settings {
  const ipam = object(network['ipam'])
  const subnets = objects(ipam['config']).map(
    ({ subnet, ...rest }) =>
      [text(subnet), { ...rest, aux_addresses: mapping(rest['aux_addresses']) }] as const,
  )
  return {
    ...withMappings(network),
    enable_ipv4: network['external'] !== true && (network['enable_ipv4'] ?? true),
    ipam: {
      ...ipam,
      driver: ipam['driver'] === 'default' ? undefined : ipam['driver'],
      config: new Map(subnets),
    },
  }
}

/** Returns a secret or config with its source replaced by its content. */
function payloadOf({ file, environment, ...rest }: Settings, variables: Settings): Settings {
  const isFile = statSync(text(file), { throwIfNoEntry: false })?.isFile() === true
  return {
    ...withMappings(rest),
    content: isFile
      ? readFileSync(text(file), 'utf8')
      : (variables[text(environment)] ?? rest['content']),
  }
}
