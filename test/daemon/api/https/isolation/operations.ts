// Describes every manager API method and every Docker API route in a common format.
import { ROUTE_ACCESS } from '../expected-access.ts'
import type { HttpRequest, Result, TestCluster } from './cluster.ts'
import { dockerShapes } from './docker-shapes.ts'
import type { Json } from './examples.ts'
import { type Message, type Method, protoMethods, type Shape } from './shapes.ts'
import { OBJECTS } from './values.ts'

export interface Operation {
  readonly name: string
  readonly isDocker: boolean
  readonly request: Message
  /**
   * The request field that selects the target object, and its candidate values. Objects owned by
   * the role under test are listed first.
   */
  readonly target: { readonly field: string; readonly values: readonly string[] } | undefined
  /** For an update, returns the fields that a client reads from the object and sends back. */
  current?(cluster: TestCluster, id: string): Promise<Json | undefined>
  send(cluster: TestCluster, request: Json, onMessage: (text: string) => void): Promise<Result>
}

/** Maps methods and routes to the kind of object that they operate on. The first match is used. */
const KINDS: readonly (readonly [RegExp, keyof typeof OBJECTS])[] = [
  [/stack|bundle/i, 'stack'],
  [/ \/exec/, 'exec'],
  [/container|ports/i, 'container'],
  [/service|rollout|revision|job|pause|history/i, 'service'],
  [/task/i, 'task'],
  [/volume|seed/i, 'volume'],
  [/network/i, 'network'],
  [/secret/i, 'secret'],
  [/config/i, 'config'],
  [/node/i, 'node'],
  [/image|distribution/i, 'image'],
]

/** The schemas of a route's query and body. */
const SCHEMAS: readonly (readonly [RegExp, string, string?])[] = [
  [/containers\/create/, 'NameQuery', 'ContainerCreateOptions'],
  [/containers.*update/, '', 'ContainerUpdate'],
  [/containers.*exec/, '', 'ExecCreateOptions'],
  [/exec.*start/, '', 'ExecStartOptions'],
  [/services.*(?:create|update)/, '', 'ServiceSpec'],
  [/secrets.*(?:create|update)/, '', 'SecretSpec'],
  [/configs.*(?:create|update)/, '', 'ConfigSpec'],
  [/networks\/create/, '', 'NetworkCreateOptions'],
  [/disconnect$/, '', 'NetworkDisconnect'],
  [/connect$/, '', 'NetworkConnectOptions'],
  [/volumes\/create/, '', 'VolumeCreateOptions'],
  [/images\/create/, 'ImageCreateQuery'],
  [/tag$|commit$/, 'ImageTagQuery'],
  [/build$/, 'ImageBuildOptions'],
  [/rename$/, 'NameQuery'],
  [/logs$/, 'ContainerLogsOptions'],
  [/attach/, 'ContainerAttachOptions'],
  [/DELETE \/containers/, 'ContainerRemoveOptions'],
  [/^GET [^{]*$|prune$/, 'FilterQuery'],
]
const CONSOLE_ROUTES = ['GET /api/stack/{id}', 'GET /api/history/{id}']

export function operations(): readonly Operation[] {
  const shapeOf = dockerShapes()
  const routes = [...ROUTE_ACCESS.keys()].filter(route => !route.startsWith('*'))
  return [
    ...protoMethods().map(ofMethod),
    ...[...routes, ...CONSOLE_ROUTES].map(route => ofRoute(route, shapeOf)),
  ]
}

function objectsOf(name: string): readonly string[] {
  const kind = KINDS.find(([pattern]) => pattern.test(name))?.[1]
  return kind ? OBJECTS[kind] : ['dev', '<id user vault_user>']
}

function ofMethod(method: Method): Operation {
  const { service, name, request } = method
  const field = name.includes('Stack') ? 'name' : 'id'
  const kind = /^update(Service|Secret|Config)$/.exec(name)?.[1]
  return {
    name: `${service}.${name}`,
    isDocker: false,
    request,
    target: field in request.fields ? { field, values: objectsOf(name) } : undefined,
    async current(cluster, id) {
      if (kind === undefined) return undefined
      const { value } = await cluster.call({ ...method, name: `get${kind}` }, { id })
      return { spec: (value as Json | undefined)?.[kind.toLowerCase()]?.spec }
    },
    send: (cluster, sent, onMessage) => cluster.call(method, sent, onMessage),
  }
}

function ofRoute(route: string, shapeOf: (name: string) => Message): Operation {
  const [, query, body] = SCHEMAS.find(([pattern]) => pattern.test(route)) ?? []
  const fields: Record<string, Shape> = {
    ...(route.includes('{') && { id: { kind: 'string' } }),
    ...(query && { query: shapeOf(query) }),
    ...(body && { body: shapeOf(body) }),
    // Engines also read query parameters from a form-encoded body.
    ...(query && !body && route.startsWith('POST') && { form: shapeOf(query) }),
  }
  const kind = /^POST \/(services|secrets|configs)\/.*update$/.exec(route)?.[1]
  return {
    name: route,
    isDocker: true,
    request: { kind: 'message', name: route, fields },
    target: 'id' in fields ? { field: 'id', values: objectsOf(route) } : undefined,
    async current(cluster, id) {
      if (kind === undefined) return undefined
      const { isAccepted, text } = await cluster.http({ line: `GET /${kind}/${id}` })
      if (!isAccepted) return undefined
      const { Spec, Version } = JSON.parse(text.slice(text.indexOf('} {') + 2)) as Json
      return { body: Spec, query: { version: Version.Index } }
    },
    send: (cluster, request) => cluster.http(httpRequest(route, request)),
  }
}

function httpRequest(route: string, { id, query = {}, body, form }: Json): HttpRequest {
  const encoded = (fields: Json): string =>
    Object.entries(fields)
      .map(([name, value]) => [name, typeof value === 'string' ? value : JSON.stringify(value)])
      .map(pair => pair.map(each => encodeURIComponent(each ?? '')).join('='))
      .join('&')
  const line = `${route.replace(/\{.*\}/, encodeURI(id))}?${encoded(query)}`
  if (form) return { line, body: encoded(form), type: 'application/x-www-form-urlencoded' }
  return { line, body: JSON.stringify(body) }
}
