// Generates values for the keys of a Compose service. Merging any two values generated for the same
// key still gives a valid service.
import { deploy, deviceRequest } from './deploy.ts'
import type { Draw } from './draw.ts'
import { attachments, build, mounts, ports, references } from './parts.ts'
import { command, labels, variables } from './values.ts'
import type { Yaml, YamlMap } from './yaml.ts'

type Generators = Readonly<Record<string, (draw: Draw) => Yaml>>

/**
 * The features that a service may use. Mutually exclusive keys are chosen here, once for all files.
 */
export interface GeneratedServiceRole {
  /**
   * Services that this service may reference. Only earlier services are listed, to avoid cycles.
   */
  readonly earlier: readonly string[]
  /** Whether limits and replicas are set under `deploy:` rather than as service-level keys. */
  readonly usesDeploy: boolean
  readonly hasNetworkMode: boolean
  /**
   * Whether the service has a single container, and so may have a container name and static
   * addresses.
   */
  readonly isSingle: boolean
  readonly index: number
}

/** Generators for the service keys that appear in most Compose files. */
const COMMON: Generators = {
  environment: variables,
  env_file: envFiles,
  labels,
  command,
  ports,
  volumes: mounts,
  healthcheck,
  restart: draw => draw.text('always', 'unless-stopped', 'no', 'on-failure', 'on-failure:3'),
  secrets: draw => references(draw, ['password', 'api.key', 'token']),
  configs: draw => references(draw, ['site', 'inline', 'shared']),
  logging: draw =>
    draw.map(
      {},
      {
        driver: draw.text('json-file', 'local'),
        options: draw.map(
          {},
          { 'max-size': draw.text('10m', '1g'), 'max-file': draw.pick('3', '"5"') },
        ),
      },
      0.8,
    ),
}

const RARE: Generators = {
  build,
  entrypoint: draw => (draw.chance(0.2) ? draw.pick('""', '[]') : command(draw)),
  label_file: draw => draw.textOrList('a.env', './b.env'),
  user: draw => draw.text('${EMPTY}', '1000', '1000:1000', 'www-data', '${UNSET:-0}:${UNSET:-0}'),
  working_dir: draw => draw.text('/app', '/srv/my app/'),
  hostname: draw => draw.text('box', 'box.example.com'),
  domainname: draw => draw.text('example.com', 'lan'),
  group_add: draw => draw.some(2, [`g${draw.serial()}`, `${draw.serial()}`, `"${draw.serial()}"`]),
  init: draw => draw.boolean(),
  tty: draw => draw.boolean(),
  stdin_open: draw => draw.boolean(),
  read_only: draw => draw.boolean(),
  privileged: draw => draw.boolean(),
  stop_signal: draw => draw.text('SIGINT', 'QUIT', '15'),
  stop_grace_period: draw => (draw.chance(0.2) ? draw.text('0s', '1d') : draw.duration()),
  extra_hosts: extraHosts,
  dns: draw => draw.textOrList('192.0.2.53', '192.0.2.54', '2001:db8::53'),
  dns_search: draw => draw.textOrList('example.com', 'lan'),
  dns_opt: draw => draw.texts(2, 'ndots:2', 'use-vc'),
  expose: draw => draw.some(2, ['80', '"9000"', '53/udp', '7000-7005']),
  tmpfs: draw => draw.textOrList('/run', '/tmp:size=64m,mode=1777', '/scratch:exec,uid=1000'),
  sysctls: draw =>
    draw.chance(0.3)
      ? { 'net.core.somaxconn': draw.number(1024, 4096) }
      : draw.pairs(2, { 'net.core.somaxconn': ['511'], 'net.ipv4.ip_forward': ['0', '1'] }),
  cap_add: draw => draw.texts(2, 'NET_ADMIN', 'CAP_SYS_TIME', 'chown'),
  cap_drop: draw => draw.texts(2, 'ALL', 'MKNOD', 'NET_RAW'),
  security_opt: draw =>
    draw.texts(2, `apparmor:profile${draw.serial()}`, `label=level:s0:c${draw.serial()}`),
  ulimits: draw =>
    Object.fromEntries(
      draw
        .some(2, ['nofile', 'nproc', 'memlock'])
        .map(name => [
          name,
          draw.chance(0.5)
            ? draw.number(-1, 65535)
            : { soft: draw.number(1024, 2048), hard: draw.number(4096, -1) },
        ]),
    ),
  devices: draw =>
    draw.some<Yaml>(2, [
      draw.text('/dev/dri', '/dev/dri:/dev/dri', '/dev/dri:/dev/dri:rw'),
      draw.text('/dev/ttyUSB0:/dev/zigbee', '/dev/ttyUSB1:/dev/zigbee:r'),
      draw.text('vendor.example/gpu=all'),
      draw.map({ source: '/dev/fuse', target: '/dev/fuse' }, { permissions: 'rw' }),
    ]),
  device_cgroup_rules: draw => draw.texts(2, `c ${draw.serial()}:* rmw`, `b 7:${draw.serial()} r`),
  gpus: draw => (draw.chance(0.3) ? 'all' : [deviceRequest(draw)]),
  shm_size: draw => draw.size(64, 256, 2048),
  oom_score_adj: draw => draw.pick('-500', '100'),
  mem_swappiness: draw => draw.number(0, 10, 60),
  userns_mode: draw => draw.text('host'),
  cgroup: draw => draw.text('private', 'host'),
  cgroup_parent: draw => draw.text('apps.slice', '/apps'),
  runtime: draw => draw.text('runc', 'nvidia'),
  isolation: draw => draw.text('default'),
  platform: draw => draw.text('linux/amd64'),
  pull_policy: draw =>
    draw.text('always', 'never', 'missing', 'if_not_present', 'build', 'daily', 'refresh'),
  pre_start: hooks,
  post_start: hooks,
  pre_stop: hooks,
  cpu_shares: draw => draw.number(512),
}

