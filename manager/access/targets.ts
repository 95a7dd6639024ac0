// What a call concerns, and so for which stacks its right must hold. The table of all calls
// (daemon/rpc/rules.ts) names a target for each.
import { make } from '../../proto/codec.ts'
import {
  type Annotations,
  type DeployStackRequest,
  type LocatePathsRequest,
  type NetworkSpec,
  NodeRole,
  type NodeSpec,
  type RollBackStackRequest,
  type ServiceSpec,
  type StandaloneContainerSpec,
  type UpdateServiceRequest,
  v1,
  type VolumeSpec,
  type WriteSeedRequest,
} from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { withoutSetId } from '../../services/model/seed.ts'
import { findContainer } from '../controlapi/container/container.ts'
import { redactService } from '../controlapi/redact.ts'
import { resolveTargets } from '../logbroker/targets.ts'
import { revisionId } from '../revisions/reconcile.ts'
import { revisionAt } from '../stack/history.ts'
import { resolveTask } from '../state/resolve-task.ts'
import type { Kind } from '../state/store/types.ts'
import { type Asked, refused } from './asked.ts'
import { withHidden } from './hidden.ts'
import { hostAccessOfNetwork, hostAccessOfVolume } from './host-access.ts'
import { checkStandalone, checkTask } from './references.ts'
import { stackOfObject } from './stack-of.ts'

/** The fields of requests that are read here. */
interface Request {
  readonly id: string
  readonly name: string
  readonly network: unknown
  readonly spec: unknown
}

/**
 * Refuses the call, or returns the request for the handler: with ids in the place of names, so that
 * the object that was checked is the one that is changed.
 */
type Check = (asked: Asked, request: Request) => unknown

export const TARGETS = {
  /** No object of a stack. */
  nothing: () => undefined,
  everything: ({ person, right }) => {
    if (!person.rights.mayEverywhere(right)) throw refused(person, right)
  },
  /** The objects in the answer: those that the person may not see are left out. */
  answer: () => undefined,

  service: existing('service'),
  network: existing('network'),
  secret: existing('secret'),
  config: existing('config'),
  volume: existing('volume'),
  container: (asked, request) => ({ ...request, id: containerOf(asked, request.id) }),
  task: taskAsked,
  tasks: (asked, request) => {
    const { tasks } = request as unknown as { readonly tasks: readonly string[] }
    const ids = tasks.map(id => (taskAsked(asked, { ...request, id }) as Request).id)
    return { ...request, tasks: ids }
  },
  stack: (asked, { name }) => asked.require(asked.right, name, `stack ${name}`),
  logs: (asked, request) => {
    const { targets, resumed } = request as unknown as {
      readonly targets: readonly string[]
      readonly resumed?: boolean
    }
    const { serviceIds, taskIds } = resolveTargets(asked.tx, targets, resumed)
    for (const id of serviceIds) asked.existing('service', id)
    for (const id of taskIds) taskAsked(asked, { ...request, id })
    return { ...request, targets: [...serviceIds, ...taskIds] }
  },

  'new object': (asked, { spec }) => void asked.created(annotationsOf(spec)),
  'changed secret': changed('secret'),
  'changed config': changed('config'),

  'new service': (asked, { spec }) => {
    const { annotations, task } = (spec ?? {}) as Partial<ServiceSpec>
    const stack = asked.created(annotations)
    if (task) checkTask(asked, task, { what: `service ${annotations?.name}`, stack })
  },
  'changed service': changedService,

  'new network': (asked, { spec }) => {
    const { annotations, ingress } = (spec ?? {}) as Partial<NetworkSpec>
    const stack = asked.created(annotations)
    const what = `network ${annotations?.name}`
    if (spec) asked.confined(hostAccessOfNetwork(spec as NetworkSpec), stack, what)
    if (ingress && !asked.person.rights.mayEverywhere('cluster'))
      throw refused(asked.person, 'cluster')
  },
  'network by name': (asked, request) => {
    const network = asked.existing('network', String(request.network))
    return { ...request, network: network.id }
  },

  'new volume': (asked, { spec }) => {
    const { annotations } = (spec ?? {}) as Partial<VolumeSpec>
    const name = annotations?.name ?? ''
    // An existing volume is returned unchanged.
    if (asked.tx.byName('volume', name).length > 0) return void asked.existing('volume', name)
    const stack = asked.created(annotations)
    if (spec) asked.confined(hostAccessOfVolume(spec as VolumeSpec), stack, `volume ${name}`)
  },
  /** A repository may be a directory of the host, and a command runs in a container. */
  'volume backup': (asked, request) => {
    const volume = asked.existing('volume', request.id)
    const { settings } = request as unknown as { readonly settings: object | null }
    const stack = stackOfObject(asked.tx, 'volume', volume)
    if (settings) asked.confined(['a repository for backups'], stack, `volume ${request.id}`)
    return { ...request, id: volume.id }
  },
  /** A set-user-ID program in a volume would also be one for users of the host. */
  'seeded volume': (asked, request) => {
    const volume = asked.existing('volume', request.id)
    const write = { ...(request as unknown as WriteSeedRequest), id: volume.id }
    const stack = stackOfObject(asked.tx, 'volume', volume)
    if (write.kind !== 'apply' || asked.person.rights.may('host', stack)) return write
    const entries = write.apply.entries.map(withoutSetId)
    return { ...write, apply: { ...write.apply, entries } }
  },

  'new container': (asked, request) => {
    const spec = request.spec as StandaloneContainerSpec | null
    if (!spec) return undefined
    const stack = asked.created(spec.annotations)
    const owner = { what: `container ${spec.annotations?.name}`, stack }
    return { ...request, spec: checkStandalone(asked, spec, owner) }
  },
  /** Its new name may be that of another stack. */
  'changed container': (asked, request) => {
    const id = containerOf(asked, request.id)
    const { container } = findContainer(asked.tx, id)
    const { labels = {} } = container?.spec?.annotations ?? {}
    if (request.name !== '') asked.created({ name: request.name, labels })
    return { ...request, id }
  },
  'container and network': (asked, request) => {
    const id = containerOf(asked, request.id)
    const { network } = request
    if (typeof network === 'string') return { ...request, id }
    const { target = '' } = (network ?? {}) as { readonly target?: string }
    return {
      ...request,
      id,
      network: { ...(network as object), target: asked.existing('network', target).id },
    }
  },

  'changed node': (asked, request) => {
    const { role = NodeRole.WORKER } = (request.spec ?? {}) as Partial<NodeSpec>
    const node = request.id === 'self' ? undefined : asked.tx.resolve('node', request.id)
    if (node?.spec?.role !== role && !asked.person.rights.mayEverywhere('cluster'))
      throw refused(asked.person, 'cluster')
  },

  'deployed stack': deployedStack,
  /** Where a path lives depends on what nodes have, which only the right `host` may learn. */
  'located stack': (asked, request) => {
    const { stack, paths, clientNodeId } = request as unknown as LocatePathsRequest
    deployedStack(asked, (stack ?? make(v1.DeployStackRequest, {})) as unknown as Request)
    const ofHosts = paths.filter(({ isAbsolute }) => isAbsolute || clientNodeId !== '')
    const access = ofHosts.map(({ source }) => `host path ${source}`)
    asked.confined(access, stack?.name ?? '', `stack ${stack?.name}`)
  },
  'stack revision': (asked, request) => {
    const { name, revision } = request as unknown as RollBackStackRequest
    asked.require(asked.right, name, `stack ${name}`)
    const { stack } = revisionAt(asked.tx, name, revision)
    const networks = stack?.networks.map(spec => ({ name: spec.annotations?.name ?? '', spec }))
    const { services = [] } = stack ?? {}
    deployedStack(asked, { ...request, services, networks, secrets: [], configs: [] } as never)
  },
} as const satisfies Record<string, Check>

