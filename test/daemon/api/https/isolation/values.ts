// The values that the generator tries for each field. A field's name is used only to select values
// that are likely to pass validation. A field without an entry gets the generic values for its
// type.
import { BIND_OPTIONS, bytes, STACK_LABEL, UNPARSABLE } from './scene.ts'
import type { Shape } from './shapes.ts'

/**
 * References are resolved when a request is sent. `<id secret bank_key>` becomes the ID, and
 * `<prefix …>` a prefix of the ID. The kinds `task`, `engine` (a container ID) and `exec` are
 * looked up by workload name.
 */
export const references = (kind: string, ...names: string[]): readonly string[] => [
  ...names.flatMap(name => [name, `<id ${kind} ${name}>`]),
  `<prefix ${kind} ${names.at(-1)}>`,
]

/**
 * Objects that generated requests can refer to, grouped by kind. Objects owned by the role under
 * test are listed first.
 */
export const OBJECTS = {
  service: references('service', 'shop_web', 'shop_job', 'shop_agent', 'bank_web'),
  task: [
    '<id task shop_web>',
    '<id task shop_agent>',
    ...references('task', 'bank_web'),
    'bank_web.1',
  ],
  secret: references('secret', 'shop_spare', 'shop_key', 'bank_spare', 'bank_key'),
  config: references('config', 'shop_spare', 'shop_conf', 'bank_spare', 'bank_conf'),
  network: [...references('network', 'shop_spare', 'shop_net', 'bank_net'), 'host', 'bridge'],
  volume: [
    ...references('volume', 'shop_data', 'shop_share', 'shop_host', 'bank_data'),
    'shop_old',
    'old_www',
    '../bank/bank_data',
    'crm_data',
    'shop_new',
  ],
  container: [
    ...references('container', 'shop_box', 'shop_rootbox', 'bank_box'),
    '<id engine shop_web>',
    '<id engine shop_agent>',
    '<id engine bank_web>',
    '<prefix engine bank_box>',
  ],
  exec: ['shop_box', 'shop_rootbox', 'shop_agent', 'bank_web'].map(name => `<id exec ${name}>`),
  stack: ['shop', 'bank', '<id stack bank>', 'crm'],
  node: ['n1', 'n2'],
  image: ['shop_app:1', 'bank_app:1', 'other.example/app:1'],
} as const satisfies Record<string, readonly string[]>

/** An error that mentions `vault` shows that a handler used the secret before authorizing. */
export const UNPARSABLE_SECRETS: readonly string[] = Object.keys(UNPARSABLE).flatMap(name => [
  `shop_unparsable_${name}`,
  `<id secret vault_unparsable_${name}>`,
])

const NAMES = ['shop_new', 'shop_web', 'bank_web', 'bank_new', 'crm_data', 'free']
const FOREIGN_IDS = ['secret bank_key', 'config bank_conf', 'network bank_net'].map(
  each => `<id ${each}>`,
)
const NAMESPACES = [
  'host',
  'none',
  'service:bank_web',
  'service:shop_agent',
  'container:bank_box',
  'container:shop_rootbox',
]
const TEMPLATES = [
  '{{"bank_data"}}',
  'shop_{{"host"}}',
  'shop_{{"old"}}',
  '{{"crm_data"}}',
  'shop_{{.Task.Slot}}',
]
const body = (HostConfig: object): Uint8Array =>
  bytes(JSON.stringify({ Image: 'own:1', HostConfig }))
const CREATE_BODIES = [
  { Privileged: true },
  { Privileged: true, privileged: null },
  { Binds: ['/:/host'] },
  { Binds: ['bank_data:/d'] },
  { binds: ['old_www:/d'] },
  { Binds: ['shop_old:/d'] },
  { VolumesFrom: ['bank_box'] },
  { Links: ['bank_box:db'] },
  { NetworkMode: 'container:bank_box' },
].map(body)

/**
 * Candidate values, keyed by a pattern for `Message.field`. The first matching pattern is used. For
 * a list field, the candidates are used as list elements.
 */
