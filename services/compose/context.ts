import type { ConfigSpecInit, NetworkSpecInit, SecretSpecInit } from '../../proto/index.ts'
import type { ComposeReader } from './reader/reader.ts'
import type { ComposeOptions, DeclaredObject, HostPath, VolumeDeclaration } from './stack.ts'

/** File-wide state that is needed to parse the individual sections of a compose file. */
export interface ComposeContext {
  /** Names of the one-off services, which run until they have succeeded once. */
  readonly oneOffs: ReadonlySet<string>
  /** Network aliases from `links:`, by service name. */
  readonly linkAliases: ReadonlyMap<string, readonly string[]>
  /** Names of the services that another service lists in `volumes_from:`. */
  readonly volumesFromSources: ReadonlySet<string>
  /** The top-level `secrets:` section. */
  readonly secretsSection: ComposeReader | undefined
  readonly services: ComposeReader | undefined
  /** Host paths that the services mount. The list is populated while the services are parsed. */
  readonly hostPaths: HostPath[]
  /** The services that ask for the default bridge. The set is populated likewise. */
  readonly defaultBridgeServices: Set<string>
  readonly stack: string
  readonly options: ComposeOptions
  readonly networks: ReadonlyMap<string, DeclaredObject<NetworkSpecInit>>
  readonly secrets: ReadonlyMap<string, DeclaredObject<SecretSpecInit>>
  readonly configs: ReadonlyMap<string, DeclaredObject<ConfigSpecInit>>
  readonly volumes: ReadonlyMap<string, DeclaredObject<VolumeDeclaration>>
}