/**
 * Generates keys that are valid for any service, including when they are inherited through anchors
 * or `extends`.
 */
export function sharedKeys(draw: Draw, density: number): YamlMap {
  return { ...drawn(draw, COMMON, density), ...drawn(draw, RARE, density / 6) }
}

export function serviceKeys(draw: Draw, role: GeneratedServiceRole, density: number): YamlMap {
  return {
    ...sharedKeys(draw, density),
    ...drawn(draw, usualKeys(role), density * 1.3),
    ...drawn(draw, { ...relations(role), ...(role.usesDeploy ? {} : limits(role)) }, density / 3),
  }
}

/**
 * Returns a new value for a key that this file has a generator for, or undefined for any other key.
 */
export function valueFor(draw: Draw, role: GeneratedServiceRole, key: string): Yaml | undefined {
  return { ...COMMON, ...RARE, ...usualKeys(role), ...relations(role), ...limits(role) }[key]?.(
    draw,
  )
}

export function image(draw: Draw): string {
  return draw.text(
    'nginx',
    'postgres:16.1',
    'registry.example:5000/team/app:${UNSET:-latest}',
    'app:$FROM_SHELL',
    `redis@sha256:${'ab'.repeat(32)}`,
  )
}

function drawn(draw: Draw, generators: Generators, probability: number): YamlMap {
  const chosen = Object.entries(generators).filter(() => draw.chance(probability))
  return Object.fromEntries(chosen.map(([key, generate]) => [key, generate(draw)]))
}

function usualKeys(role: GeneratedServiceRole): Generators {
  const joined = role.earlier.map(name => `service:${name}`)
  return {
    deploy: draw => deploy(draw, role),
    ...(role.hasNetworkMode
      ? { network_mode: draw => draw.text('host', 'none', 'bridge', ...joined) }
      : { networks: draw => attachments(draw, role) }),
    ...(role.earlier.length > 0 && { depends_on: draw => dependencies(draw, role.earlier) }),
  }
}

