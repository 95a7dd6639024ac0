// Address invariants: no task address, gateway address, virtual IP or VXLAN ID is assigned twice.
import { type Network, type Service, type Task, TaskState } from '../../proto/index.ts'
import { isTerminal, observedState, taskName } from '../../services/task/task.ts'
import { addressFor } from '../../services/template/expand.ts'
import { same } from './history.ts'
import { slotOf } from './slots.ts'
import { VirtualIps } from './vips.ts'

interface Holder {
  readonly taskId: string
  /**
   * The task's slot. Tasks may share an address only if they are in the same slot and it is that
   * slot's fixed address, or the successor waits. promises/overlap.ts checks that they take turns.
   */
  readonly slot: string
  readonly fixed: boolean
}

export class Addresses {
  readonly #networks: ReadonlyMap<string, Network>
  readonly #fail: (what: string) => void
  /** The tasks that use each address, keyed by `network/address` and then by task ID. */
  readonly #holders = new Map<string, Map<string, Holder>>()
  readonly #virtualIps: VirtualIps
  /** The slot that keeps each address, keyed by `network/address`. */
  readonly #members = new Map<string, string>()

  constructor(networks: ReadonlyMap<string, Network>, fail: (what: string) => void) {
    this.#networks = networks
    this.#fail = fail
    this.#virtualIps = new VirtualIps(networks)
  }

  /**
   * Clears the record of released addresses, because a new allocator has no record of them either.
   */
  forget(): void {
    this.#virtualIps.forget()
  }

  service(before: Service | undefined, after: Service | undefined): void {
    this.#judge(this.#virtualIps.changed(before, after))
    for (const { networkId, address } of after?.endpoint?.virtualIps ?? [])
      for (const { taskId } of this.#holders.get(`${networkId}/${address}`)?.values() ?? [])
        this.#judge(this.#virtualIps.fault(`${networkId}/${address}`, `held by ${taskId}`))
    for (const { networkId, address } of before?.identities?.addresses ?? [])
      this.#members.delete(`${networkId}/${address}`)
    for (const { networkId, address, slot } of after?.identities?.addresses ?? []) {
      const [key, member] = [`${networkId}/${address}`, `${after?.id}/${slot}`]
      const rival = this.#members.get(key)
      if (rival) this.#fail(`address ${key} is kept by the members ${member} and ${rival}`)
      this.#judge(this.#virtualIps.fault(key, `kept by member ${member}`))
      this.#members.set(key, member)
    }
  }

  task(before: Task | undefined, after: Task | undefined): void {
    const held = before !== undefined && !isTerminal(observedState(before))
    const holds = after !== undefined && !isTerminal(observedState(after))
    if (held && holds && same(before.networks, after.networks)) return
    for (const { networkId, address } of before?.networks ?? [])
      this.#holders.get(`${networkId}/${address}`)?.delete(before?.id ?? '')
    if (holds) this.#take(after)
  }

  #take(task: Task): void {
    for (const { networkId, address } of task.networks) {
      const key = `${networkId}/${address}`
      const wanted = task.spec?.networks.find(({ target }) => target === networkId)
      const member = this.#members.get(key)
      if (member && member !== `${task.serviceId}/${task.slot}`)
        this.#fail(`address ${key} is kept by member ${member} and held by task ${taskName(task)}`)
      const fixed =
        member !== undefined ||
        (wanted !== undefined && addressFor(wanted, Math.max(1, task.slot)) === address)
      const slot = slotOf(task)
      const waits = task.desiredState === TaskState.READY
      const holders = this.#holders.get(key) ?? new Map<string, Holder>()
      const rival = [...holders.values()].find(
        holder => holder.slot !== slot || !(fixed || holder.fixed || waits),
      )
      if (rival)
        this.#fail(
          `address ${key} is held by task ${taskName(task)} (${task.id}) and by ${rival.taskId}`,
        )
      const gateway = this.#networks.get(networkId)?.gateways.find(g => g.address === address)
      if (gateway)
        this.#fail(
          `address ${key} is held by task ${taskName(task)} and as gateway of ${gateway.nodeId}`,
        )
      this.#judge(this.#virtualIps.fault(key, `held by task ${taskName(task)}`))
      this.#holders.set(key, holders.set(task.id, { taskId: task.id, slot, fixed }))
    }
  }

  /** Checks the VNIs and gateways of all networks. Called when any network has changed. */
  networks(): void {
    const vnis = new Map<number, string>()
    for (const network of this.#networks.values()) {
      const { id, vni } = network
      this.#judge(this.#virtualIps.gatewayFault(network))
      const other = vni === 0 ? undefined : vnis.get(vni)
      if (other !== undefined) this.#fail(`VNI ${vni} is held by networks ${other} and ${id}`)
      vnis.set(vni, id)
      this.#gateways(network)
    }
  }

  #gateways({ id, gateways }: Network): void {
    for (const { nodeId, address } of gateways) {
      const [holder] = this.#holders.get(`${id}/${address}`)?.values() ?? []
      if (holder)
        this.#fail(
          `address ${id}/${address} is the gateway of ${nodeId} and held by ${holder.taskId}`,
        )
      if (gateways.some(g => g.address === address && g.nodeId !== nodeId))
        this.#fail(`address ${id}/${address} is the gateway of two nodes`)
    }
  }

  #judge(fault: string | undefined): void {
    if (fault !== undefined) this.#fail(fault)
  }
}
