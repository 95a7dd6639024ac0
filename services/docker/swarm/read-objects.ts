// Reads networks, secrets, configs and nodes from request bodies.
import type {
  ConfigSpec,
  NetworkSpecInit,
  NodeSpec,
  SecretSpec,
  SecretSpecInit,
} from '../../../proto/index.ts'
import { byFamily } from '../../net/subnets.ts'
import { type JsonFieldReader, readObject, invalidField } from '../fields.ts'
import { AVAILABILITIES, ROLES } from './enum-names.ts'

/** Reads the body of a network create request. @throws StatusError that identifies the field */
export function readNetworkSpec(body: unknown, unread?: string[]): NetworkSpecInit {
  return readObject(body, '', readNetwork, unread)
}

function readNetwork(fields: JsonFieldReader): NetworkSpecInit {
  // Network names are always unique in the cluster, regardless of CheckDuplicate.
  fields.ignore('CheckDuplicate')
  if (fields.optionalFlag('EnableIPv4') === false)
    throw invalidField('EnableIPv4', 'IPv4 cannot be disabled on a cluster network')
  const scope = fields.text('Scope')
  if (!['', 'local', 'swarm'].includes(scope))
    throw invalidField('Scope', `must be one of local, swarm; got "${scope}"`)
  fields.rejectUnsupported(
    'ConfigOnly',
    "config-only networks are local to a node; create them directly on each node's Docker Engine",
  )
  const driver = fields.text('Driver') || 'bridge'
  const configFrom = fields.object('ConfigFrom', given => given.text('Network')) ?? ''
  // A bridge network is created as an overlay network, so that it connects containers across all
  // nodes in the same way that a bridge connects them on a single host.
  const isBridge = driver === 'bridge' && configFrom === ''
  return {
    annotations: { name: fields.text('Name'), labels: fields.map('Labels') },
    driver: isBridge ? 'overlay' : driver,
    askedDriver: isBridge ? driver : '',
    internal: fields.flag('Internal'),
    attachable: fields.flag('Attachable'),
    ingress: fields.flag('Ingress'),
    configFrom,
    ipv6: fields.flag('EnableIPv6'),
    driverOptions: fields.map('Options'),
    ...byFamily(fields.section('IPAM', readIpam)),
  }
}

function readIpam(fields: JsonFieldReader): NonNullable<NetworkSpecInit['ipam']> {
  const driver = fields.text('Driver')
  if (driver !== '' && driver !== 'default')
    throw invalidField(
      fields.at('Driver'),
      `IPAM driver "${driver}" is not supported because the cluster assigns addresses; use "default"`,
    )
  fields.rejectUnsupported('Options', 'the default IPAM driver does not accept options')
  return fields.objects('Config', config => ({
    subnet: config.text('Subnet'),
    gateway: config.text('Gateway'),
    range: config.text('IPRange'),
    reserved: config.map('AuxiliaryAddresses'),
  }))
}

/**
 * Reads a SecretSpec.
 * @throws StatusError that identifies the field but never includes the secret's data
 */
export function readSecretSpec(body: unknown, unread?: string[]): SecretSpecInit {
  const read = (fields: JsonFieldReader): SecretSpecInit => ({
    ...readPayload(fields),
    driver: fields.object('Driver', readDriver) ?? null,
  })
  return readObject(body, '', read, unread)
}

/** Reads a ConfigSpec. @throws StatusError that identifies the field */
export function readConfigSpec(body: unknown, unread?: string[]): Partial<ConfigSpec> {
  return readObject(body, '', readPayload, unread)
}

function readPayload(
  fields: JsonFieldReader,
): Pick<SecretSpec, 'annotations' | 'data' | 'templating'> {
  fields.ignore('version')
  return {
    annotations: { name: fields.text('Name'), labels: fields.map('Labels') },
    data: readData(fields),
    templating: fields.object('Templating', readDriver) ?? null,
  }
}

export function readDriver(fields: JsonFieldReader): NonNullable<SecretSpec['driver']> {
  return { name: fields.text('Name'), options: fields.map('Options') }
}

/** Decodes standard or URL-safe base64. docker-py sends the URL-safe variant. */
function readData(fields: JsonFieldReader): Uint8Array {
  const text = fields.text('Data')
  if (!/^[A-Za-z0-9+/_-]*={0,2}$/.test(text))
    throw invalidField(fields.at('Data'), 'must be base64')
  return new Uint8Array(Buffer.from(text, 'base64'))
}

/**
 * Reads the NodeSpec fields that exist in the Docker API.
 * @throws StatusError that identifies the field
 */
export function readNodeSpec(body: unknown): Omit<NodeSpec, 'dataPathAddress'> {
  return readObject(body, '', fields => {
    fields.ignore('version')
    return {
      annotations: { name: fields.text('Name'), labels: fields.map('Labels') },
      role: required(fields, 'Role', ROLES),
      availability: required(fields, 'Availability', AVAILABILITIES),
    }
  })
}

function required(fields: JsonFieldReader, name: string, words: readonly string[]): number {
  const place = fields.word(name, words)
  if (place === undefined) throw invalidField(fields.at(name), `must be one of ${words.join(', ')}`)
  return place
}
