// Offers relative paths to the managers as project files, and puts the accepted ones into the
// stack. Size selects only the encoding: small trees become configs, and all others bundles.
import { type MountInit, MountType, type ProjectPath, type Service } from '../../../proto/index.ts'
import { type Bundle, bundleHash } from '../../model/bundle.ts'
import type { MountsAndConfigs } from '../objects/carried-files.ts'
import { type FileTree, bundleTree, NO_FILES } from '../objects/file-tree.ts'
import type { ComposeOptions, Stack } from '../stack.ts'
import { InlineCopies, type MountCopies, withReplacedMounts } from './inline-copies.ts'
import { filesAt, keptCopies } from './kept-files.ts'
import { copyablePaths, notProjectFiles, type PathMounts } from './path-kinds.ts'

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

export class ProjectFiles {
  /** The paths that are project files unless their content or history prevents it, by name. */
  readonly candidates: ReadonlyMap<string, PathMounts>
  /** The deployed files that stand in for paths that the client does not have, by name. */
  readonly kept = new Map<string, MountCopies>()
  readonly #stack: Stack
  readonly #source: ProjectFileSource
  readonly #deployed: readonly Service[]
  readonly #inline: InlineCopies | undefined
  readonly #trees = new Map<string, FileTree>()
  readonly #obstacles = new Map<string, string>()

  /** @throws StatusError FailedPrecondition if a path cannot have its declared kind */
  constructor(stack: Stack, source: ProjectFileSource, deployed: readonly Service[]) {
    this.#stack = stack
    this.#source = source
    this.#deployed = deployed
    const paths = copyablePaths(stack, path => this.#isFile(path))
    this.candidates = new Map(paths.map(path => [path.name, path]))
    this.#inline = source.files && new InlineCopies(stack, paths, source.files, deployed)
    for (const path of paths) if (!this.#inline?.has(path.name)) this.#examine(path)
  }

  /** Whether clusters of every release accept the path as project files. */
  isBasic(name: string): boolean {
    return this.#inline?.isBasic(name) ?? false
  }

  offer(name: string): Required<Pick<ProjectPath, 'mayTravel' | 'mayBundle'>> {
    return { mayTravel: this.#inline?.has(name) ?? false, mayBundle: this.#trees.has(name) }
  }

  /** Whether a deployed service has project files in the place of the path. */
  isDeployed({ binds }: PathMounts): boolean {
    return binds.some(bind => filesAt(bind, this.#deployed))
  }

  /** Returns the reason why a candidate's content cannot be project files. */
  obstacle(name: string): string | undefined {
    return this.#obstacles.get(name)
  }

  /** Replaces the mounts of the named paths with project files. */
  async apply(
    names: ReadonlySet<string>,
  ): Promise<{ readonly stack: Stack; readonly bundles: readonly PathBundle[] }> {
    const stack = this.#inline?.apply(this.#stack, names) ?? this.#stack
    const copies = new Map([...this.kept.values()].flatMap(each => [...each]))
    const configs = new Map(stack.configs)
    for (const { configName } of [...copies.values()].flatMap(copy => copy.configs))
      configs.set(`kept ${configName}`, { name: configName ?? '', external: true })
    const bundles: PathBundle[] = []
    for (const path of this.candidates.values()) {
      const packed = names.has(path.name) ? await this.#pack(path) : undefined
      if (!packed) continue
      bundles.push(packed)
      for (const { mount } of path.binds) copies.set(mount, bundleMount(mount, packed.bundle))
    }
    const services = new Map(stack.services)
    for (const [key, spec] of stack.services)
      services.set(
        key,
        withReplacedMounts(spec, mount => copies.get(mount)),
      )
    const hostPaths = stack.hostPaths.filter(({ name }) => !names.has(name))
    const pathSettings = new Map([...stack.pathSettings].filter(([name]) => !names.has(name)))
    return { stack: { ...stack, services, configs, hostPaths, pathSettings }, bundles }
  }

  #isFile({ source, binds }: PathMounts): boolean {
    const found = this.#source.files?.findPath?.(source)
    if (found) return found.kind === 'file'
    // Several tasks were given copies of a writable path only if it was a file.
    return binds.filter(bind => filesAt(bind, this.#deployed)).length > 1
  }

  #examine(path: PathMounts): void {
    const { files, pack } = this.#source
    if (files?.findPath?.(path.source) === undefined) {
      const kept = keptCopies(path, this.#deployed)
      if (kept) this.kept.set(path.name, kept)
      else if (path.isDeclared)
        throw notProjectFiles(path, files ? 'it does not exist' : 'the console cannot upload files')
      return
    }
    if (!pack) return
    const tree = bundleTree(path.source, files)
    // Docker Compose creates an empty directory in the place of a missing path.
    const kept = tree === NO_FILES && keptCopies(path, this.#deployed)
    if (kept) this.kept.set(path.name, kept)
    else if (!('obstacle' in tree)) this.#trees.set(path.name, tree)
    else if (path.isDeclared) throw notProjectFiles(path, tree.obstacle)
    else this.#obstacles.set(path.name, tree.obstacle)
  }

  async #pack({ name, binds, isWritable }: PathMounts): Promise<PathBundle | undefined> {
    const tree = this.#trees.get(name)
    const bundle = tree && (await this.#source.pack?.(tree, isWritable))
    if (!tree || !bundle) return undefined
    const hash = bundleHash(bundle.index)
    const before = binds.flatMap(bind => filesAt(bind, this.#deployed) ?? [])
    const isSame = before.every(({ mount }) => mount?.bundle === hash)
    return { name, bundle, tree, state: before.length === 0 ? 'new' : isSame ? 'same' : 'changed' }
  }
}

function bundleMount({ target, readOnly }: MountInit, { index }: Bundle): MountsAndConfigs {
  const mount = { type: MountType.TMPFS, target, readOnly, bundle: bundleHash(index) }
  return { mounts: [mount], configs: [] }
}