function relations({ earlier, isSingle, index }: GeneratedServiceRole): Generators {
  const joined = earlier.map(name => `service:${name}`)
  return {
    pid: draw => draw.text('host', ...joined),
    ipc: draw => draw.text('host', 'shareable', 'private', ...joined),
    ...(isSingle && { container_name: draw => draw.text(`app-${index}`, `my_app.${index}`) }),
    ...(earlier.length > 0 && {
      links: draw => [draw.text(draw.pick(...earlier) + draw.pick('', `:link${index}`))],
      volumes_from: draw => [draw.text(draw.pick(...earlier) + draw.pick('', ':ro', ':rw'))],
    }),
  }
}

function limits({ isSingle, index }: GeneratedServiceRole): Generators {
  return {
    mem_limit: draw => draw.size(512, 1536),
    mem_reservation: draw => draw.size(64, 128),
    memswap_limit: () => '-1',
    pids_limit: draw => draw.number(100, -1),
    ...(index % 2 === 0
      ? { cpus: draw => draw.pick(draw.number(0.5, 2, 0.33), draw.text('1.50', '.25')) }
      : {
          cpu_quota: draw => draw.number(50_000, 200_000),
          cpu_period: draw => draw.number(100_000, 50_000),
        }),
    ...(!isSingle && { scale: draw => draw.number(0, 2, 3) }),
  }
}

function envFiles(draw: Draw): Yaml {
  if (draw.chance(0.7)) return draw.textOrList('a.env', './b.env', '.env')
  return draw.some<Yaml>(3, [
    draw.text('b.env'),
    draw.map({ path: draw.text('./a.env') }, { required: draw.boolean() }),
    { path: 'missing.env', required: 'false' },
    { path: 'raw.env', format: 'raw' },
  ])
}

function healthcheck(draw: Draw): Yaml {
  if (draw.chance(0.15)) return draw.pick<Yaml>({ disable: draw.boolean() }, { test: ['NONE'] })
  const test = draw.pick<Yaml>(
    draw.text('curl -f http://localhost/ || exit 1'),
    ['CMD', 'ready', draw.text('-p', '5432')],
    ['CMD-SHELL', draw.text('ready -U $${USER}')],
  )
  return draw.map(draw.chance(0.8) ? { test } : {}, {
    interval: draw.duration(),
    timeout: draw.duration(),
    start_period: draw.duration(),
    start_interval: draw.duration(),
    retries: draw.number(0, 3, 10),
  })
}

function extraHosts(draw: Draw): Yaml {
  if (draw.chance(0.6))
    return draw.texts(
      2,
      'db.lan:192.0.2.1',
      'db.lan=192.0.2.2,192.0.2.4',
      'gateway:host-gateway',
      'six:[2001:db8::1]',
      'six=2001:db8::2',
    )
  return draw.map(
    { 'db.lan': draw.textOrList('192.0.2.1', '192.0.2.3') },
    { six: draw.text('2001:db8::1') },
  )
}

function hooks(draw: Draw): Yaml {
  const hook = (): Yaml =>
    draw.map(
      { command: draw.pick<Yaml>(draw.text('chown -R 1 "/a b"'), ['sync', draw.text('-f')]) },
      {
        user: draw.text('root'),
        privileged: draw.boolean(),
        working_dir: draw.text('/app'),
        environment: draw.pairs(2, { MODE: ['a', ''], TOKEN: ['$FROM_SHELL'] }),
      },
    )
  return Array.from({ length: draw.between(1, 2) }, hook)
}

function dependencies(draw: Draw, earlier: readonly string[]): Yaml {
  const names = draw.some(2, earlier)
  if (draw.chance(0.5)) return names.map(name => draw.text(name))
  const how = (): Yaml =>
    draw.map(
      {
        condition: draw.text(
          'service_started',
          'service_healthy',
          'service_completed_successfully',
        ),
      },
      { required: draw.pick('true', 'false'), restart: draw.boolean() },
    )
  return Object.fromEntries(names.map(name => [name, how()]))
}
