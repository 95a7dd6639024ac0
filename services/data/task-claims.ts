// Answers the question "what data does this task use?" for every kind of task and data.
// @see docs/design/volumes.md#claims
import { make } from '../../proto/codec.ts'
import { MountType, type Node, type Task, v1 } from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import { fromBody, objectOf } from '../docker/containers/run-body.ts'
import { runMounts } from '../docker/containers/run-mounts.ts'
import { normalPath } from './host-path.ts'
import { isPerNode } from '../task/task.ts'
import { expandKnownMounts } from '../template/expand.ts'
import {
  claimOf,
  claimsOfMounts,
  claimsOfSpec,
  type DataClaim,
  NO_CLAIMS,
  variesWith,
} from './claims.ts'

/** Placeholder for expanding templates without a node. Its fields are empty strings. */
const NO_NODE: Node = make(v1.Node, {})

/**
 * Returns the claims of a service's task or a standalone container: those of its mounts, followed
 * by its existing anonymous volumes.
 * @param node the task's node. Without it, a source that is named after the node is incomplete.
 */
export function claimsOf(task: Task, node?: Node): readonly DataClaim[] {
  const declared = declaredClaims(task)
  if (needsExpansion(task, declared)) return node ? resolve(task, node) : resolveWithoutNode(task)
  // The scheduler asks for every task in every pass, so the usual case allocates nothing.
  return isEmpty(anonymousNames(task)) ? declared : resolveWithoutNode(task)
}

/**
 * Returns the claims of a standalone container's mounts. The result is cached, because parsing is
 * slow and a container's tasks share the same body.
 * @param config the body of the engine's container create request
 */
export const claimsOfContainer: (config: Uint8Array) => readonly DataClaim[] = memoized(config =>
  fromBody(config, NO_CLAIMS, body =>
    claimsOfMounts(runMounts(objectOf(body, 'HostConfig')).map(mount => make(v1.Mount, mount))),
  ),
)

/**
 * Adds anonymous volumes to the claims of mounts. A volume that only the image declares has no
 * mount in the spec, so it gets a default one.
 * @param names the volumes' names by target, or '' for a volume that does not exist yet
 */
export function withAnonymousClaims(
  claims: readonly DataClaim[],
  names: Readonly<Record<string, string>>,
): readonly DataClaim[] {
  const isAt = ({ kind, mount }: DataClaim, target: string): boolean =>
    kind === 'anonymous' && normalPath(mount.target) === target
  const added = Object.entries(names).flatMap(([target, name]) => {
    // A container can mount another container's anonymous volume by its name.
    if (claims.some(each => each.kind === 'named' && each.name === name)) return []
    const claim =
      claims.find(each => isAt(each, target)) ??
      claimOf(make(v1.Mount, { type: MountType.VOLUME, target }))
    return claim ? { ...claim, name } : []
  })
  const targets = Object.keys(names)
  return [...claims.filter(claim => !targets.some(target => isAt(claim, target))), ...added]
}

const resolveWithoutNode = memoized((task: Task): readonly DataClaim[] => resolve(task, undefined))

function resolve(task: Task, node: Node | undefined): readonly DataClaim[] {
  return withAnonymousClaims(expandedClaims(task, node), anonymousNames(task) ?? {})
}

function declaredClaims({ engine, spec }: Task): readonly DataClaim[] {
  return engine ? claimsOfContainer(engine.config) : claimsOfSpec(spec)
}

/** A container's create request is passed to the engine as it is. */
function needsExpansion({ engine }: Task, declared: readonly DataClaim[]): boolean {
  return !engine && declared.some(({ hasTemplate }) => hasTemplate)
}

function expandedClaims(task: Task, node: Node | undefined): readonly DataClaim[] {
  const declared = declaredClaims(task)
  if (!needsExpansion(task, declared)) return declared
  const mounts = declared.map(({ mount }) => mount)
  const expanded = expandKnownMounts(mounts, task, node ?? NO_NODE)
  const staysOnNode = node !== undefined && isPerNode(task)
  return declared.map((before, at) => {
    const claim = claimOf(expanded[at] ?? before.mount) ?? before
    const isFixed = claim.isFixed && isSameForNextTask(before, staysOnNode)
    return { ...claim, declaredSource: before.declaredSource, isFixed }
  })
}

/** A source such as `data-{{.Node.Hostname}}` is the same for all global tasks on one node. */
function isSameForNextTask(claim: DataClaim, staysOnNode: boolean): boolean {
  if (variesWith(claim, '.Task.ID')) return false
  return !variesWith(claim, '.Node') || (staysOnNode && !variesWith(claim, '.Task.Name'))
}

/** Returns the anonymous volumes that the task has reported or, until then, will inherit. */
function anonymousNames({ status, storage }: Task): Readonly<Record<string, string>> | undefined {
  return status?.anonymousVolumes?.names ?? storage?.inheritedVolumes
}

function isEmpty(record: Readonly<Record<string, string>> | undefined): boolean {
  for (const _ in record) return false
  return true
}
