import type Dockerode from 'dockerode'
import type { EngineNetwork, NetworkEngine } from '../../../agent/network/engine-network.ts'
import { StatusError } from '../../../runtime/errors.ts'

/** An in-memory model of an engine's networks. */
export class EngineModel implements NetworkEngine {
  readonly networks = new Map<string, EngineNetwork>()
  /** Container PIDs by task ID. */
  readonly processes = new Map<string, number>()
  readonly inUse = new Set<string>()
  created: Dockerode.NetworkCreateOptions[] = []
  isDown = false
  listings = 0
  /** Every call waits for the result of this function. */
  delay: (() => Promise<void>) | undefined
  #next = 1

  constructor() {
    for (const name of ['bridge', 'host', 'none']) this.add({ name })
  }

  add(init: Partial<EngineNetwork>): string {
    const id = `engine-${this.#next++}`
    const empty = {
      name: id,
      internal: false,
      options: {},
      labels: {},
      subnet: '',
      gateway: '',
      range: '',
      ipv6Subnet: '',
      ipv6Gateway: '',
    }
    this.networks.set(id, { ...empty, ...init, id })
    return id
  }

  async list(): Promise<readonly EngineNetwork[]> {
    this.listings += 1
    await this.#up()
    return [...this.networks.values()]
  }

  async users(id: string): Promise<number> {
    await this.#up()
    return this.inUse.has(id) ? 1 : 0
  }

  async create(options: Dockerode.NetworkCreateOptions): Promise<string> {
    await this.#up()
    if ([...this.networks.values()].some(network => network.name === options.Name))
      throw new StatusError('AlreadyExists', `network with name ${options.Name} already exists`)
    this.created.push(options)
    const [ipam, ipv6] = options.IPAM?.Config ?? []
    return this.add({
      name: options.Name,
      internal: options.Internal === true,
      options: options.Options ?? {},
      labels: options.Labels ?? {},
      subnet: ipam?.Subnet ?? '',
      gateway: ipam?.Gateway ?? '',
      range: ipam?.IPRange ?? '',
      ipv6Subnet: ipv6?.Subnet ?? '',
      ipv6Gateway: ipv6?.Gateway ?? '',
    })
  }

  async remove(id: string): Promise<void> {
    await this.#up()
    if (this.inUse.has(id))
      throw new StatusError('PermissionDenied', 'network has active endpoints')
    this.networks.delete(id)
  }

  async processOf(taskId: string): Promise<number | undefined> {
    await this.#up()
    return this.processes.get(taskId)
  }

  async #up(): Promise<void> {
    await this.delay?.()
    if (this.isDown) throw new StatusError('Unavailable', 'connect ENOENT /var/run/docker.sock')
  }
}
