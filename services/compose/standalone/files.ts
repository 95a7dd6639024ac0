// Replaces a container's configs, project files and seccomp profile with bind mounts of files in
// the project directory, and lists those files.
import { posix } from 'node:path'
import { make } from '../../../proto/codec.ts'
import {
  type ConfigReference,
  type ContainerSpec,
  type FileTarget,
  type Mount,
  MountType,
  type SecretReference,
  v1,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import type { FileOwner } from '../../../runtime/private-files.ts'
import { claimOf } from '../../data/claims.ts'
import { deployedFiles, fileTarget, isBelow } from '../../project/carried-files.ts'
import { FILE_LABEL } from '../../project/project-path.ts'
import { FILE_MODE } from '../../spec/defaults.ts'
import { expandPayload } from '../../template/expand.ts'
import { SOURCE_LABEL } from '../stack.ts'
import type { ComposeMapping } from '../write/values.ts'
import { type ExportedReplica, isDataPath, type StackSnapshot } from './replicas.ts'

/** Paths are relative to the project directory. They come from the cluster, and are not checked. */
export type ExportedEntry = { readonly path: string } & (
  | { readonly kind: 'file'; readonly data: Uint8Array; readonly owner: FileOwner }
  | { readonly kind: 'directory'; readonly owner: FileOwner }
  | { readonly kind: 'link'; readonly target: string }
  | { readonly kind: 'bundle'; readonly hash: string }
  /** Created only if it is missing, because the engine cannot create it in a read-only mount. */
  | { readonly kind: 'mount point'; readonly isFile: boolean }
)

/** A file whose content the API does not return. */
export interface SuppliedFile {
  readonly path: string
  readonly content: string
  readonly owner: FileOwner
}

const READABLE: FileOwner = { uid: 0, gid: 0, mode: FILE_MODE }

export class ExportedFiles {
  readonly entries: ExportedEntry[] = []
  readonly supplied = new Map<string, SuppliedFile>()
  readonly #snapshot: StackSnapshot
  readonly #roots = new Set<string>()

  constructor(snapshot: StackSnapshot) {
    this.#snapshot = snapshot
  }

  /** Records the replica's files, and returns the container that mounts them. */
  extract(replica: ExportedReplica): ContainerSpec {
    const { container, spec, task } = replica
    const inDirectories = new Set<ConfigReference>()
    const mounts = container.mounts.map(mount => {
      const carried = mount.type === MountType.TMPFS ? deployedFiles(spec, mount.target) : undefined
      // Compose would create a missing directory, and the application would start without its data.
      const hasData = isDataPath(claimOf(mount)) && task.nodeId !== ''
      if (!carried) return hasData ? { ...mount, bindMustExist: true } : mount
      for (const config of carried.configs) inDirectories.add(config)
      return this.#addTree(replica, mount, carried.configs)
    })
    for (const config of container.configs.filter(each => !inDirectories.has(each))) {
      const target = configTarget(config)
      const path = this.#newRoot(replica, target)
      this.#addConfig(replica, config, path)
      mounts.push(bindMount(path, target, !config.file?.writable))
    }
    return {
      ...container,
      mounts,
      configs: [],
      secrets: container.secrets.map(secret => this.#addSecret(secret)),
      securityOptions: container.securityOptions.map(option => this.#addProfile(replica, option)),
    }
  }

  /** Returns undefined for a secret that no container mounts, such as a route's certificate. */
  secretDeclaration(name: string): ComposeMapping | undefined {
    const path = secretPath(name)
    return this.supplied.has(path) ? { file: `./${path}` } : undefined
  }

  #addTree(replica: ExportedReplica, mount: Mount, configs: readonly ConfigReference[]): Mount {
    const root = this.#newRoot(replica, mount.target)
    const inTree = (target: string): string => root + target.slice(mount.target.length)
    if (mount.bundle !== '') this.entries.push({ kind: 'bundle', path: root, hash: mount.bundle })
    const links: string[] = []
    for (const { path: name, linkTarget, isFile, uid, gid, mode } of mount.entries) {
      const path = name === '.' ? root : `${root}/${name}`
      // The engine would resolve a link at the root on the host.
      if (linkTarget !== '' && path !== root) {
        links.push(path)
        this.entries.push({ kind: 'link', path, target: linkTarget })
      } else if (isFile) this.entries.push({ kind: 'mount point', path, isFile })
      else this.entries.push({ kind: 'directory', path, owner: { uid, gid, mode } })
    }
    for (const config of configs) {
      const path = inTree(configTarget(config))
      if (!links.some(link => isBelow(`${path}/`, link))) this.#addConfig(replica, config, path)
    }
    const { container } = replica
    const others = [
      ...container.configs.filter(each => !configs.includes(each)).map(configTarget),
      ...container.secrets.map(({ file }) => fileTarget('secret', file)),
    ].map(target => ({ target, isFile: true }))
    for (const { target, volumeLabels } of container.mounts)
      others.push({ target, isFile: FILE_LABEL in volumeLabels })
    for (const { target, isFile } of others.filter(other => isBelow(other.target, mount.target)))
      this.entries.push({ kind: 'mount point', path: inTree(target), isFile })
    return bindMount(root, mount.target, mount.readOnly)
  }

  #addConfig(replica: ExportedReplica, reference: ConfigReference, path: string): void {
    const owner = ownerOf(reference.file)
    const data = this.#contentOf(replica, reference)
    if (typeof data !== 'string') this.entries.push({ kind: 'file', path, data, owner })
    else
      this.supplied.set(path, { path, content: `config ${reference.configName}, ${data}`, owner })
  }

  /** Returns the config as the container sees it, or the reason why that is impossible. */
  #contentOf(replica: ExportedReplica, reference: ConfigReference): Uint8Array | string {
    const { task, node, container } = replica
    const specOf = (id: string | undefined) =>
      this.#snapshot.configs.find(config => config.id === id)?.spec
    const { data, templating } = specOf(reference.configId) ?? {}
    // A stored config is never empty.
    if (!data?.length) return 'which requires the "secrets" permission'
    if (templating?.name !== 'golang') return data
    const config = (target: string): string | undefined => {
      const other = specOf(container.configs.find(({ file }) => file?.name === target)?.configId)
      return other?.data.length ? Buffer.from(other.data).toString() : undefined
    }
    try {
      const sources = { config, secret: () => undefined }
      return Buffer.from(expandPayload('', Buffer.from(data).toString(), task, node, sources))
    } catch {
      return 'whose template cannot be expanded without the secrets or configs that it includes'
    }
  }

  /** Compose ignores the owner and mode of a reference, and mounts the file as it is. */
  #addSecret(reference: SecretReference): SecretReference {
    const { secretId, secretName, file } = reference
    const stored = this.#snapshot.secrets.find(({ id }) => id === secretId)
    const name = stored?.spec?.annotations?.labels[SOURCE_LABEL] ?? secretName
    const [path, owner] = [secretPath(name), ownerOf(file)]
    const isAgreed = equal(this.supplied.get(path)?.owner ?? owner, owner)
    this.supplied.set(path, { path, content: `secret ${name}`, owner: isAgreed ? owner : READABLE })
    const plain = { name: file?.name ?? secretName, uid: '0', gid: '0', mode: FILE_MODE }
    return { ...reference, secretName: name, file: make(v1.FileTarget, plain) }
  }

  /** Compose accepts only a path. */
  #addProfile(replica: ExportedReplica, option: string): string {
    const [, profile] = /^seccomp[=:](\{.*)$/s.exec(option) ?? []
    if (profile === undefined) return option
    const path = this.#newRoot(replica, 'seccomp.json')
    this.entries.push({ kind: 'file', path, data: Buffer.from(profile), owner: READABLE })
    return `seccomp=./${path}`
  }

  /** Returns an unused path, also on a file system that ignores case. */
  #newRoot({ key }: ExportedReplica, target: string): string {
    const base = `files/${fileName(key)}/${fileName(posix.basename(target))}`
    let path = base
    for (let count = 2; this.#roots.has(path.toLowerCase()); count++) path = `${base}-${count}`
    this.#roots.add(path.toLowerCase())
    return path
  }
}

const fileName = (name: string): string => name.replaceAll(/[^\w.-]|^\.*$/g, '_')
const secretPath = (name: string): string => `secrets/${fileName(name)}`
const configTarget = ({ file, configName }: ConfigReference): string =>
  fileTarget('config', { name: file?.name || configName })

function ownerOf(file: FileTarget | null): FileOwner {
  return file ? { uid: Number(file.uid), gid: Number(file.gid), mode: file.mode } : READABLE
}

function bindMount(path: string, target: string, readOnly: boolean): Mount {
  const source = `./${path}`
  return make(v1.Mount, { type: MountType.BIND, source, target, readOnly, bindMustExist: true })
}