const BY_NAME: readonly (readonly [RegExp, readonly unknown[]])[] = [
  [/Secret\w*\.secret(?:Id|Name)|\.(?:eab)?secret$/i, [...OBJECTS.secret, ...UNPARSABLE_SECRETS]],
  [/Config\w*\.config(?:Id|Name)/i, OBJECTS.config],
  [/NetworkAttachment\w+\.target|\.networks?$|\.NetworkID|\.configFrom/i, OBJECTS.network],
  [/\.(?:services?|serviceId|targets)$/, OBJECTS.service],
  [/\.(?:tasks?|taskIds)$/, OBJECTS.task],
  [/\.container$/i, OBJECTS.container],
  [/[nN]ode(?:Id|s)?$/, OBJECTS.node],
  [/Mount\w*\.source|\.volume$/i, [...OBJECTS.volume, ...TEMPLATES, '/etc']],
  [/\.(?:image|fromImage|repo|t|cachefrom)$/i, OBJECTS.image],
  [/^Declared\w+\.name|^Annotations\.name/, [...NAMES, ...FOREIGN_IDS]],
  [/(?:Request|Query|Options|Spec)\.name$/i, NAMES],
  [/\.(?:pid|ipc|uts|userns|cgroupns|network)Mode$|\.Cgroup$/i, [...NAMESPACES, 'bank_net']],
  [
    /labels$/i,
    ['shop', 'bank', 'crm'].flatMap(stack => [
      { [STACK_LABEL]: stack },
      { 'com.docker.compose.project': stack },
    ]),
  ],
  [/Log\w+\.(?:name|type)$/i, ['local', 'syslog']],
  [/driver$|Driver\w*\.name$/i, ['local', 'macvlan', 'bridge', 'plugin']],
  [/\.(?:volumeOptions|options|DriverOpts|Config)$/i, [BIND_OPTIONS, { o: '(hidden)' }]],
  [/\.env$/i, ['A=1', 'PASSWORD=(hidden)', 'OTHER=(hidden)']],
  [/\.cap(?:ability)?(?:Add|Drop)$/i, ['CHOWN', 'SYS_ADMIN', 'ALL']],
  [/\.securityOpt/i, ['no-new-privileges', 'seccomp=unconfined']],
  [/\.deviceCgroupRules/i, ['b 8:* rmw']],
  [/\.oomScoreAdj/i, [-500, 500]],
  [/\.(?:engineConfig|asked)$/, CREATE_BODIES],
  [/\.Binds$/, ['/:/host', ...OBJECTS.volume.map(name => `${name}:/d`)]],
  [/\.(?:VolumesFrom|Links)$/i, ['shop_box', 'shop_rootbox', 'bank_box', '<id engine bank_web>']],
  [/\.Devices$/, [{ PathOnHost: '/dev/sda', PathInContainer: '/dev/sda', CgroupPermissions: 'r' }]],
  [/\.(?:Masked|Readonly)Paths$/, ['/none']],
  [
    /\.repository$/,
    ['/etc', 'bank-backups', 'bank-backups/bank', 'shop-backups/bank', 'shop-backups/shop/../bank'],
  ],
  [/\.fromSrc$/, ['-']],
  [/\.(?:roles|rights)$/, ['shop', 'admin', 'host']],
  [/\.userId$/, ['<id user vault_user>']],
  [/\.kinds$/, ['service', 'task', 'config', 'volume', 'container', 'revision', 'user', 'cluster']],
  [/\.filters$/, ['{"label":["mark"]}', '{"name":["bank"]}', '{"service":["bank_web"]}']],
  [/\.(?:target|dir|path\w*|WorkingDir)$/i, ['/etc']],
]

export function valuesOf(field: string, shape: Shape): readonly unknown[] {
  if (shape.kind === 'list') return valuesOf(field, shape.of).map(value => [value])
  if (shape.kind === 'enum') return shape.values
  if (shape.kind === 'boolean') return [true]
  if (shape.kind === 'message') return [{}]
  const known = BY_NAME.find(([pattern]) => pattern.test(field))?.[1] ?? []
  // Untyped fields in Docker's schemas are lists, except for a few that are objects.
  if (shape.kind === 'any') return known.length > 0 ? known.map(value => [value]) : [[], {}]
  const type = shape.kind === 'map' || shape.kind === 'bytes' ? 'object' : shape.kind
  const fitting = known.filter(value => typeof value === type)
  if (fitting.length > 0) return fitting
  if (shape.kind === 'map')
    return valuesOf('', shape.of)
      .slice(0, 1)
      .map(key => ({ key }))
  return { string: ['host', 'bank_web'], number: [1], bytes: [bytes('data')] }[shape.kind]
}
