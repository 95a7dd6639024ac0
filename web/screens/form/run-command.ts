// Converts the body of a Docker create request to a `docker run` command.
import { asObject } from '../../../runtime/json.ts'
import type { Json } from '../../../services/docker/json.ts'
import { maskEntry } from '../../../services/format/masking.ts'
import { type CommandWord, csvOptions, labelFlags } from './command-line.ts'
import { endpointsOf } from '../../../services/docker/containers/replacement.ts'
import { hostOf, labelsOf, listIn, textIn } from './container-body.ts'
import { exposedOnly } from './container-edit.ts'
import { CONSTRAINT, containerForm } from './container-form.ts'
import type { WorkloadForm } from './fields.ts'

const FORM_FLAGS = {
  restart: '--restart',
  limitCpu: '--cpus',
  limitMemory: '--memory',
  reserveMemory: '--memory-reservation',
  healthCmd: '--health-cmd',
  healthInterval: '--health-interval',
  healthTimeout: '--health-timeout',
  healthStartPeriod: '--health-start-period',
  healthRetries: '--health-retries',
} as const

/** Fields that the form does not show, and whose value is a switch, a text, a list or a map. */
const PLAIN_FLAGS: Readonly<Record<string, string>> = {
  CapAdd: '--cap-add',
  CapDrop: '--cap-drop',
  CpuShares: '--cpu-shares',
  Dns: '--dns',
  DnsSearch: '--dns-search',
  ExtraHosts: '--add-host',
  GroupAdd: '--group-add',
  Hostname: '--hostname',
  Init: '--init',
  Links: '--link',
  MemorySwap: '--memory-swap',
  OpenStdin: '--interactive',
  PidMode: '--pid',
  PidsLimit: '--pids-limit',
  Privileged: '--privileged',
  PublishAllPorts: '--publish-all',
  ReadonlyRootfs: '--read-only',
  SecurityOpt: '--security-opt',
  ShmSize: '--shm-size',
  StopSignal: '--stop-signal',
  StopTimeout: '--stop-timeout',
  Sysctls: '--sysctl',
  Tty: '--tty',
  User: '--user',
  VolumesFrom: '--volumes-from',
  WorkingDir: '--workdir',
}

/** Fields that runCommand() converts individually, or that do not affect a detached container. */
const COVERED = new Set([
  'Image',
  'Cmd',
  'Entrypoint',
  'Env',
  'Labels',
  'Healthcheck',
  'ExposedPorts',
  'HostConfig',
  'NetworkingConfig',
  'NetworkMode',
  'PortBindings',
  'Binds',
  'Mounts',
  'RestartPolicy',
  'NanoCpus',
  'Memory',
  'MemoryReservation',
  'MemorySwappiness',
  'ConsoleSize',
  'AttachStdin',
  'AttachStdout',
  'AttachStderr',
  'StdinOnce',
])

export function runCommand(name: string, body: Json): readonly CommandWord[] {
  const form = containerForm(name, body)
  const fields = { ...body, ...hostOf(body) }
  const [entrypoint, ...leading] = [body['Entrypoint'] ?? []].flat() as string[]
  const isUnchecked = listIn(asObject(body['Healthcheck']), 'Test')[0] === 'NONE'
  return [
    ...'docker run --detach --name'.split(' '),
    name,
    ...labelFlags(labelsOf(body)),
    ...listIn<string>(body, 'Env').flatMap(text => [
      '--env',
      text.startsWith(CONSTRAINT) ? text : { text, masked: maskEntry(text) },
    ]),
    ...listFlags(form, body),
    ...Object.entries(FORM_FLAGS).flatMap(([field, flag]) =>
      plainFlag(flag, form[field as keyof typeof FORM_FLAGS]),
    ),
    ...(isUnchecked ? ['--no-healthcheck'] : []),
    ...Object.entries(PLAIN_FLAGS).flatMap(([field, flag]) => plainFlag(flag, fields[field])),
    ...(entrypoint === undefined ? [] : ['--entrypoint', entrypoint]),
    form.image,
    ...leading,
    ...([body['Cmd'] ?? []].flat() as string[]),
  ]
}

/** The settings that the container keeps, but that runCommand() does not include. */
export function omittedSettings(body: Json): readonly string[] {
  const host = hostOf(body)
  const mountOptions = listIn<Json>(host, 'Mounts').flatMap(mount =>
    Object.entries(mount).filter(([key]) => key.endsWith('Options')),
  )
  const names = [...Object.entries({ ...body, ...host }), ...mountOptions]
    .filter(([key, value]) => !COVERED.has(key) && !(key in PLAIN_FLAGS) && isSet(value))
    .map(([key]) => key)
  return [...new Set(names)]
}

/** In `Tmpfs`, the paths are keys, and their values can be empty. */
function isSet(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return Boolean(value)
  return Object.entries(value).some(([key, each]) => key.startsWith('/') || isSet(each))
}

function listFlags({ ports, networks }: WorkloadForm, body: Json): readonly string[] {
  const published = ports.map(({ hostIp, published, target, protocol }) =>
    [
      ...(hostIp
        ? [hostIp.includes(':') ? `[${hostIp}]` : hostIp, published]
        : published
          ? [published]
          : []),
      protocol === 'tcp' ? target : `${target}/${protocol}`,
    ].join(':'),
  )
  const mounts = listIn<Readonly<Record<string, string>>>(hostOf(body), 'Mounts').map(mount =>
    csvOptions(
      ['Type', 'Source', 'Target', 'ReadOnly'].map(key => [key.toLowerCase(), mount[key]]),
    ),
  )
  const mode = textIn(hostOf(body), 'NetworkMode').match(/^(?:host|none)$/)
  return [
    ...plainFlag('--publish', published),
    ...plainFlag('--expose', Object.keys(exposedOnly(body))),
    ...plainFlag('--network', mode ?? networks.map(({ name }) => networkFlag(name, body))),
    ...plainFlag('--volume', hostOf(body)['Binds']),
    ...plainFlag('--mount', mounts),
  ]
}

function networkFlag(name: string, body: Json): string {
  const endpoint = asObject(endpointsOf(body)[name])
  const addresses = asObject(endpoint['IPAMConfig']) as Readonly<Record<string, string>>
  const options = csvOptions([
    ...listIn<string>(endpoint, 'Aliases').map(alias => ['alias', alias] as const),
    ['ip', addresses['IPv4Address']],
    ['ip6', addresses['IPv6Address']],
  ])
  return options === '' ? name : `name=${name},${options}`
}

function plainFlag(flag: string, value: unknown): readonly string[] {
  if (!value) return []
  if (value === true) return [flag]
  if (Array.isArray(value)) return value.flatMap(each => [flag, String(each)])
  if (typeof value === 'string' || typeof value === 'number') return [flag, String(value)]
  return Object.entries(value).flatMap(([key, text]) => [flag, `${key}=${String(text)}`])
}
