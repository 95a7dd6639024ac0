import { MountType, type Network, type ServiceSpec } from '../../../proto/index.ts'
import { specName } from '../../kinds/object-names.ts'
import { serviceName } from '../stack.ts'
import type { ComposeMapping } from './values.ts'
import { certificateSecrets } from '../../routes/claims.ts'

/** Maps cluster objects to their keys in an exported compose file. */
export class ComposeKeyMap {
  readonly stack: string
  readonly #networks: ReadonlyMap<string, string>
  /** Maps each service's name in the cluster to its key in the compose file. */
  readonly #services: ReadonlyMap<string, string>
  /** Names of all objects that the services refer to. */
  readonly #used: ReadonlySet<string>

  constructor(stack: string, specs: readonly ServiceSpec[], networks: readonly Network[]) {
    this.stack = stack
    this.#networks = new Map(networks.map(({ id, spec }) => [id, specName(spec) || id]))
    const attachments = specs.flatMap(({ task }) => task?.networks ?? [])
    // A compose key such as `app.internal` differs from the service's name in the cluster, but it
    // can be recovered from the network aliases.
    const aliases = attachments.flatMap(each => each.aliases)
    this.#services = new Map(aliases.toReversed().map(key => [serviceName(stack, key), key]))
    const containers = specs.flatMap(({ task }) => task?.container ?? [])
    this.#used = new Set([
      ...attachments.map(({ target }) => this.networkName(target)),
      ...specs.flatMap(certificateSecrets).map(({ secretName }) => secretName),
      ...containers.flatMap(({ mounts, secrets, configs }) => [
        ...mounts.flatMap(({ type, source }) => (type === MountType.VOLUME ? source : [])),
        ...secrets.map(({ secretName }) => secretName),
        ...configs.map(({ configName }) => configName),
      ]),
    ])
  }

  service(name: string): string {
    return this.#services.get(name) ?? this.#withoutPrefix(name)
  }

  /**
   * Returns the name without the stack prefix, unless that would collide with the name of another
   * object.
   */
  key(name: string): string {
    const short = this.#withoutPrefix(name)
    return this.#used.has(short) ? name : short
  }

  /** Returns a `name:` entry for an object whose name cannot be derived from its key. */
  given(name: string): ComposeMapping {
    return this.key(name) === name ? { name } : {}
  }

  network(id: string): string {
    return this.key(this.networkName(id))
  }

  networkName(id: string): string {
    return this.#networks.get(id) ?? id
  }

  #withoutPrefix(name: string): string {
    return name.startsWith(`${this.stack}_`) ? name.slice(this.stack.length + 1) : name
  }
}
