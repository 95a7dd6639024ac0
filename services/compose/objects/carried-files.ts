// Files next to the compose file exist only on the client, but tasks can run on any node. Small
// files are therefore uploaded as configs, and their directory structure is recorded as entries in
// a mount.
import {
  type ConfigReferenceInit,
  type ConfigSpecInit,
  type ContainerSpecInit,
  type MountInit,
  MountType,
  type ServiceSpecInit,
} from '../../../proto/index.ts'
import { fileConfigPrefix } from '../../project/carried-files.ts'
import { PAYLOAD_NAME_MAX } from '../../kinds/names.ts'
import { content } from './secrets-and-configs.ts'
import { type FileTree, type FoundFile, smallTree } from './file-tree.ts'
import { type ComposeOptions, type DeclaredObject, shortened, STACK_LABEL } from '../stack.ts'

type Configs = ReadonlyMap<string, DeclaredObject<ConfigSpecInit>>

/**
 * Maximum total size of the files uploaded with a stack. The limit exists because a deploy is a
 * single transaction.
 */
const TOTAL_MAX = 1024 * 1024
/** Maximum length of the part of a generated config name that comes from the file's path. */
const NAME_MAX = 40
/**
 * Prefix for the keys of generated configs. It cannot collide with a key from a compose file,
 * because those contain no spaces.
 */
const KEY = 'file '

export interface MountsAndConfigs {
  readonly mounts: readonly MountInit[]
  readonly configs: NonNullable<ContainerSpecInit['configs']>
}

export class CarriedFiles {
  readonly #stack: string
  readonly #options: ComposeOptions
  readonly #configs = new Map<string, DeclaredObject<ConfigSpecInit>>()
  readonly #names = new Map<string, string>()
  #bytes = 0

  constructor(stack: string, options: ComposeOptions) {
    this.#stack = stack
    this.#options = options
  }

  /** Frees the names and space of the files that no service refers to. */
  keepUsed(services: Iterable<ServiceSpecInit>): void {
    const used = this.configsOf(services)
    this.#bytes = 0
    for (const [key, config] of this.#configs)
      if (used.has(key) && !config.external) this.#bytes += config.spec.data?.length ?? 0
      else {
        this.#configs.delete(key)
        this.#names.delete(key.slice(KEY.length))
      }
  }

  /**
   * Returns the generated configs that the services refer to, indexed by key in the same way as
   * declared configs.
   */
  configsOf(services: Iterable<ServiceSpecInit>): Configs {
    const references = [...services].flatMap(({ task }) => task?.container?.configs ?? [])
    const used = new Set(references.map(({ configName }) => configName))
    return new Map([...this.#configs].filter(([, { name }]) => used.has(name)))
  }

  /**
   * Replaces a bind mount with configs, unless the files do not fit or cannot be read.
   * @param copyLinks see smallTree()
   */
  copyOf(mount: MountInit, copyLinks: boolean, skipsGit: boolean): MountsAndConfigs | undefined {
    const tree = smallTree(mount.source ?? '', this.#options, copyLinks, skipsGit)
    if (tree === undefined || !this.#fits(tree)) return undefined
    try {
      return this.#carry(mount, tree)
    } catch {
      // The path may be data on a node. If not, the error is reported when the files are uploaded.
      return undefined
    }
  }

  /** Whether the path can be sent as configs even if `.git` is included. */
  fitsWithGit(source: string): boolean {
    const tree = smallTree(source, this.#options, true, false)
    return tree !== undefined && this.#fits(tree)
  }

  #fits({ files }: FileTree): boolean {
    const added = [...files].filter(([path]) => !this.#names.has(path))
    return added.reduce((sum, [, { sizeBytes }]) => sum + sizeBytes, this.#bytes) <= TOTAL_MAX
  }

  #carry(mount: MountInit, tree: FileTree): MountsAndConfigs {
    const [source, target] = [mount.source ?? '', mount.target ?? '']
    const readOnly = mount.readOnly === true
    const configs = [...tree.files].map(([path, file]) =>
      this.#reference(path, file, target + path.slice(source.length), !readOnly),
    )
    if (tree.entries.length === 0) return { mounts: [], configs }
    const entries = tree.entries.map(each => ({
      ...each,
      path: each.path.slice(source.length + 1) || '.',
    }))
    return { mounts: [{ type: MountType.TMPFS, target, readOnly, entries }], configs }
  }

  #reference(
    path: string,
    { mode, uid, gid }: FoundFile,
    target: string,
    writable: boolean,
  ): ConfigReferenceInit {
    const configName = this.#names.get(path) ?? this.#declare(path)
    const file = { name: target, uid: String(uid), gid: String(gid), mode: mode & 0o777 }
    return { configName, file: { ...file, ...(writable && { writable }) } }
  }

  #declare(path: string): string {
    const data = this.#options.readFile?.(path) ?? new Uint8Array()
    this.#bytes += data.length
    const name = this.#freeName(path)
    const annotations = { name, labels: { [STACK_LABEL]: this.#stack } }
    this.#configs.set(KEY + path, {
      name,
      external: false,
      spec: { annotations, ...content(data) },
    })
    this.#names.set(path, name)
    return name
  }

  /**
   * Derives a config name from the path relative to the compose file, so that the name is the same
   * in every deploy.
   */
  #freeName(path: string): string {
    const directory = `${this.#options.directory ?? ''}/`
    const below = path.startsWith(directory) ? path.slice(directory.length) : path
    const words = below.replaceAll(/[^a-zA-Z0-9.]+/g, '-').slice(-NAME_MAX)
    const base = `${fileConfigPrefix(this.#stack)}${words.replaceAll(/^[-.]+|[-.]+$/g, '') || 'unnamed'}`
    const taken = new Set(this.#names.values())
    for (let count = 1; ; count++) {
      const name = shortened(count === 1 ? base : `${base}-${count}`, PAYLOAD_NAME_MAX)
      if (!taken.has(name)) return name
    }
  }
}
