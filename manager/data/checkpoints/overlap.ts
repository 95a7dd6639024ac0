// Decides how much of a volume belongs to a stack's checkpoint when paths contain each other.
// @see docs/design/checkpoints.md#overlapping-paths
import { posix } from 'node:path'
import {
  type CheckpointData,
  type PathScope,
  type Service,
  type UncoveredData,
  v1,
  type Volume,
} from '../../../proto/index.ts'
import { claimsOfSpec, type DataClaim } from '../../../services/data/claims.ts'
import { claimsOf } from '../../../services/data/task-claims.ts'
import { boundDirectory, directoryOn, PATH_LABEL } from '../../../services/data/bound-volume.ts'
import {
  isSystemPath,
  isWithin,
  normalPath,
  pathsOverlap,
} from '../../../services/data/host-path.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { containsProject, pathBelow } from '../../../services/project/project-path.ts'
import { holdsResources, isStandalone } from '../../../services/task/task.ts'
import { requireUpgraded } from '../../state/peer-release.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { stackOf } from '../../revisions/stacks.ts'

const { Reason } = v1.UncoveredData

export interface StackPaths {
  readonly stack: string
  readonly services: readonly Service[]
  readonly exclude: readonly string[]
  /** The volumes that are checkpointed or left out in their own right. */
  readonly volumes: readonly string[]
}

export interface Overlap {
  /** Whether a service outside the stack has a bind mount of a path in the directory. */
  readonly hasOutsideUser: boolean
  /** Something outside the stack that can write to the directory, from inside or above it. */
  readonly outsideWriter: string | undefined
  /** Undefined if all of the volume is covered. */
  readonly scope: PathScope | undefined
  /** The name of the covered data, if that is not the volume's own. */
  readonly coveredName: string | undefined
  readonly omitted: readonly UncoveredData[]
}

export function overlapOf(tx: ReadTx, paths: StackPaths, volume: Volume): Overlap {
  const name = volume.spec?.annotations?.labels[PATH_LABEL]
  const directory = boundDirectory(volume)
  const outside = outsideMounts(tx, paths.stack, volume)
  const excluded = paths.exclude.flatMap(each => {
    const root = each.startsWith('/') ? directory : name
    const below = root !== undefined && pathBelow(each, root)
    return below ? { name: each, below } : []
  })
  const nested = (directory ? paths.volumes : []).flatMap(other => {
    const inner = directoryOn(tx.byName('volume', other)[0], volume.directory?.nodeId ?? '')
    return (inner && directory && pathBelow(inner, directory)) || []
  })
  const skipped = [...new Set([...excluded.map(({ below }) => below), ...nested])]
  const isProject = containsProject(name ?? '')
  const only = isProject ? mountedBelow(paths.services, volume, name ?? '', skipped) : ['']
  return {
    hasOutsideUser: outside.some(({ isInside }) => isInside),
    outsideWriter: outside.find(({ writes }) => writes)?.user,
    scope: isProject || skipped.length > 0 ? { only, skipped } : undefined,
    coveredName: isProject ? only.map(below => `${name}/${below}`).join(', ') : undefined,
    omitted: [
      ...(isProject ? [{ name: name ?? '', reason: Reason.PROJECT }] : []),
      ...excluded.map(each => ({ name: each.name, reason: Reason.EXCLUDED })),
    ],
  }
}

/** @throws StatusError FailedPrecondition if a node would ignore a scope, and replace everything */
export function requireScopeSupport(tx: ReadTx, data: readonly CheckpointData[]): void {
  const ids = data.flatMap(({ scope, nodeId }) => (scope ? nodeId : []))
  if (ids.length === 0) return
  const nodes = tx.list('node').filter(({ id, manager }) => manager || ids.includes(id))
  requireUpgraded(nodes, 'a checkpoint of part of a directory')
}

/** Returns the paths in the project that the services mount for writing, such as ./data. */
function mountedBelow(
  services: readonly Service[],
  volume: Volume,
  name: string,
  skipped: readonly string[],
): readonly string[] {
  // Up to this depth, a path may be the project directory itself.
  const depth = name === '.' ? 0 : name.split('/').length
  const below = services
    .flatMap(({ spec }) => claimsOfSpec(spec?.task))
    .filter(each => each.writes && each.name === nameOf(volume) && each.subpath !== '')
    .map(({ subpath }) => posix.normalize(subpath))
    .filter(path => path.split('/').length > depth && !skipped.some(each => isWithin(path, each)))
  return [...new Set(below)].toSorted()
}

/**
 * Returns the mounts of other stacks, services and containers that are inside the volume's
 * directory or above it. A parent that is read-only, as for monitoring agents, is not a use.
 */
function outsideMounts(
  tx: ReadTx,
  stack: string,
  volume: Volume,
): readonly { readonly user: string; readonly isInside: boolean; readonly writes: boolean }[] {
  const { path: directory = '', nodeId = '' } = volume.directory ?? {}
  if (nodeId === '') return []
  const mayRunHere = ({ id }: Service): boolean => {
    const placed = tx.tasksOfService(id).filter(task => task.nodeId !== '')
    return placed.length === 0 || placed.some(task => task.nodeId === nodeId)
  }
  const users = [
    ...tx
      .list('service')
      .filter(each => stackOf(each) !== stack && !each.oneOff && mayRunHere(each))
      .map(each => [`service ${nameOf(each)}`, claimsOfSpec(each.spec?.task), true] as const),
    ...tx
      .tasksOnNode(nodeId)
      .filter(task => isStandalone(task) && holdsResources(task))
      .map(task => ['a standalone container', claimsOf(task), false] as const),
  ]
  return users.flatMap(([user, claims, isService]) =>
    claims.flatMap(claim => {
      const path = hostPathOf(tx, claim)
      if (path === undefined || isSystemPath(path) || !pathsOverlap(path, directory)) return []
      const isInside = isService && claim.path !== '' && isWithin(path, directory)
      return { user, isInside, writes: claim.writes }
    }),
  )
}

function hostPathOf(tx: ReadTx, { name, path, mount }: DataClaim): string | undefined {
  const [volume] = tx.byName('volume', name)
  // After a move, the spec still has the bind mount, but the node mounts an engine volume.
  if (volume?.directory && !boundDirectory(volume)) return undefined
  const source = path
    ? mount.source
    : (mount.volumeOptions['device'] ?? volume?.spec?.options['device'])
  return source?.startsWith('/') ? normalPath(source) : undefined
}
