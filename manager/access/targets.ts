// Authorizes the object that a call refers to, before the handler runs. This covers what a handler
// reads or requests from nodes; writes are checked by admission.ts. daemon/api/rpc/rules.ts assigns
// a target to each method.
import type * as P from '../../proto/index.ts'
import type { Permission } from '../../services/permissions/permissions.ts'
import { withoutSetId } from '../../services/project/seed.ts'
import { createdAtMs } from '../../services/task/task.ts'
import { cutoffMs } from '../../services/logs/cutoffs.ts'
import { splitTargets, wantsHistory } from '../nodes/logbroker/named-targets.ts'
import {
  notFound,
  requireTargetCount,
  resolveTargets,
  workloadsOf,
} from '../nodes/logbroker/targets.ts'
import type { StackVisibility } from '../state/generated-names.ts'
import { ownerOf } from '../state/owner.ts'
import { findContainer } from '../state/resolve-container.ts'
import { resolveTask } from '../state/resolve-task.ts'
import type { Kind, ReadTx, StoreObject } from '../state/store/types.ts'
import { resolveFor } from './caller-store.ts'
import { followOwner } from './lease.ts'
import { logCutoffs } from './log-cutoffs.ts'
import type { Principal } from './principal.ts'
import {
  permissionDenied,
  requireEverywhere,
  requireHostAccess,
  requirePermission,
} from './require.ts'

export interface TargetContext {
  readonly tx: ReadTx
  readonly person: Principal
  readonly right: Permission
  /** The method name for error messages, for example `Control.GetNode`. */
  readonly method: string
}

type ById = { readonly id: string }
type ByNetwork = { readonly network: string | P.NetworkAttachmentSpec | null }

/**
 * The authorization check for each type of request target. A check may reject the call, or return
 * the request with names replaced by IDs, so that the handler uses the same object that was
 * checked.
 */
export const TARGETS = {
  /** No check is needed here, because admission and the response filter enforce the permissions. */
  contents: () => undefined,
  everything: ({ person: user, right: permission, method }: TargetContext) =>
    requireEverywhere(user, permission, method),

  service: existing('service'),
  network: existing('network'),
  secret: existing('secret'),
  config: existing('config'),
  volume: existing('volume'),
  /**
   * The handler authorizes access to a backup repository, because the backed-up volume may not
   * exist.
   */
  'volume or repository': (call: TargetContext, request: ById & { readonly repository: string }) =>
    request.repository === '' ? existing('volume')(call, request) : request,
  /** A host path belongs to no stack, and the services of any stack may use it. */
  'volume or path': (call: TargetContext, request: ById) =>
    request.id.startsWith('/')
      ? requireEverywhere(call.person, 'host', `host path ${request.id}`)
      : existing('volume')(call, request),
  container,
  /**
   * The error messages of these calls reveal details about the network, so the user must be allowed
   * to view the network even when specifying its full ID.
   */
  'named network': (call: TargetContext, request: ByNetwork) => void viewedNetwork(call, request),
  'container and network'(call: TargetContext, request: ById & ByNetwork) {
    const checked = container(call, request)
    viewedNetwork(call, request)
    return checked
  },
  task: (call: TargetContext, request: ById) => ({ ...request, id: taskId(call, request.id) }),
  'tasks and service': (call: TargetContext, request: P.GetUsageRequest) => ({
    ...request,
    service: request.service && existing('service')(call, { id: request.service }).id,
    tasks: request.tasks.map(id => taskId(call, id)),
  }),
  'watched service'(call: TargetContext, request: { readonly serviceId: string }) {
    const { serviceId: id } = request
    return id === '' ? request : { ...request, serviceId: existing('service')(call, { id }).id }
  },
  logs,

  stack: (
    { person: user, right: permission }: TargetContext,
    { name }: { readonly name: string },
  ) => requirePermission(user, permission, name, `stack ${name}`),
  'deployed stack': deployedStack,
  /** Without a stack, the response filter selects the links. */
  link({ person: user, right: permission }: TargetContext, { stack }: P.GitLinkRequest) {
    if (stack !== '') requirePermission(user, permission, stack, `stack ${stack}`)
  },
  'new link': (call: TargetContext, { spec }: P.LinkGitRequest) =>
    deployedStack(call, { name: spec?.annotations?.name ?? '' }),
  /**
   * Locating a path reveals which files exist on the nodes, so it requires the `host` permission.
   */
  'located stack'(call: TargetContext, { stack, paths, clientNodeId }: P.LocatePathsRequest) {
    const name = stack?.name ?? ''
    deployedStack(call, { name })
    const ofHosts = paths.filter(({ isAbsolute }) => isAbsolute || clientNodeId !== '')
    const reasons = ofHosts.map(({ source }) => `host path ${source}`)
    requireHostAccess(call.person, reasons, name, `stack ${name}`)
  },

  /**
   * Strips set-user-ID bits unless the caller has the `host` permission, because users on the host
   * could also run such a binary.
   */
  'seeded volume'(call: TargetContext, request: P.WriteSeedRequest) {
    const write = existing('volume')(call, request)
    const owner = ownerOf(call.tx, 'volume', call.tx.resolve('volume', write.id))
    if (write.kind !== 'apply' || call.person.rights.allows('host', owner)) return write
    return { ...write, apply: { ...write.apply, entries: write.apply.entries.map(withoutSetId) } }
  },
} as const satisfies Record<string, (call: TargetContext, request: never) => unknown>

