import pLimit from 'p-limit'
import { SetMap } from '../../../runtime/collections.ts'
import type { LocalNetwork, Task } from '../../../proto/index.ts'
import { StatusError, hasCode, toStatusError } from '../../../runtime/errors.ts'
import { localNetworkName } from '../../../services/net/local.ts'
import type { EngineAttachment } from '../../network/types.ts'
import { type Engine, del, get, post } from './engine.ts'
import { NETWORK_ID_LABEL } from '../../../services/net/label.ts'

/** The fields of the GET /networks response that Skein uses. */
interface NetworkListEntry {
  readonly Name: string
  readonly ConfigOnly?: boolean
  readonly ConfigFrom?: { readonly Network: string }
  readonly Labels?: Readonly<Record<string, string>> | null
}

/** Names of the engine's networks that were not created by the cluster. */
export interface EngineNetworks {
  /** Networks created with `--config-only`. */
  readonly configurations: readonly string[]
  /**
   * Networks that users created directly on the engine. They are available only to containers on
   * this node.
   */
  readonly own: readonly string[]
}

/** The predefined networks that exist on every engine. */
const PREDEFINED_NETWORKS: readonly string[] = ['bridge', 'host', 'none']

/**
 * Manages node-local networks: macvlan, ipvlan and bridge. The engine creates each network from a
 * configuration that an administrator has set up with `docker network create --config-only`. A
 * network is created for the first task that uses it on the node, and removed after the last one.
 */
export class LocalNetworks {
  readonly #engine: Pick<Engine, 'call' | 'find'>
  /**
   * IDs of the tasks that need each network, by network name. This covers only tasks that this
   * process has prepared; the engine itself tracks which running containers use a network.
   */
  readonly #users = new SetMap<string>()
  /**
   * Runs changes one at a time, so that a network is not removed between its lookup and its use.
   */
  readonly #mutex = pLimit(1)

  constructor(engine: Pick<Engine, 'call' | 'find'>) {
    this.#engine = engine
  }

  /**
   * Creates the task's local networks.
   * @throws StatusError if the engine rejects a network; the message identifies the network
   */
  async join(task: Task): Promise<readonly EngineAttachment[]> {
    const attachments: EngineAttachment[] = []
    for (const network of task.localNetworks) {
      const name = localNetworkName(network)
      this.#users.add(name, task.id)
      await this.#mutex(() => this.#ensure(name, network))
      attachments.push(attachmentOf(network, name, task.serviceName))
    }
    return attachments
  }

  /** Removes the task's local networks unless other tasks are using them. */
  async leave(task: Task): Promise<void> {
    for (const network of task.localNetworks) {
      const name = localNetworkName(network)
      this.#users.remove(name, task.id)
      await this.#mutex(() => this.#drop(name))
    }
  }

  async listed(): Promise<EngineNetworks> {
    const listed = await this.#engine.call<readonly NetworkListEntry[]>(
      get('list networks', '/networks'),
    )
    const names = (isWanted: (network: NetworkListEntry) => boolean): readonly string[] =>
      listed
        .filter(isWanted)
        .map(network => network.Name)
        .sort()
    return {
      configurations: names(network => network.ConfigOnly === true),
      own: names(
        ({ Name, ConfigOnly, ConfigFrom, Labels }) =>
          ConfigOnly !== true &&
          (ConfigFrom?.Network ?? '') === '' &&
          Labels?.[NETWORK_ID_LABEL] === undefined &&
          !PREDEFINED_NETWORKS.includes(Name),
      ),
    }
  }

  async #ensure(name: string, network: LocalNetwork): Promise<void> {
    const path = `/networks/${encodeURIComponent(name)}`
    if (await this.#engine.find(get('inspect network', path))) return
    const body = {
      Name: name,
      Driver: network.driver,
      CheckDuplicate: true,
      Internal: network.internal,
      // The engine does not allow ConfigFrom to be combined with any other setting, not even
      // labels.
      ConfigFrom: { Network: network.configFrom },
    }
    try {
      await this.#engine.call(post('create network', '/networks/create', { body }))
    } catch (error) {
      const { code, message } = toStatusError(error)
      throw new StatusError(
        code,
        `network ${network.name}: the engine failed to create it from configuration ${network.configFrom}: ${message}`,
        { cause: error },
      )
    }
  }

  async #drop(name: string): Promise<void> {
    if (this.#users.has(name)) return
    const path = `/networks/${encodeURIComponent(name)}`
    try {
      await this.#engine.find(del('remove network', path))
    } catch (error) {
      // Ignore these errors: they mean that containers started by an earlier agent process still
      // use the network.
      if (!hasCode(error, 'PermissionDenied', 'AlreadyExists')) throw error
    }
  }
}

/**
 * Builds the attachment for a local network. The engine assigns the IP and MAC addresses, and its
 * embedded DNS server resolves the service name, on this node only.
 */
function attachmentOf(
  { networkId, aliases, driverOptions }: LocalNetwork,
  engineNetwork: string,
  service: string,
): EngineAttachment {
  return {
    networkId,
    engineNetwork,
    address: '',
    mac: '',
    aliases: [service, ...aliases],
    driverOptions,
  }
}
