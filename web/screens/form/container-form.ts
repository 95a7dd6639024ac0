// Fills the form from the body of a Docker create request.
import { asObject } from '../../../runtime/json.ts'
import type { Json } from '../../../services/docker/json.ts'
import { stacksOfLabels } from '../../../services/project/compose-project.ts'
import { endpointsOf } from '../../../services/docker/containers/replacement.ts'
import { hostOf, labelsOf, listIn, textIn } from './container-body.ts'
import {
  BLANK_FORM,
  type MountFormRow,
  type PortFormRow,
  type RouteFormRow,
  variableRow,
  type WorkloadForm,
} from './fields.ts'
import { bytesText, commandText, countText, cpusText, durationText, healthText } from './values.ts'

/** A container's placement constraints are environment variables with this prefix. */
export const CONSTRAINT = 'constraint:'
export const NS_PER_MS = 1e6

/** The label whose routes the form edits. Labels that have route options are left unchanged. */
export function routeLabel(body: Json): string {
  let label = 'skein.route'
  while (!isAddressList(labelsOf(body)[label] ?? '')) label += '.more'
  return label
}

function isAddressList(text: string): boolean {
  return (text.match(/[^\s,]+/g) ?? []).every(word => /[.*]/.test(word) && !/[="]/.test(word))
}

export function containerForm(name: string, body: Json): WorkloadForm {
  const [host, health] = [hostOf(body), asObject(body['Healthcheck'])]
  const amount = (object: Json, key: string): number => Number(object[key] ?? 0)
  const duration = (key: string): string => durationText(amount(health, key) / NS_PER_MS)
  const env = listIn<string>(body, 'Env')
  return {
    ...BLANK_FORM,
    name,
    stack: stacksOfLabels(labelsOf(body))[0] ?? '',
    image: textIn(body, 'Image'),
    command: commandText([body['Cmd'] ?? []].flat() as string[]),
    restart: restartText(host),
    limitCpu: cpusText(amount(host, 'NanoCpus')),
    limitMemory: bytesText(amount(host, 'Memory')),
    reserveMemory: bytesText(amount(host, 'MemoryReservation')),
    healthCmd: healthText(listIn(health, 'Test')),
    healthInterval: duration('Interval'),
    healthTimeout: duration('Timeout'),
    healthStartPeriod: duration('StartPeriod'),
    healthRetries: countText(amount(health, 'Retries')),
    env: env.filter(entry => !entry.startsWith(CONSTRAINT)).map(variableRow),
    ports: portRows(host),
    routes: (labelsOf(body)[routeLabel(body)]?.match(/[^\s,]+/g) ?? []).map(routeRow),
    networks: networkNames(body).map(network => ({ name: network })),
    mounts: [...listIn<string>(host, 'Binds'), ...listIn<Json>(host, 'Mounts')].map(mountRow),
    constraints: env
      .filter(entry => entry.startsWith(CONSTRAINT))
      .map(entry => entry.slice(CONSTRAINT.length).replace(/^node(?=[=!])/, 'node.hostname'))
      .map(expression => ({ expression })),
  }
}

function restartText(host: Json): string {
  const { Name, MaximumRetryCount } = asObject(host['RestartPolicy'])
  return [Name || 'no', MaximumRetryCount].filter(Boolean).join(':')
}

function portRows(host: Json): readonly PortFormRow[] {
  const bindings = asObject(host['PortBindings'])
  return Object.keys(bindings).flatMap(key => {
    const [target = '', protocol = 'tcp'] = key.split('/')
    return listIn<Readonly<Record<string, string>>>(bindings, key).map(({ HostIp, HostPort }) => ({
      published: HostPort ?? '',
      target,
      protocol,
      hostIp: HostIp ?? '',
    }))
  })
}

function routeRow(text: string): RouteFormRow {
  const [, address = text, port = ''] = /^(.*):(\d+)$/.exec(text) ?? []
  return { address, port }
}

/** The container's networks, starting with the one in `NetworkMode`. */
function networkNames(body: Json): readonly string[] {
  const mode = textIn(hostOf(body), 'NetworkMode')
  const names = Object.keys(endpointsOf(body))
  const isListed = names.includes(mode) || mode.startsWith('container:')
  return [...new Set([...(isListed ? [mode] : []), ...names])]
}

function mountRow(docker: string | Json): MountFormRow {
  if (typeof docker !== 'string') {
    const { Source = '', Target = '', ReadOnly } = docker
    return { source: String(Source), target: String(Target), isReadOnly: ReadOnly === true, docker }
  }
  const [source = '', target = '', options = ''] = docker.split(':')
  return { source, target, isReadOnly: options.split(',').includes('ro'), docker }
}
