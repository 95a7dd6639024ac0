import { hash } from 'node:crypto'
import type {
  CheckpointSettings,
  ConfigSpecInit,
  ContainerSpecInit,
  MountInit,
  NetworkSpecInit,
  SecretSpecInit,
  ServiceSpecInit,
  StackBackupSettings,
} from '../../proto/index.ts'
import { OBJECT_NAME_MAX } from '../kinds/names.ts'
import type { CiphertextUse } from './file/diagnostics.ts'
import type { ComposeVariables } from './file/interpolate.ts'
import type { VolumePolicy } from '../backup/volume-policy.ts'
import type { Remark } from '../stack/remarks.ts'

export { STACK_LABEL } from '../project/compose-project.ts'

/** Label that holds the image name as written in the compose file. */
export const IMAGE_LABEL = 'com.docker.stack.image'
/**
 * Label that holds the declared name of a secret or config. Each stored version has a different
 * name.
 */
export const SOURCE_LABEL = 'skein.stack.source'
/**
 * Label on a named volume that replaces an anonymous volume shared through `volumes_from`. Its
 * value is the name of the owning service.
 */
export const ANONYMOUS_LABEL = 'io.skein.anonymous-volume-of'

/**
 * Returns a service's name in the cluster, which must be a valid hostname. Compose is more
 * permissive (it allows dots, trailing separators and any length), so the original name is retained
 * as a network alias.
 */
export function serviceName(stack: string, key: string): string {
  return shortened(
    withoutTrailingSeparators(`${stack}_${key.replaceAll('.', '-')}`),
    OBJECT_NAME_MAX,
  )
}

const DIGEST_LENGTH = 8
/**
 * Length of the prefix that is retained when a name is shortened. It is short enough that the
 * suffixes for hook jobs and secret versions can be appended without truncating the digest.
 */
const KEPT_LENGTH = 45

/**
 * Shortens an overlong name by replacing its end with a digest, which keeps shortened names
 * distinct.
 */
export function shortened(name: string, lengthMax: number): string {
  if (name.length <= lengthMax) return name
  const digest = hash('sha256', name).slice(0, DIGEST_LENGTH)
  return `${name.slice(0, KEPT_LENGTH)}-${digest}`
}

/** Removes trailing separators, because names in the cluster must end with a letter or digit. */
export function withoutTrailingSeparators(name: string): string {
  return name.replace(/[-_.]+$/, '')
}

export function mountsOf(spec: ServiceSpecInit | null | undefined): readonly MountInit[] {
  return spec?.task?.container?.mounts ?? []
}

export function withContainer(spec: ServiceSpecInit, changes: ContainerSpecInit): ServiceSpecInit {
  return { ...spec, task: { ...spec.task, container: { ...spec.task?.container, ...changes } } }
}

/**
 * An object that a compose file declares or marks as external. `name` is the object's name in the
 * cluster.
 */
export type DeclaredObject<S> =
  | { readonly name: string; readonly external: true }
  | { readonly name: string; readonly external: false; readonly spec: S }

export interface VolumeDeclaration {
  readonly driver: string
  readonly options: Readonly<Record<string, string>>
  readonly labels: Readonly<Record<string, string>>
  /** The backup and failover policy. Undefined if the volume has no `x-skein` section. */
  readonly policy?: VolumePolicy
}

/** A bind mount whose source is in or near the project directory. */
export interface HostPath {
  /** The path relative to the project directory, such as `./data`. */
  readonly name: string
  /** Whether the compose file specifies an absolute path. */
  readonly isAbsolute: boolean
  /** The service's name in the cluster. */
  readonly service: string
  readonly source: string
  readonly target: string
}

/** An entry of the top-level `x-skein.paths` section. */
export interface PathSettings {
  /** Whether the path is data or project files. By default, this depends on how it is mounted. */
  readonly kind?: 'data' | 'files'
  /** Whether a deploy replaces the files in the data with the client's versions. */
  readonly sync: boolean
}

/** A `build:` section. */
export interface ComposeBuild {
  /** The service's name as written in the compose file. */
  readonly service: string
  /** The section's location, formatted as `file:line:column: path`. */
  readonly place: string
  readonly image: string
  /**
   * Whether the compose file specifies an image name. If not, the image exists only after a build.
   */
  readonly isNamed: boolean
  /** A directory, or the URL of a repository or archive. */
  readonly context: string
  /** The `docker buildx build` arguments derived from the `build:` section. */
  readonly flags: readonly string[]
  /** The values of secrets that `flags` refers to by the name of an environment variable. */
  readonly env?: Readonly<Record<string, string>>
  /** The Dockerfile's text, if the compose file contains it. */
  readonly dockerfile: string | undefined
}

