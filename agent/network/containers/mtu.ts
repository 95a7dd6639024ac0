// Docker Engine cannot change the MTU of a network that has containers. After encryption has
// lowered a network's MTU, the agent therefore lowers it inside each container, until the engine's
// network is created again.
import pLimit from 'p-limit'
import { equal } from '../../../runtime/equal.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { Commands } from '../../tools/commands.ts'
import type { NetworkEngine } from '../engine-network.ts'
import { TIMEOUT_MS } from '../nft/own-table.ts'
import type { NetworkPlan } from '../plan/plan.ts'
import type { NetworkState, RunningContainer } from '../types.ts'
import { hasExited, inNamespace, interfaceWith } from './namespace.ts'

const CONCURRENCY = 4

export interface ContainerMtusDeps {
  readonly commands: Commands
  readonly engine: Pick<NetworkEngine, 'processOf'>
}

export class ContainerMtus {
  readonly #deps: ContainerMtusDeps
  #networks: readonly NetworkPlan[] = []
  /** For each task, the IDs of the networks on which its running container has the right MTU. */
  readonly #lowered = new Map<string, Set<string>>()
  readonly #containers = new Map<string, RunningContainer>()

  constructor(deps: ContainerMtusDeps) {
    this.#deps = deps
  }

  /** Sets the networks on which the engine gives containers too large an MTU. */
  select(networks: readonly NetworkPlan[]): void {
    this.#networks = networks
    if (networks.length === 0) this.#lowered.clear()
  }

  /** Every start, and every connection to a network, gives the container a new interface. */
  started(taskId: string): void {
    this.#lowered.delete(taskId)
  }

  /** Notices the restarts that the engine makes. Returns whether ensure() has work to do. */
  observed(taskId: string, container: RunningContainer | undefined): boolean {
    if (equal(container, this.#containers.get(taskId))) return false
    this.started(taskId)
    if (container === undefined) this.#containers.delete(taskId)
    else this.#containers.set(taskId, container)
    return container !== undefined && this.#networks.length > 0
  }

  /** Lowers the MTU of the running containers. Returns the problems by network ID. */
  async ensure({ networks, nodeId }: NetworkState): Promise<ReadonlyMap<string, string>> {
    const jobs = this.#networks.flatMap(network =>
      (networks.get(network.id)?.endpoints ?? [])
        .filter(entry => entry.nodeId === nodeId)
        .map(({ taskId, address }) => ({ network, taskId, address })),
    )
    const taskIds = new Set(jobs.map(({ taskId }) => taskId))
    for (const id of this.#lowered.keys()) if (!taskIds.has(id)) this.#lowered.delete(id)
    const problems = new Map<string, string>()
    await pLimit(CONCURRENCY).map(jobs, async ({ network: { id, name, mtu }, taskId, address }) => {
      // If the container restarts meanwhile, this set is discarded with the result.
      const lowered = this.#lowered.getOrInsertComputed(taskId, () => new Set())
      try {
        if (!lowered.has(id) && (await this.#lower(taskId, address, mtu))) lowered.add(id)
      } catch (error) {
        const problem = `failed to lower the MTU of ${address} to ${mtu}: ${messageOf(error)}`
        problems.set(id, `network ${name}: ${problem}`)
      }
    })
    return problems
  }

  /** @returns false if no running container has the address */
  async #lower(taskId: string, address: string, mtu: number): Promise<boolean> {
    const { commands, engine } = this.#deps
    const pid = await engine.processOf(taskId)
    if (pid === undefined) return false
    const link = await interfaceWith(commands, pid, address)
    if (link === undefined) return false
    if (link.mtu <= mtu) return true
    const argv = inNamespace(pid, 'ip', 'link', 'set', 'dev', link.name, 'mtu', String(mtu))
    const { code, stderr } = await commands.run(argv, undefined, TIMEOUT_MS)
    if (code !== 0 && !hasExited(stderr)) throw new Error(stderr.trim().slice(0, 200))
    return code === 0
  }
}