export type AccessTarget = keyof typeof TARGETS

function existing(kind: Kind): <R extends ById>(call: TargetContext, request: R) => R {
  return (call, request) => {
    const object = resolveFor(call.tx, call.person, kind, request.id)
    return { ...request, id: authorizeObject(call, kind, object, `${kind} ${request.id}`) }
  }
}

function container(call: TargetContext, request: ById): ById {
  const { container, task } = findContainer(call.tx, request.id, visibilityOf(call))
  const object = (container ?? task) as StoreObject
  authorizeObject(call, container ? 'container' : 'task', object, `container ${request.id}`)
  return { ...request, id: container?.id ?? request.id }
}

/** Archived logs are authorized on the nodes, by comparing their recorded owner with the grant. */
function logs(call: TargetContext, request: P.LogsRequest): P.LogsRequest {
  const { tx, person: user, right: permission } = call
  const cutoffs = logCutoffs(tx, user)
  // A removed service's task is stored until its node has stopped it, which may be much later.
  const isInherited = (task: P.Task): boolean =>
    task.serviceId !== '' &&
    !tx.get('service', task.serviceId) &&
    createdAtMs(task) < cutoffMs(cutoffs, ownerOf(tx, 'task', task))
  const authorize = (target: string, isResumed = false): readonly string[] => {
    const { serviceIds, taskIds } = resolveTargets(tx, [target], isResumed, visibilityOf(call))
    if ([...taskIds].some(id => isInherited(tx.resolve('task', id)))) throw notFound(target)
    const [kind, ids] =
      serviceIds.size > 0 ? ['service' as const, serviceIds] : ['task' as const, taskIds]
    return [...ids].map(id =>
      authorizeObject(call, kind, tx.resolve(kind, id), `${kind} ${target}`),
    )
  }
  if (!wantsHistory(request)) {
    requireTargetCount(request.targets.length, request.resumed)
    const targets = request.targets.flatMap(target => authorize(target, request.resumed))
    return { ...request, targets }
  }
  const { ids, names } = splitTargets(tx, request, authorize)
  for (const name of request.stacks) requirePermission(user, permission, name, `stack ${name}`)
  const allows = (stack: string): boolean => user.rights.allows(permission, stack)
  for (const { kind, id } of workloadsOf(tx, [...names, ...request.stacks].filter(allows)))
    followOwner(user, permission, kind, id)
  const patterns = user.rights.grants.flatMap(({ rights, stacks }) =>
    rights.includes(permission) ? stacks : [],
  )
  // allows() records each pattern, so the stream ends if one of them is revoked.
  const owners = names.length > 0 ? patterns.filter(allows) : patterns
  return { ...request, targets: ids, grant: { names, owners, cutoffs } }
}

function visibilityOf({ person: user }: TargetContext): StackVisibility {
  return stack => user.rights.allows('view', stack)
}

function viewedNetwork(call: TargetContext, { network }: ByNetwork): ById {
  const id = typeof network === 'string' ? network : (network?.target ?? '')
  return existing('network')({ ...call, right: 'view' }, { id })
}

function taskId(call: TargetContext, reference: string): string {
  return authorizeObject(call, 'task', resolveTask(call.tx, reference), `task ${reference}`)
}

/** @returns the object's id */
function authorizeObject(
  { tx, person: user, right: permission }: TargetContext,
  kind: Kind,
  object: StoreObject,
  what: string,
): string {
  requirePermission(user, permission, ownerOf(tx, kind, object), what)
  followOwner(user, permission, kind, object.id)
  return object.id
}

function deployedStack(
  { person: user, right: permission }: TargetContext,
  { name }: { readonly name: string },
): void {
  if (!user.rights.allows(permission, name))
    throw permissionDenied(user, permission, `stack ${name}`, name)
}