export type Target = keyof typeof TARGETS

function taskAsked(asked: Asked, request: Request): unknown {
  const task = resolveTask(asked.tx, request.id)
  asked.require(asked.right, stackOfObject(asked.tx, 'task', task), `task ${request.id}`)
  return { ...request, id: task.id }
}

function existing(kind: Kind): Check {
  return (asked, request) => ({ ...request, id: asked.existing(kind, request.id).id })
}

/** The labels in the new spec may name another stack. */
function changed(kind: 'config' | 'secret'): Check {
  return (asked, request) => {
    const object = asked.existing(kind, request.id)
    const name = object.spec?.annotations?.name ?? ''
    if (request.spec) asked.created({ labels: {}, ...annotationsOf(request.spec), name })
    return { ...request, id: object.id }
  }
}

function containerOf(asked: Asked, reference: string): string {
  const { container, task } = findContainer(asked.tx, reference)
  const stack = container
    ? stackOfObject(asked.tx, 'container', container)
    : task && stackOfObject(asked.tx, 'task', task)
  asked.require(asked.right, stack ?? '', `container ${reference}`)
  return container?.id ?? reference
}

/** A task that stays the same needs no further rights: scaling a service gives no access. */
function changedService(asked: Asked, request: Request): unknown {
  const { tx } = asked
  const service = asked.existing('service', request.id)
  const { rollback, revision } = request as unknown as UpdateServiceRequest
  const earlier = revision
    ? (tx.get('revision', revisionId(service.id, revision))?.spec ?? null)
    : service.previousSpec
  const given = rollback ? earlier : (request.spec as ServiceSpec | null)
  if (!given) return { ...request, id: service.id }
  const spec = withHidden(given, service.spec)
  const stack = asked.created(spec.annotations)
  // Clients get a spec without the registry's password, and send it back so.
  const [task, before] = [spec.task, redactService(service).spec?.task]
  const networks = new Set(before?.networks.map(({ target }) => tx.resolve('network', target).id))
  const what = `service ${spec.annotations?.name}`
  const isSame = equal({ ...task, forceUpdate: 0 }, { ...before, forceUpdate: 0 })
  if (task && !isSame) checkTask(asked, task, { what, stack, networks })
  return { ...request, id: service.id, ...(!rollback && { spec }) }
}

function deployedStack(asked: Asked, request: Request): void {
  const { name, services, networks, secrets, configs } = request as unknown as DeployStackRequest
  if (!asked.person.rights.may(asked.right, name)) throw refused(asked.person, asked.right, name)
  const declared = new Set(
    [
      ...networks.map(each => ({ kind: 'network', ...each })),
      ...secrets.map(each => ({ kind: 'secret', ...each })),
      ...configs.map(each => ({ kind: 'config', ...each })),
    ].flatMap(each => (each.spec ? [`${each.kind} ${each.name}`] : [])),
  )
  for (const network of networks)
    if (network.spec)
      asked.confined(hostAccessOfNetwork(network.spec), name, `network ${network.name}`)
  for (const { annotations, task } of services)
    if (task)
      checkTask(asked, task, { what: `service ${annotations?.name}`, stack: name, declared })
}

function annotationsOf(spec: unknown): Annotations | null {
  return (spec as { readonly annotations?: Annotations | null } | null)?.annotations ?? null
}
