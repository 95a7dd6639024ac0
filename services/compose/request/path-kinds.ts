// Finds the relative paths that can be project files, judging by the compose file alone.
import { type MountInit, MountType, type ServiceSpecInit } from '../../../proto/index.ts'
import { groupBy } from '../../../runtime/collections.ts'
import { type StatusError, objectError } from '../../../runtime/errors.ts'
import { isSystemPath, pathsOverlap } from '../../model/host-path.ts'
import { mountsOf, type Stack } from '../stack.ts'

export interface ServiceBind {
  /** The service's name in the cluster. */
  readonly service: string
  readonly spec: ServiceSpecInit
  readonly mount: MountInit
}

/** A relative path and its bind mounts. */
export interface PathMounts {
  readonly name: string
  readonly source: string
  readonly binds: readonly ServiceBind[]
  readonly isWritable: boolean
  /** Whether the compose file declares the path with `kind: files`. */
  readonly isDeclared: boolean
}

export function bindsOf({ services }: Stack): readonly ServiceBind[] {
  return [...services.values()].flatMap(spec =>
    mountsOf(spec)
      .filter(({ type }) => type === MountType.BIND)
      .map(mount => ({ service: spec.annotations?.name ?? '', spec, mount })),
  )
}

/**
 * Returns the paths of which tasks can use copies, in the order of their first mounts.
 * @throws StatusError FailedPrecondition if another path is declared with `kind: files`
 */
export function copyablePaths(
  stack: Stack,
  isFile: (path: PathMounts) => boolean,
): readonly PathMounts[] {
  const all = bindsOf(stack)
  const kindOf = (name: string): string | undefined => stack.pathSettings.get(name)?.kind
  const data = stack.hostPaths.filter(({ name }) => kindOf(name) === 'data')
  return [...groupBy(stack.hostPaths, ({ name }) => name)].flatMap(([name, uses]) => {
    const source = uses[0]?.source ?? ''
    const mounted = new Set(uses.map(({ service, target }) => `${service} ${target}`))
    const binds = all.filter(
      ({ service, mount }) => mount.source === source && mounted.has(`${service} ${mount.target}`),
    )
    const path: PathMounts = {
      name,
      source,
      binds,
      isWritable: binds.some(({ mount }) => mount.readOnly !== true),
      isDeclared: kindOf(name) === 'files',
    }
    const writer = sharedWriter(source, () => isFile(path), all)
    if (writer && path.isDeclared)
      throw notProjectFiles(path, `${writer.service} can write to it at ${writer.mount.target}`)
    const isData = !path.isDeclared && data.some(other => pathsOverlap(other.source, source))
    return writer || isData ? [] : path
  })
}

export function notProjectFiles({ name, binds }: PathMounts, reason: string): StatusError {
  return objectError(
    'FailedPrecondition',
    `service ${binds[0]?.service}`,
    `${name} cannot have "kind: files" in x-skein.paths, because ${reason}`,
  )
}

/**
 * Returns a mount whose writes a copy would lose. The tasks of a global service cannot share a path
 * in any case, so they get private copies unless another mount shares the directory.
 */
function sharedWriter(
  source: string,
  isFile: () => boolean,
  binds: readonly ServiceBind[],
): ServiceBind | undefined {
  const related = binds.filter(({ mount }) => {
    const other = mount.source ?? ''
    return other === source || (!isSystemPath(other) && pathsOverlap(other, source))
  })
  const writers = related.filter(({ mount }) => mount.readOnly !== true)
  if (writers.length === 0) return undefined
  const isPrivate =
    related.every(({ mount }) => mount.source === source) &&
    writers.every(({ spec }) => Boolean(spec.global ?? spec.globalJob)) &&
    (related.length === 1 || isFile())
  return isPrivate ? undefined : writers[0]
}
