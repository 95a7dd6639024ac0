import type { Task } from '../../../proto/index.ts'
import { failedPrecondition, messageOf, StatusError } from '../../../runtime/errors.ts'
import { isSealedTask } from '../../../services/seal/constraint.ts'
import { isStandalone } from '../../../services/task/task.ts'
import type { Commands } from '../../tools/commands.ts'
import { ManagedNftTable } from '../nft/own-table.ts'
import type { NetworkPlan } from '../plan/plan.ts'
import { guardBridge } from './bridge-guard.ts'
import { SEALED_TABLE, sealedTable } from './rules.ts'

const REQUIREMENTS =
  'sealed networks require tc (from iproute2 or iproute-tc), nftables 0.9.7, and Linux 5.10 with the cls_bpf module'

export interface SealResult {
  /** The networks that no container may join, by ID. */
  readonly failed: ReadonlyMap<string, StatusError>
  /** The IDs of the networks for which something was missing. */
  readonly changed: readonly string[]
  /** Why the rules of removed networks are still in the kernel. */
  readonly problems: readonly string[]
}

/** Keeps the node's sealed networks closed. */
export class NetworkSeals {
  readonly #commands: Commands
  readonly #table: ManagedNftTable

  constructor(commands: Commands) {
    this.#commands = commands
    this.#table = new ManagedNftTable(commands, 'ip', SEALED_TABLE)
  }

  /** Seals those of the networks that need it, whose bridges must exist. Never throws. */
  async apply(networks: readonly NetworkPlan[]): Promise<SealResult> {
    const sealed = networks.filter(network => network.sealed)
    const failed = new Map<string, StatusError>()
    const changed = new Set<string>()
    const problems: string[] = []
    const fail = ({ id, name }: NetworkPlan, cause: unknown): void => {
      const message = `network ${name}: failed to seal it: ${messageOf(cause)}; ${REQUIREMENTS}`
      failed.set(id, new StatusError('FailedPrecondition', message, { cause }))
    }
    for (const network of sealed)
      try {
        if (await guardBridge(this.#commands, network.bridge)) changed.add(network.id)
      } catch (error) {
        fail(network, error)
      }
    try {
      const differences = await this.#table.apply(sealedTable(sealed))
      if (differences.length > 0) for (const { id } of sealed) changed.add(id)
    } catch (error) {
      for (const network of sealed) fail(network, error)
      if (sealed.length === 0) problems.push(`firewall: ${messageOf(error)}`)
    }
    return { failed, changed: [...changed], problems }
  }
}

/**
 * Rejects a container that would be a way out of a sealed network.
 * @param networks the plans of the task's cluster networks
 * @throws StatusError FailedPrecondition
 */
export function requireSealedTask(task: Task, networks: readonly NetworkPlan[]): void {
  const sealed = networks.find(network => network.sealed)
  if (sealed === undefined && networks[0] && isSealedTask(task))
    throw failedPrecondition(
      `the task belongs to a sealed copy, but the managers have not sealed network ${networks[0].name}; upgrade them`,
    )
  if (sealed === undefined) return
  // After a reboot, the engine could start it on a bridge that the agent has not sealed yet.
  if (isStandalone(task))
    throw failedPrecondition(
      `network ${sealed.name} is sealed, so a standalone container cannot join it; use: skein run SERVICE`,
    )
  const open = networks.find(network => !network.sealed) ?? task.localNetworks[0]
  if (open !== undefined)
    throw failedPrecondition(
      `network ${sealed.name} is sealed, so its containers cannot also join network ${open.name}`,
    )
}
