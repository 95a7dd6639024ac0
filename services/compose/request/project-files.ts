// Replaces the bind mounts of project files with configs and bundles.
import { type MountInit, MountType, type Service } from '../../../proto/index.ts'
import { type Bundle, bundleHash } from '../../project/bundle.ts'
import type { MountsAndConfigs } from '../objects/carried-files.ts'
import type { FileTree } from '../objects/file-tree.ts'
import type { ComposeOptions, Stack } from '../stack.ts'
import type { PathClassification } from './classify.ts'
import { withReplacedMounts } from './inline-copies.ts'
import { filesAt } from './kept-files.ts'
import type { PathMounts } from './path-mounts.ts'

export interface ProjectFileSource {
  /** Access to the client's files. Undefined if the client has none. */
  readonly files?: ComposeOptions
  /** Undefined if the client cannot upload bundles. */
  readonly pack?: (tree: FileTree, isWritable: boolean) => Promise<Bundle>
}

/** A bundle that must be uploaded before the stack is deployed. */
export interface PathBundle {
  readonly name: string
  readonly bundle: Bundle
  readonly tree: FileTree
  /** Compares the bundle with what the deployed services mount. */
  readonly state: 'new' | 'changed' | 'same'
}

/** @param names the paths that are project files */
export async function applyProjectFiles(
  declared: Stack,
  { paths, inline }: PathClassification,
  names: ReadonlySet<string>,
  { pack }: ProjectFileSource,
  deployed: readonly Service[],
): Promise<{ readonly stack: Stack; readonly bundles: readonly PathBundle[] }> {
  const stack = inline?.apply(declared, names) ?? declared
  const copies = new Map<MountInit, MountsAndConfigs>()
  const bundles: PathBundle[] = []
  for (const [name, path] of paths) {
    if (path.encoding === 'kept') for (const [mount, copy] of path.copies) copies.set(mount, copy)
    if (path.encoding !== 'bundle' || !pack || !names.has(name)) continue
    const bundle = await pack(path.tree, path.isWritable)
    bundles.push({ name, bundle, tree: path.tree, state: stateOf(path, bundle, deployed) })
    for (const { mount } of path.binds) copies.set(mount, bundleMount(mount, bundle))
  }
  const configs = new Map(stack.configs)
  for (const { configName } of [...copies.values()].flatMap(copy => copy.configs))
    configs.set(`kept ${configName}`, { name: configName ?? '', external: true })
  const services = new Map(
    [...stack.services].map(([key, spec]) => [
      key,
      withReplacedMounts(spec, mount => copies.get(mount)),
    ]),
  )
  const hostPaths = stack.hostPaths.filter(({ name }) => !names.has(name))
  const pathSettings = new Map([...stack.pathSettings].filter(([name]) => !names.has(name)))
  return { stack: { ...stack, services, configs, hostPaths, pathSettings }, bundles }
}

function stateOf(
  { binds }: PathMounts,
  { index }: Bundle,
  deployed: readonly Service[],
): PathBundle['state'] {
  const before = binds.flatMap(bind => filesAt(bind, deployed) ?? [])
  if (before.length === 0) return 'new'
  const hash = bundleHash(index)
  return before.every(({ mount }) => mount?.bundle === hash) ? 'same' : 'changed'
}

function bundleMount({ target, readOnly }: MountInit, { index }: Bundle): MountsAndConfigs {
  const mount = { type: MountType.TMPFS, target, readOnly, bundle: bundleHash(index) }
  return { mounts: [mount], configs: [] }
}