/** The stack that a compose file describes. Maps are keyed by the names within the file. */
export interface Stack {
  readonly name: string
  /**
   * The `name:` as written in the compose files. Set only if it is a valid stack name but was
   * changed by normalization (for example `MyApp`).
   */
  readonly writtenName?: string
  /**
   * The value of `x-skein.atomic`. If true, a failure in one service rolls back the whole stack.
   */
  readonly isAtomic: boolean
  /** The value of `x-skein.checkpoint`, if the file has the key. */
  readonly checkpointSettings?: CheckpointSettings
  readonly services: ReadonlyMap<string, ServiceSpecInit>
  /** The networks used by the stack's services, including the `default` network. */
  readonly networks: ReadonlyMap<string, DeclaredObject<NetworkSpecInit>>
  readonly secrets: ReadonlyMap<string, DeclaredObject<SecretSpecInit>>
  readonly configs: ReadonlyMap<string, DeclaredObject<ConfigSpecInit>>
  readonly volumes: ReadonlyMap<string, DeclaredObject<VolumeDeclaration>>
  readonly builds: readonly ComposeBuild[]
  readonly hostPaths: readonly HostPath[]
  /** What only inactive profiles have, such as `service shop_debug` and `network shop_tools`. */
  readonly inactiveObjects?: readonly string[] | undefined
  /** The cluster's names of the services that ask for the engine's default bridge. */
  readonly defaultBridgeServices?: readonly string[]
  /** The value of `x-skein.backup`. */
  readonly backupSettings?: StackBackupSettings | undefined
  /** The settings in `x-skein.paths`, keyed by HostPath.name. */
  readonly pathSettings: ReadonlyMap<string, PathSettings>
  /**
   * Source positions of services, networks, secrets and configs, keyed by kind and name in the
   * cluster (for example `service shop_web`).
   */
  readonly places: ReadonlyMap<string, string>
  /**
   * Warnings about settings that were accepted but have no effect, formatted as `file:line:column:
   * …`.
   */
  readonly warnings: readonly string[]
  /** The warnings that a deploy only counts if the last deploy had them too. */
  readonly remarks: readonly Remark[]
  /** A message for each variable that was replaced with an empty string, formatted likewise. */
  readonly unsetVariables: readonly string[]
  /** The compose files that were read, including those of `include` and `extends`. */
  readonly fileNames: readonly string[]
  /** These are also warnings. A deploy rejects those that are new. */
  readonly ciphertexts: readonly CiphertextUse[]
}

/** One of the files to merge. */
export interface ComposeText {
  /** The file name to show in error messages. */
  readonly fileName: string
  readonly text: string
}

/** A local file or directory on the machine that reads the compose files. */
export type FoundPath =
  | {
      readonly kind: 'file'
      readonly sizeBytes: number
      /** The permissions and ownership that the file has in the container. */
      readonly mode: number
      readonly uid: number
      readonly gid: number
    }
  | {
      readonly kind: 'folder'
      readonly names: readonly string[]
      /** Symlink targets, keyed by entry name. If omitted, there are no symlinks. */
      readonly links?: ReadonlyMap<string, string>
      /** The directory's mode. Defaults to 0755, with root as the owner. */
      readonly mode?: number
      readonly uid?: number
      readonly gid?: number
    }
  | { readonly kind: 'other' }

/** A secret or config whose content is not in the compose file. */
export interface ExternalContent {
  readonly stack: string
  readonly kind: 'secret' | 'config'
  /** The declared name in the cluster. */
  readonly name: string
  /** The variable that holds the content. Undefined if a file holds it. */
  readonly variable: string | undefined
}

/** Decrypts files that are encrypted with SOPS. */
export interface FileDecryptor {
  /**
   * Returns `bytes` itself if the file is not encrypted. Throws if another tool encrypted it.
   * @param remedy is appended to the error message
   */
  decrypt(name: string, bytes: Uint8Array, remedy?: string): Uint8Array
  /** Removes the values that have been decrypted from an error or warning. */
  conceal(message: string): string
}

export interface ComposeOptions {
  /**
   * The file name to show in error messages. If it is absolute, relative paths are resolved against
   * its directory.
   */
  readonly fileName: string
  /**
   * Variables used for `${VAR}` interpolation and for environment keys that are listed without a
   * value.
   */
  readonly env: ComposeVariables
  /** The stack's name. Defaults to the `name:` key in the compose file. */
  readonly projectName?: string
  /** The stack name to use if neither `projectName` nor the file specifies one. */
  readonly defaultName?: string
  /**
   * If true, resolves names in the same way as releases that used log format 4 or earlier, in order
   * to find the data of stacks deployed by those releases (see `existing-names.ts`). The result is
   * never deployed.
   */
  readonly legacy?: boolean
  /**
   * Existing volume names and host paths that already hold the stack's data. They are used instead
   * of the names and paths in the compose files.
   */
  readonly keptSources?: ReadonlyMap<string, string>
  /** The active profiles; `*` activates all of them. By default, no profile is active. */
  readonly profiles?: readonly string[]
  /**
   * Absolute base directory for relative paths. Default: the directory of an absolute `fileName`.
   */
  readonly directory?: string
  /**
   * Reads an env file or the source file of a secret or config. The path is absolute if the base
   * directory is known. May throw.
   */
  readonly readFile?: (path: string) => Uint8Array
  readonly storedVariables?: StoredVariables
  /** Decrypts the files whose content becomes a value, but not those that are mounted. */
  readonly decryptor?: FileDecryptor
  /** Whether a compose file or a file of variables was decrypted. If so, neither is stored. */
  readonly hasDecryptedInput?: boolean
  /**
   * Returns the name of a stored secret or config to use instead of reading the content. If this is
   * set, content is never read from files.
   */
  readonly storedName?: (content: ExternalContent) => string | undefined
  /** Returns information about an absolute path, or undefined if it does not exist. */
  readonly findPath?: (path: string) => FoundPath | undefined
}

/** The variables of a Git link, which supply the env files that a repository does not contain. */
export interface StoredVariables {
  readonly values: ReadonlyMap<string, string>
  /** Whether they replace the env file at this absolute path if it is missing. */
  standsFor(path: string, isRequired: boolean): boolean
}
