import type { ConfigSpecInit, NetworkSpecInit, SecretSpecInit } from '../../proto/index.ts'
import type { CarriedFiles } from './objects/carried-files.ts'
import type { Reader } from './reader/reader.ts'
import type { ComposeOptions, Declared, HostPath, VolumeDeclaration } from './stack.ts'

/** State of the whole file that its parts need. */
export interface Context {
  /** Services that run until they have succeeded once. */
  readonly oneOffs: ReadonlySet<string>
  /** Aliases from `links:`, by service. */
  readonly linkAliases: ReadonlyMap<string, readonly string[]>
  /** Services that another one names in `volumes_from:`. */
  readonly volumeLenders: ReadonlySet<string>
  readonly carried: CarriedFiles
  /** Sources of secrets in the syntax of a build: `src=/x` or `env=NAME`. */
  readonly sources: ReadonlyMap<string, string>
  readonly services: Reader | undefined
  /** Filled while services are read. */
  readonly hostPaths: HostPath[]
  readonly stack: string
  readonly options: ComposeOptions
  readonly networks: ReadonlyMap<string, Declared<NetworkSpecInit>>
  readonly secrets: ReadonlyMap<string, Declared<SecretSpecInit>>
  readonly configs: ReadonlyMap<string, Declared<ConfigSpecInit>>
  readonly volumes: ReadonlyMap<string, Declared<VolumeDeclaration>>
}
