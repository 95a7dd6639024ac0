// Applies the form to the body of a Docker create request. Only the fields that the user changed
// are written, so everything else in the body is preserved.
import { equal } from '../../../runtime/equal.ts'
import { asObject } from '../../../runtime/json.ts'
import { endpointsOf } from '../../../services/docker/containers/replacement.ts'
import type { Json } from '../../../services/docker/json.ts'
import { shellWords } from '../../../services/format/shell-words.ts'
import { stackLabels } from './command-line.ts'
import { hostOf, labelsOf } from './container-body.ts'
import { CONSTRAINT, NS_PER_MS, routeLabel } from './container-form.ts'
import {
  aliasOf,
  changedText,
  filledRows,
  type FormEdit,
  type FormListName,
  type FormTextName,
  isNetworkMode,
  type MountFormRow,
  variableEntry,
  type WorkloadForm,
} from './fields.ts'
import { routeEntry, routeText } from './service-entries.ts'
import { healthTest, readBytes, readCount, readCpus, readDurationMs } from './values.ts'

type FieldWriters = Readonly<Record<string, readonly [FormTextName, (text: string) => unknown]>>

const readDurationNs = (text: string): number => readDurationMs(text) * NS_PER_MS

const CONFIG: FieldWriters = {
  Image: ['image', String],
  Cmd: ['command', text => (text === '' ? null : shellWords(text))],
}
const HOST: FieldWriters = {
  RestartPolicy: ['restart', Name => ({ Name })],
  NanoCpus: ['limitCpu', readCpus],
  Memory: ['limitMemory', readBytes],
  MemoryReservation: ['reserveMemory', readBytes],
}
const HEALTH: FieldWriters = {
  Test: ['healthCmd', healthTest],
  Interval: ['healthInterval', readDurationNs],
  Timeout: ['healthTimeout', readDurationNs],
  StartPeriod: ['healthStartPeriod', readDurationNs],
  Retries: ['healthRetries', readCount],
}

/**
 * @param body the container's current body, or undefined for a new container
 * @throws if validateForm() finds errors in the form
 */
export function editContainer(body: Json | undefined, edit: FormEdit): Json {
  const { initial, form } = edit
  const base = body ?? { Labels: stackLabels(form.stack) }
  const isChanged = (list: FormListName): boolean => !equal(initial[list], filledRows(form, list))
  const health = written(edit, HEALTH)
  const networks = isChanged('networks') && networksOf(base, form, body ? '' : aliasOf(form))
  const ports = isChanged('ports') && portBindings(form)
  const exposed = Object.fromEntries(Object.keys(ports || {}).map(port => [port, {}]))
  return {
    ...base,
    ...written(edit, CONFIG),
    ...((isChanged('env') || isChanged('constraints')) && { Env: envOf(form) }),
    ...(isChanged('routes') && { Labels: withRoutes(base, form) }),
    ...(Object.keys(health).length > 0 && {
      Healthcheck: { ...asObject(base['Healthcheck']), ...health },
    }),
    ...(ports && { ExposedPorts: { ...exposedOnly(base), ...exposed } }),
    ...(networks && { NetworkingConfig: { EndpointsConfig: networks.endpoints } }),
    HostConfig: {
      ...hostOf(base),
      ...written(edit, HOST),
      ...(ports && { PortBindings: ports }),
      ...(networks && { NetworkMode: networks.mode }),
      ...(isChanged('mounts') && mountsOf(form)),
    },
  }
}

function written(edit: FormEdit, writers: FieldWriters): Json {
  return Object.fromEntries(
    Object.entries(writers).flatMap(([key, [name, read]]) => {
      const text = changedText(edit, name)
      return text === undefined ? [] : [[key, read(text)]]
    }),
  )
}

function envOf(form: WorkloadForm): readonly string[] {
  return [
    ...filledRows(form, 'env').map(variableEntry),
    ...filledRows(form, 'constraints').map(({ expression }) => CONSTRAINT + expression.trim()),
  ]
}

function withRoutes(body: Json, form: WorkloadForm): Json {
  const { [routeLabel(body)]: _, ...others } = labelsOf(body)
  const routes = filledRows(form, 'routes').map(row => routeText(routeEntry(row)))
  return routes.length === 0 ? others : { ...others, [routeLabel(body)]: routes.join(',') }
}

function portBindings(form: WorkloadForm): Json {
  const bindings: Record<string, Json[]> = {}
  for (const { published, target, protocol, hostIp = '' } of filledRows(form, 'ports'))
    (bindings[`${target.trim()}/${protocol}`] ??= []).push({
      HostIp: hostIp,
      HostPort: published.trim(),
    })
  return bindings
}

/** The ports that are exposed for another reason than being published. */
export function exposedOnly(body: Json): Json {
  const published = asObject(hostOf(body)['PortBindings'])
  const exposed = Object.entries(asObject(body['ExposedPorts']))
  return Object.fromEntries(exposed.filter(([port]) => !(port in published)))
}

function networksOf(body: Json, form: WorkloadForm, alias: string) {
  const names = filledRows(form, 'networks').map(({ name }) => name.trim())
  const added = (name: string): Json => (alias && name !== 'bridge' ? { Aliases: [alias] } : {})
  const endpoints = names
    .filter(name => !isNetworkMode(name))
    .map(name => [name, endpointsOf(body)[name] ?? added(name)] as const)
  const mode = names.find(isNetworkMode) ?? names[0] ?? 'bridge'
  return { mode, endpoints: Object.fromEntries(endpoints) }
}

function mountsOf(form: WorkloadForm): Json {
  const entries = filledRows(form, 'mounts').map(dockerMount)
  return {
    Binds: entries.filter(entry => typeof entry === 'string'),
    Mounts: entries.filter(entry => typeof entry !== 'string'),
  }
}

/** A mount keeps its options, unless its new source makes it another type of mount. */
function dockerMount({ docker = '', isReadOnly, ...row }: MountFormRow): string | Json {
  const [source, target] = [row.source.trim(), row.target.trim()]
  if (typeof docker === 'string') {
    const kept = (docker.split(':')[2] ?? '').split(',').filter(each => !/^(?:ro|rw|)$/.test(each))
    const options = [...(isReadOnly ? ['ro'] : []), ...kept].join(',')
    return [source, target, options].filter(Boolean).join(':')
  }
  const type = source.startsWith('/') ? 'bind' : 'volume'
  const isKept = docker['Type'] === type || (docker['Source'] ?? '') === source
  return {
    ...(isKept ? docker : { Type: type }),
    Source: source,
    Target: target,
    ReadOnly: isReadOnly,
  }
}

/** Warns about each path that loses the volume or directory that holds its data. */
export function mountWarnings({ initial, form }: FormEdit): readonly string[] {
  const mounts = filledRows(form, 'mounts')
  return initial.mounts.flatMap(({ source, target, isReadOnly }) => {
    const next = mounts.find(each => each.target.trim() === target)?.source.trim()
    if (source === '' || isReadOnly || next === source) return []
    const effect = next ? `starts empty unless ${next} already has data` : 'starts empty'
    return `Warning: ${target} ${effect}. Its current data stays in ${source}, and is not copied.`
  })
}
