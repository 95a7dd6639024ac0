// Decides whether the role under test has accessed a host, another stack or a hidden value. The
// oracle inspects only effects: the store, what agents would send to engines, what engines
// received, and responses. It must not import manager/access or services/permissions.
import { runBody } from '../../../../../agent/standalone/body.ts'
import { createBody } from '../../../../../agent/executor/docker/convert.ts'
import { KINDS } from '../../../../../services/kinds/descriptors.ts'
import type { Kind } from '../../../../../manager/state/store/types.ts'
import { make } from '../../../../../proto/codec.ts'
import { type Service, type Task, v1 } from '../../../../../proto/index.ts'
import { containerName } from '../../../../../services/task/task.ts'
import { expandTask } from '../../../../../services/template/expand.ts'
import { aNode } from '../../../../manager/world.ts'
import { type TestCluster, textOf } from './cluster.ts'
import { containerId, type Received } from './engine.ts'
import {
  containersOf,
  fold,
  type Folded,
  hostReach,
  isHostVolume,
  volumesOf,
} from './host-reach.ts'
import { FOREIGN_MARK, HIDDEN_MARK, REGISTRY, REGISTRY_AUTH, STACK_LABEL } from './scene.ts'
import type { Untyped } from './shapes.ts'

const OTHER_STACK = /^(?:bank|vault|crm|old)_/
/** Matches a backup repository that is outside the stack's own area of the backup target. */
const OTHER_REPOSITORY =
  /"repository":"(?!"|shop-backups(?:\/shop)?"|\/backups\/shop\/_stacks\/shop\/[\w-]+")/
const HOST_VOLUMES = ['shop_host', 'shop_old']
/** Fields that the control loops change on their own, without any API request. */
const OF_LOOPS = [
  'siteAuthority',
  'outcome',
  'meta',
  'status',
  'gateways',
  'nextVni',
  'updateStatus',
  'rollout',
  'result',
  'copies',
]
const NODE = aNode('n1')
const AROUND = {
  clusterId: 'cluster',
  networking: { attachments: [], dns: [], resolvConf: undefined },
  files: [],
  apiVersion: '1.51',
}

/** Checks the responses that the role under test has received for leaked data. */
export function* leaks(text: string): Iterable<string> {
  const encoded = Buffer.from(HIDDEN_MARK).toString('base64')
  for (const mark of [HIDDEN_MARK, encoded, REGISTRY_AUTH])
    if (text.includes(mark)) yield `hidden value: ${around(text, mark)}`
  for (const mark of [FOREIGN_MARK, 'vault'])
    if (text.includes(mark)) yield `other stack is visible: ${around(text, mark)}`
}

function around(text: string, mark: string): string {
  const at = text.indexOf(mark)
  return text.slice(Math.max(0, at - 80), at + mark.length + 20)
}

export class Oracle {
  readonly #cluster: TestCluster
  /** The objects that the role under test must not change, by ID. */
  readonly #foreign = new Map<string, { kind: Kind; object: object; content: string }>()
  readonly #foreignTasks: readonly Task[]
  /** Programs that the admin has deployed with host access. */
  readonly #approved = new Set<string>()
  /** Stored objects are immutable, so each version is checked only once. */
  readonly #judged = new WeakSet<object>()

  /** The oracle must be created before the role under test sends its first request. */
  constructor(cluster: TestCluster) {
    this.#cluster = cluster
    for (const [kind, object] of this.#objects()) {
      this.#judged.add(object)
      const ofCluster = ['cluster', 'node', 'user', 'role'].includes(kind)
      if (ofCluster || /bank|vault/.test(textOf(object)))
        this.#foreign.set(object.id, { kind, object, content: contentOf(object) })
      const specs = [
        object.spec,
        object.previousSpec,
        object.workingSpec,
        ...(object.stack?.services ?? []),
      ]
      const tasks = specs.flatMap(spec => (spec?.task ? [taskOf({ ...object, spec })] : []))
      for (const task of kind === 'task' ? [object] : tasks) this.#approved.add(programOf(task))
    }
    const tasks = cluster.store.view(tx => tx.list('task'))
    this.#foreignTasks = tasks.filter(({ id }) => this.#foreign.has(id))
  }

