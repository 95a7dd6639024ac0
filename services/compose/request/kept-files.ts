// A client that does not have a path, such as the console, keeps the deployed project files.
import type { MountInit, Service } from '../../../proto/index.ts'
import { isPlaceholder } from '../../../runtime/placeholder.ts'
import { type DeployedFiles, deployedFiles, isBelow } from '../../project/carried-files.ts'
import { isWithin } from '../../data/host-path.ts'
import { nameOf } from '../../kinds/object-names.ts'
import type { MountsAndConfigs } from '../objects/carried-files.ts'
import { type FoundPath, mountsOf } from '../stack.ts'
import type { MountCopies } from './inline-copies.ts'
import type { PathMounts, ServiceBind } from './path-mounts.ts'

/** Returns the project files that the deployed service has in the place of a bind mount. */
export function filesAt(
  { service, mount }: ServiceBind,
  deployed: readonly Service[],
): DeployedFiles | undefined {
  return deployedFiles(deployed.find(each => nameOf(each) === service)?.spec, mount.target ?? '')
}

/** Returns undefined unless a deployed service has the path as project files. */
export function keptCopies(
  { binds }: PathMounts,
  deployed: readonly Service[],
): MountCopies | undefined {
  const found = binds.map(bind => filesAt(bind, deployed))
  const first = found.find(files => files !== undefined)
  if (first === undefined) return undefined
  return new Map<MountInit, MountsAndConfigs>(
    binds.map((bind, index) => [bind.mount, copyFor(bind, found[index] ?? first)]),
  )
}

/** Whether the client's directory has only what makes Git create it, as in a fresh clone. */
export function hasOnlyPlaceholders(found: FoundPath | undefined): boolean {
  return found?.kind === 'folder' && found.names.length > 0 && found.names.every(isPlaceholder)
}

/** Whether a deployed service has project files other than placeholders at the path. */
export function hasDeployedContent({ binds }: PathMounts, deployed: readonly Service[]): boolean {
  return binds
    .flatMap(bind => filesAt(bind, deployed) ?? [])
    .some(
      ({ mount, configs }) =>
        mount?.bundle || configs.some(({ file }) => !isPlaceholder(file?.name ?? '')),
    )
}

function copyFor({ spec, mount }: ServiceBind, files: DeployedFiles): MountsAndConfigs {
  const [target, readOnly] = [mount.target ?? '', mount.readOnly === true]
  const nested = mountsOf(spec)
    .map(other => other.target ?? '')
    .filter(other => isBelow(other, target))
  const configs = files.configs.flatMap(({ configName, file }) => {
    const name = target + (file?.name ?? '').slice(files.target.length)
    if (nested.some(other => isWithin(name, other))) return []
    return { configName, file: { ...file, name, writable: !readOnly } }
  })
  return { mounts: files.mount ? [{ ...files.mount, target, readOnly }] : [], configs }
}
