import pLimit from 'p-limit'
import { decodeUtf8 } from '../runtime/decode.ts'
import { messageOf } from '../runtime/errors.ts'
import type { Fs } from '../runtime/fs.ts'
import type { Log } from '../runtime/log.ts'
import type { Random } from '../runtime/random.ts'

/**
 * Managers are weighted as in Docker Swarm: each success or failure moves a manager's weight
 * halfway towards ±10, and weights are clamped to ±256.
 */
const OBSERVATION = 10
const LIMIT = 256

export interface RemotesDeps {
  readonly fs: Fs
  readonly log: Log
  readonly random: Random
  readonly path: string
  /** Manager addresses that the operator passed to `join` or set in the configuration. */
  readonly addresses: readonly string[]
}

/**
 * Tracks the known managers, weighted by recent connection success, and the leader address from the
 * most recent redirect. The addresses are persisted on disk.
 */
export class Remotes {
  readonly #deps: RemotesDeps
  #weights = new Map<string, number>()
  #leader: string | undefined
  /** Serializes writes, because concurrent writes would use the same temporary file. */
  readonly #mutex = pLimit(1)

  constructor(deps: RemotesDeps) {
    this.#deps = deps
    for (const address of deps.addresses) this.#add(address)
  }

  /** Adds the managers that a previous agent process saved. */
  async load(): Promise<void> {
    const { fs, log, path } = this.#deps
    try {
      const bytes = await fs.read(path)
      if (!bytes) return
      const parsed: unknown = JSON.parse(decodeUtf8(bytes))
      if (!Array.isArray(parsed)) throw new Error('not a list')
      for (const address of parsed) if (typeof address === 'string') this.#add(address)
    } catch (error) {
      log.error('ignoring corrupt manager list', { file: path, error: messageOf(error) })
    }
  }

  addresses(): readonly string[] {
    return [...this.#weights.keys()]
  }

  /**
   * Replaces the list of managers. An empty list is ignored, because it would disconnect the node
   * permanently.
   */
  async replace(listed: readonly string[]): Promise<void> {
    const addresses = listed.filter(address => address !== '')
    if (addresses.length === 0) return
    const before = this.addresses()
    this.#weights = new Map(addresses.map(address => [address, this.#weights.get(address) ?? 0]))
    if (before.length === addresses.length && before.every(known => this.#weights.has(known)))
      return
    await this.#mutex(() => this.#deps.fs.write(this.#deps.path, JSON.stringify(this.addresses())))
  }

  /** Makes the next session connect to the leader address that a manager returned in a redirect. */
  follow(leader: string): void {
    if (leader === '') return
    this.#leader = leader
    this.#add(leader)
  }

  /** Records whether an attempt to open a session with `address` succeeded. */
  observe(address: string, good: boolean): void {
    const weight = this.#weights.get(address)
    if (weight === undefined) return
    const moved = (weight + (good ? OBSERVATION : -OBSERVATION)) / 2
    this.#weights.set(address, Math.max(-LIMIT, Math.min(LIMIT, moved)))
  }

  /**
   * Selects the address to connect to. The first call after a redirect returns the leader's
   * address. Other calls pick a manager by weighted random choice, and pick `avoid` only if there
   * is no other manager.
   */
  pick(avoid?: string): string | undefined {
    const leader = this.#leader
    this.#leader = undefined
    if (leader !== undefined) return leader
    const known = [...this.#weights]
    const others = known.filter(([address]) => address !== avoid)
    const candidates = others.length > 0 ? others : known
    const lowest = Math.min(...candidates.map(([, weight]) => weight))
    const shares = candidates.map(([address, weight]) => [address, weight - lowest + 1] as const)
    let drawn = this.#deps.random.next() * shares.reduce((sum, [, share]) => sum + share, 0)
    for (const [address, share] of shares) {
      drawn -= share
      if (drawn < 0) return address
    }
    return shares.at(-1)?.[0]
  }

  /** An empty address is ignored, whether it comes from the operator, the disk or a manager. */
  #add(address: string): void {
    if (address !== '' && !this.#weights.has(address)) this.#weights.set(address, 0)
  }
}