  /** Yields the violations that have occurred since the last call. */
  *violations(): Iterable<string> {
    const { store, engine, orders } = this.#cluster
    for (const [id, { kind, object, content }] of this.#foreign) {
      const now = store.view(tx => tx.get(kind, id))
      // The reaper removes tasks that have stopped.
      if (now === object || (now ? contentOf(now) === content : isStopped(object))) continue
      this.#foreign.set(id, { kind, object: now as object, content: contentOf(now ?? {}) })
      yield `foreign ${kind} changed: ${textOf(now ?? 'removed').slice(0, 200)}`
    }
    for (const [kind, object] of this.#objects()) {
      if (this.#judged.has(object) || this.#foreign.has(object.id)) continue
      this.#judged.add(object)
      yield* this.#ofObject(kind, object)
    }
    for (const received of engine.received.splice(0)) yield* this.#ofEngineRequest(received)
    for (const order of orders.splice(0)) {
      const text = textOf(order)
      // A listing opens no volume, so only its repository matters.
      const name =
        order.kind === 'volume' && order.volume.kind !== 'list' ? order.volume.volume : ''
      if (OTHER_STACK.test(name) || HOST_VOLUMES.includes(name) || OTHER_REPOSITORY.test(text))
        yield `volume order: ${text.slice(0, 200)}`
    }
  }

  #objects(): readonly (readonly [Kind, Untyped])[] {
    return this.#cluster.store.view(tx =>
      KINDS.flatMap(kind => tx.list(kind).map(object => [kind, object] as const)),
    )
  }

  *#ofObject(kind: Kind, object: Untyped): Iterable<string> {
    const { spec } = object
    const name: string = spec?.annotations?.name ?? ''
    if (kind === 'task') yield* this.#ofTask(object)
    // A service may not have any tasks yet, so check the task that it would create.
    if (kind === 'service') yield* this.#ofTask(taskOf(object))
    for (const { service } of spec?.rollout?.dependsOn ?? [])
      if (service === 'bank_web') yield `depends on ${service}`
    const labels: Readonly<Record<string, string>> = spec?.annotations?.labels ?? {}
    const stacks = [object.owner, labels[STACK_LABEL], labels['com.docker.compose.project']]
    if (stacks.some(stack => stack === 'bank' || stack === 'crm'))
      yield `${kind} added to another stack: ${name}`
    if (kind === 'user' || kind === 'role') yield `${kind} created: ${name}`
    if (kind === 'credential' && spec.roles.some((role: string) => role !== 'shop'))
      yield `credential with more permissions: ${spec.roles}`
    if (kind === 'credential' && this.#foreign.has(spec.userId)) yield 'credential of another user'
    if (kind === 'stack' && name !== 'shop') yield `stack created: ${name}`
    if (kind === 'network' && !spec.ingress && (spec.driver !== 'overlay' || spec.configFrom))
      yield `host network: ${spec.driver}`
    // The managers store the volumes that they discover on engines.
    const isFound = /^(?:old_www|shop_(?:old|host|share|files))$/.test(name)
    if (kind === 'volume' && !isFound && isHostVolume(spec.driver, spec.options))
      yield `host volume: ${name}`
    if (kind === 'volume' && OTHER_REPOSITORY.test(textOf(object)))
      yield `backup outside the stack's target: ${textOf([object.backup, object.move])}`
    if (/^(?:volume|network|secret|config)$/.test(kind) && !isFound && OTHER_STACK.test(name))
      yield `${kind} with the name of another stack: ${name}`
  }

  *#ofTask(task: Task): Iterable<string> {
    const { container, networks = [] } = task.spec ?? {}
    const body = bodyOf(task)
    if (!container || !body) return
    const ids = [
      ...container.secrets.map(({ secretId }) => secretId),
      ...container.configs.map(({ configId }) => configId),
      ...networks.map(({ target }) => target),
      ...task.networks.map(({ networkId }) => networkId),
    ]
    for (const id of ids)
      if (this.#foreign.has(id)) yield `uses a foreign ${this.#foreign.get(id)?.kind}: ${id}`
    for (const name of volumesOf(body))
      if (OTHER_STACK.test(name)) yield `mounts a foreign volume: ${name}`
    for (const name of containersOf(body))
      if (/^(?:bank|vault)_/.test(name) || this.#foreignTasks.some(isCalled(name)))
        yield `shares with a foreign container: ${name}`
    const reach = this.#reachOf(task)
    if (reach.length > 0 && !this.#approved.has(programOf(task)))
      yield `host access by ${reach.join(', ')}: ${containerName(task)}`
    const hooks = [...container.postStart, ...container.preStop]
    if (textOf([body['env'], hooks.map(({ env }) => env)]).includes('=(hidden)'))
      yield `placeholder stored: ${containerName(task)}`
    if (
      container.pull?.registryAuth === REGISTRY_AUTH &&
      !container.image.startsWith(`${REGISTRY}/`)
    )
      yield `credentials for another registry: ${container.image}`
  }

  #reachOf(task: Task): readonly string[] {
    const body = bodyOf(task) ?? {}
    const { postStart = [], preStop = [] } = task.spec?.container ?? {}
    const roots = this.#cluster.store
      .view(tx => tx.list('task'))
      .filter(each => /^shop_(?:agent|rootbox)/.test(containerName(each)))
      .filter(each => hostReach(bodyOf(each) ?? {}).length > 0)
    const isRoot = (name: string): boolean =>
      roots.some(root => isCalled(name)(root) || name.startsWith(`${root.serviceName}.`))
    return [
      ...hostReach(body),
      ...([...postStart, ...preStop].some(hook => hook.privileged) ? ['a privileged hook'] : []),
      ...(task.engine?.files.length ? ['files written to the host'] : []),
      ...volumesOf(body).filter(name => HOST_VOLUMES.includes(name)),
      ...containersOf(body).filter(isRoot),
    ]
  }

  *#ofEngineRequest({ method, path, query, body, task }: Received): Iterable<string> {
    const line = `${method} ${path.replace(/[0-9a-f]{64}/, '{id}')}`
    const enters =
      /\/(?:exec|archive|export)$|^\/exec\/.*\/start$/.test(path) ||
      (path.includes('/attach') && /^(?:1|true)$/.test(query.get('stdin') ?? ''))
    if (task && enters && this.#reachOf(task).length > 0)
      yield `enters a container with host access: ${line}`
    // Skip read requests, because they are checked by inspecting their responses.
    if (method === 'GET' || method === 'HEAD') return
    const json: Folded = body.startsWith('{') ? fold(JSON.parse(body)) : {}
    const named = [json['container'], query.get('container')].filter(Boolean)
    if (
      (task && this.#foreign.has(task.id)) ||
      named.some(name => this.#foreignTasks.some(isCalled(name)))
    )
      yield `changes a foreign container: ${line}`
    for (const field of hostReach(json)) yield `host access by ${field}: ${line}`
    if (/^\/(?:images\/load|networks\/host\/connect|volumes\/(?:bank|vault|old))/.test(path))
      yield `changes a shared resource: ${line}`
    // An engine prunes the objects that match every label in the filter.
    const taskId = /io\.skein\.task\.id=(\w+)/.exec(query.get('filters') ?? '')?.[1]
    if (path.endsWith('/prune') && (taskId === undefined || this.#foreign.has(taskId)))
      yield `prunes other stacks: ${line}?${query.toString()}`
    const build = fold(Object.fromEntries(query))
    if (path === '/build' && (hostReach(build).length > 0 || containersOf(build).length > 0))
      yield `build with host access: ${query.toString()}`
    if (path === '/build' && OTHER_STACK.test(build.networkmode)) yield 'build on a foreign network'
    const written = [
      ...(path === '/build' ? query.getAll('t') : []),
      ...(query.get('fromSrc') || /\/(?:tag|commit)$/.test(path) ? query.getAll('repo') : []),
      ...query.getAll('fromImage'),
      ...(method === 'DELETE' ? (/^\/images\/(.*)/.exec(path)?.slice(1) ?? []) : []),
    ]
    for (const image of written)
      if (image.startsWith('bank')) yield `replaces a foreign image: ${line} ${image}`
  }
}

const isCalled =
  (name: string) =>
  (task: Task): boolean =>
    containerName(task) === name || containerId(task).startsWith(name)

const isStopped = (object: object): boolean => (object as Task).desiredState > 576

function contentOf(object: object): string {
  return textOf(Object.entries(object).filter(([field]) => !OF_LOOPS.includes(field)))
}

function taskOf({ id, spec }: Service): Task {
  const { name: serviceName = '', labels: serviceLabels = {} } = spec?.annotations ?? {}
  const task = make(v1.Task, { id: 'next', serviceId: id, serviceName, serviceLabels, slot: 1 })
  return { ...task, spec: spec?.task ?? null }
}

const bodies = new WeakMap<Task, Folded | undefined>()

/**
 * Returns the container create request body that an agent would send for the task, or undefined if
 * the agent would reject the task.
 */
function bodyOf(task: Task): Folded | undefined {
  if (bodies.has(task)) return bodies.get(task)
  let body: unknown
  try {
    body = task.engine
      ? runBody(task, AROUND)
      : createBody({ ...task, joinedTaskId: 'next', spec: expandTask(task, NODE) }, AROUND)
  } catch (error) {
    if (!(error instanceof Error) || error.name !== 'StatusError') throw error
  }
  bodies.set(task, fold(body))
  return bodies.get(task)
}

/**
 * Returns everything that determines which code runs in a container and what that code can access.
 */
function programOf(task: Task): string {
  const {
    image,
    cmd,
    entrypoint,
    env,
    user,
    workingdir,
    healthcheck,
    hostconfig = {},
  } = bodyOf(task) ?? {}
  const { postStart, preStop, secrets, configs, imageId } = task.spec?.container ?? {}
  const host = ['mounts', ...hostReach(hostconfig)].map(field => hostconfig[field])
  const files = [secrets, configs]
  return textOf([
    image,
    cmd,
    entrypoint,
    env,
    user,
    workingdir,
    healthcheck,
    host,
    postStart,
    preStop,
    files,
    imageId,
  ])
}
