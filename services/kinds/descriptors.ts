// One descriptor for each kind of stored object (docs/contributing/add-an-object.md).
import { codec } from '../../proto/codec.ts'
import { type Node, type StackSource, v1 } from '../../proto/index.ts'
import { ALERT_CHANNEL } from '../permissions/alerts.ts'
import { GIT_LINK } from '../permissions/git.ts'
import { SITE_CERTIFICATE } from '../permissions/certificates.ts'
import * as FIELDS from '../permissions/objects.ts'
import { nameOf } from './object-names.ts'
import type { KindDescriptor } from './descriptor.ts'
import type { ObjectKind } from './tables.ts'

type Descriptors = { readonly [K in ObjectKind]: KindDescriptor<K> }

const DECLARED = {
  cluster: {
    codec: codec(v1.Cluster),
    snapshot: { field: 'clusters', number: 3, isLarge: false },
    nameOf,
    hasUniqueNames: false,
    stackPart: null,
    visibility: 'cluster',
    fields: FIELDS.CLUSTER,
    isWatched: true,
    hasTimers: false,
    consoleList: { method: 'getCluster', field: 'cluster' },
  },
  node: {
    codec: codec(v1.Node),
    snapshot: { field: 'nodes', number: 4, isLarge: false },
    nameOf: hostname,
    hasUniqueNames: false,
    stackPart: null,
    visibility: 'cluster',
    fields: FIELDS.NODE,
    isWatched: true,
    hasTimers: true,
    consoleList: { method: 'listNodes', field: 'nodes' },
  },
  service: {
    codec: codec(v1.Service),
    snapshot: { field: 'services', number: 5, isLarge: false },
    nameOf,
    hasUniqueNames: true,
    stackPart: { order: 4 },
    visibility: 'owner',
    fields: FIELDS.SERVICE,
    isWatched: true,
    hasTimers: true,
    consoleList: { method: 'listServices', field: 'services' },
  },
  task: {
    codec: codec(v1.Task),
    snapshot: { field: 'tasks', number: 6, isLarge: false },
    nameOf: noName,
    hasUniqueNames: false,
    stackPart: null,
    visibility: 'owner',
    fields: FIELDS.TASK,
    isWatched: true,
    hasTimers: true,
    consoleList: { method: 'listTasks', field: 'tasks' },
  },
  network: {
    codec: codec(v1.Network),
    snapshot: { field: 'networks', number: 7, isLarge: false },
    nameOf,
    hasUniqueNames: true,
    stackPart: { order: 1 },
    visibility: 'owner',
    fields: FIELDS.NETWORK,
    isWatched: true,
    hasTimers: false,
    consoleList: { method: 'listNetworks', field: 'networks' },
  },
  secret: {
    codec: codec(v1.Secret),
    snapshot: { field: 'secrets', number: 8, isLarge: true },
    nameOf,
    hasUniqueNames: true,
    stackPart: { order: 2 },
    visibility: 'owner',
    fields: FIELDS.SECRET,
    isWatched: true,
    hasTimers: false,
    consoleList: { method: 'listSecrets', field: 'secrets' },
  },
  config: {
    codec: codec(v1.Config),
    snapshot: { field: 'configs', number: 9, isLarge: true },
    nameOf,
    hasUniqueNames: true,
    stackPart: { order: 3 },
    visibility: 'owner',
    fields: FIELDS.CONFIG,
    isWatched: true,
    hasTimers: false,
    consoleList: { method: 'listConfigs', field: 'configs' },
  },
  volume: {
    codec: codec(v1.Volume),
    snapshot: { field: 'volumes', number: 10, isLarge: false },
    nameOf,
    hasUniqueNames: true,
    stackPart: null,
    visibility: 'owner',
    fields: FIELDS.VOLUME,
    isWatched: true,
    hasTimers: true,
    consoleList: { method: 'listVolumes', field: 'volumes' },
  },
  container: {
    codec: codec(v1.StandaloneContainer),
    snapshot: { field: 'containers', number: 11, isLarge: false },
    nameOf,
    hasUniqueNames: true,
    stackPart: null,
    visibility: 'owner',
    fields: FIELDS.STANDALONE_CONTAINER,
    isWatched: true,
    hasTimers: true,
    consoleList: null,
  },
  stack: {
    codec: codec(v1.Stack),
    snapshot: { field: 'stacks', number: 12, isLarge: false },
    nameOf,
    hasUniqueNames: true,
    stackPart: null,
    visibility: 'owner',
    fields: FIELDS.STACK,
    isWatched: true,
    hasTimers: false,
    consoleList: { method: 'listStacks', field: 'stacks' },
  },
  user: {
    codec: codec(v1.User),
    snapshot: { field: 'users', number: 13, isLarge: false },
    nameOf,
    hasUniqueNames: true,
    stackPart: null,
    visibility: 'administrators',
    fields: FIELDS.USER,
    isWatched: true,
    hasTimers: false,
    consoleList: null,
  },
  role: {
    codec: codec(v1.Role),
    snapshot: { field: 'roles', number: 14, isLarge: false },
    nameOf,
    hasUniqueNames: true,
    stackPart: null,
    visibility: 'administrators',
    fields: FIELDS.ROLE,
    isWatched: true,
    hasTimers: false,
    consoleList: null,
  },
  credential: {
    codec: codec(v1.Credential),
    snapshot: { field: 'credentials', number: 15, isLarge: false },
    nameOf,
    hasUniqueNames: false,
    stackPart: null,
    visibility: 'administrators',
    fields: FIELDS.CREDENTIAL,
    isWatched: true,
    hasTimers: false,
    consoleList: null,
  },
  revision: {
    codec: codec(v1.Revision),
    snapshot: { field: 'revisions', number: 16, isLarge: false },
    nameOf,
    hasUniqueNames: false,
    stackPart: null,
    visibility: 'owner',
    fields: FIELDS.REVISION,
    isWatched: true,
    hasTimers: false,
    consoleList: null,
  },
  path: {
    codec: codec(v1.HostPath),
    snapshot: { field: 'paths', number: 17, isLarge: false },
    nameOf: noName,
    hasUniqueNames: false,
    stackPart: null,
    visibility: 'hosts',
    fields: FIELDS.HOST_PATH,
    isWatched: false,
    hasTimers: false,
    consoleList: null,
  },
  certificate: {
    codec: codec(v1.SiteCertificate),
    snapshot: { field: 'certificates', number: 18, isLarge: true },
    nameOf: noName,
    hasUniqueNames: false,
    stackPart: null,
    visibility: 'routes',
    fields: SITE_CERTIFICATE,
    isWatched: false,
    hasTimers: false,
    consoleList: null,
  },
  source: {
    codec: codec(v1.StackSource),
    snapshot: { field: 'sources', number: 19, isLarge: true },
    nameOf: stackName,
    hasUniqueNames: false,
    stackPart: null,
    visibility: 'owner',
    fields: FIELDS.STACK_SOURCE,
    isWatched: false,
    hasTimers: false,
    consoleList: null,
  },
  channel: {
    codec: codec(v1.AlertChannel),
    snapshot: { field: 'channels', number: 20, isLarge: true },
    nameOf,
    hasUniqueNames: true,
    stackPart: null,
    visibility: 'hosts',
    fields: ALERT_CHANNEL,
    isWatched: false,
    hasTimers: false,
    consoleList: null,
  },
  link: {
    codec: codec(v1.GitLink),
    snapshot: { field: 'links', number: 21, isLarge: true },
    nameOf,
    hasUniqueNames: true,
    stackPart: null,
    visibility: 'owner',
    fields: GIT_LINK,
    isWatched: false,
    hasTimers: false,
    consoleList: null,
  },
} satisfies Descriptors

export const DESCRIPTORS: Descriptors = DECLARED

/** All object kinds, in the order used by snapshots, transactions and metrics. */
export const KINDS = Object.keys(DESCRIPTORS) as readonly ObjectKind[]

/** The kinds that a stack can contain. */
export type PartKind = {
  [K in ObjectKind]: (typeof DECLARED)[K]['stackPart'] extends null ? never : K
}[ObjectKind]

/** The object kinds that a stack can contain, in the order in which they are created. */
export const PART_KINDS: readonly PartKind[] = KINDS.filter(isPartKind).toSorted(
  (a, b) => DECLARED[a].stackPart.order - DECLARED[b].stackPart.order,
)

export function isPartKind(kind: string): kind is PartKind {
  return Object.hasOwn(DESCRIPTORS, kind) && DESCRIPTORS[kind as ObjectKind].stackPart !== null
}

function hostname(node: Node): string {
  return node.description?.hostname ?? ''
}

function stackName({ stack }: StackSource): string {
  return stack
}

function noName(): string {
  return ''
}
