import type { Commands } from '../../tools/commands.ts'
import { isEngineNatMissing } from './diagnose.ts'
import { type HostRuleset, readRuleset } from './ruleset.ts'

const IPTABLES_ONLY: HostRuleset = { tables: [], hasEngineTable: false, natTables: [] }

/** Notices that a firewall reload has deleted the NAT rules, which only the engine can restore. */
export class EngineNat {
  readonly #commands: Commands
  /** Identifies the last ruleset that had the rules. */
  #stamp: string | undefined

  constructor(commands: Commands) {
    this.#commands = commands
  }

  /** False if the rules cannot be read. */
  async isMissing(): Promise<boolean> {
    const commands = this.#commands
    const stamp = commands.stamp?.('iptables')
    if (stamp !== undefined && stamp === this.#stamp) return false
    try {
      // The first check is cheaper, and is enough on most hosts.
      const isMissing =
        (await isEngineNatMissing(commands, IPTABLES_ONLY)) &&
        (await isEngineNatMissing(commands, await readRuleset(commands, false)))
      this.#stamp = isMissing ? undefined : stamp
      return isMissing
    } catch {
      return false
    }
  }
}
