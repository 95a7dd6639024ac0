import type { Clock } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import type { Commands } from '../../tools/commands.ts'
import { missingRules, removalCommands } from './amendments.ts'
import { readRuleset } from './ruleset.ts'

/** firewall-cmd is slow to start, and it waits while firewalld is reloading. */
const TIMEOUT_MS = 30_000
/** Pause before the next attempt at a change that has failed twice in a row. */
const RETRY_MS = 60_000

export interface HostFirewallDeps {
  readonly clock: Clock
  readonly log: Log
  readonly commands: Commands
}

interface Failure {
  readonly problem: string
  readonly retryAtMs: number
}

/**
 * Maintains the rules for Skein's internal traffic in the host's firewall: ufw, firewalld, or any
 * iptables or nftables ruleset that denies by default.
 */
export class HostFirewall {
  readonly #deps: HostFirewallDeps
  /** Failed changes by firewall name. A first failure has no problem text; see #amend(). */
  #failures: ReadonlyMap<string, Failure> = new Map()
  /** Identifies the last ruleset in which no rule was missing. */
  #complete: { readonly stamp: string; readonly withIpv6: boolean } | undefined

  constructor(deps: HostFirewallDeps) {
    this.#deps = deps
  }

  /**
   * Adds the rules that are missing, for example after the firewall was enabled or reloaded.
   * @param withIpv6 whether any of the node's networks has IPv6 addresses
   * @throws Error if the rules cannot be read
   */
  async ensure(withIpv6: boolean): Promise<void> {
    const stamp = this.#deps.commands.stamp?.('iptables')
    if (this.#complete?.withIpv6 === withIpv6 && this.#complete.stamp === stamp) return
    // A listing that fails looks like a host without a firewall.
    let isWhole = true
    const run: Commands['run'] = async (...call) => {
      const result = await this.#deps.commands.run(...call)
      isWhole &&= result.code === 0
      return result
    }
    const missing = missingRules(await readRuleset({ run }, withIpv6))
    this.#complete =
      stamp !== undefined && isWhole && missing.length === 0 ? { stamp, withIpv6 } : undefined
    const failures = new Map<string, Failure>()
    for (const { firewall, commands } of missing) {
      const failure = await this.#amend(firewall, commands)
      if (failure !== undefined) failures.set(firewall, failure)
    }
    this.#failures = failures
  }

  /** Describes the firewalls that Skein has failed to change. */
  problems(): readonly string[] {
    return [...this.#failures.values()].map(({ problem }) => problem).filter(text => text !== '')
  }

  /**
   * Removes Skein's rules, including those that an earlier run of the daemon added.
   * @throws Error with the first failure, after trying all rules
   */
  async remove(): Promise<void> {
    const errors: unknown[] = []
    for (const argv of removalCommands(await readRuleset(this.#deps.commands, true)))
      await this.#run(argv).catch((error: unknown) => errors.push(error))
    this.#failures = new Map()
    if (errors.length > 0) throw errors[0]
  }

  async #amend(
    firewall: string,
    commands: readonly (readonly string[])[],
  ): Promise<Failure | undefined> {
    const { clock, log } = this.#deps
    const last = this.#failures.get(firewall)
    if (last !== undefined && clock.monotonic() < last.retryAtMs) return last
    try {
      for (const argv of commands) await this.#run(argv)
      log.info("network: added rules for internal traffic to the host's firewall", { firewall })
      return undefined
    } catch (error) {
      // A change fails if the firewall reloads at the same time, so report only a repeated failure.
      if (last === undefined) return { problem: '', retryAtMs: 0 }
      const problem = `cannot add the rules for container networks to ${firewall} (${messageOf(error)}); run "skein doctor" on this node to see the rules to add`
      return { problem, retryAtMs: clock.monotonic() + RETRY_MS }
    }
  }

  async #run(argv: readonly string[]): Promise<void> {
    const { code, stderr } = await this.#deps.commands.run(argv, undefined, TIMEOUT_MS)
    if (code !== 0) throw new Error(`${argv[0]}: ${stderr.trim().split('\n')[0]?.slice(0, 200)}`)
  }
}
