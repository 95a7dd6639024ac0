// Tracks whether this machine is the one to which the node's identity belongs. A copy of the disk
// on another machine has another MAC address, whether it is a clone or a replacement. Only the
// leader can tell the two apart (manager/nodes/dispatcher/clones.ts).
import type { Clock } from '../../runtime/clock.ts'
import { waitUntil } from '../../runtime/deadline.ts'
import type { StatusError } from '../../runtime/errors.ts'
import { Notifier } from '../../runtime/listeners.ts'
import type { Interfaces } from '../host/choose-addresses.ts'
import { updatedAddresses } from '../host/follow-addresses.ts'
import type { StoredAddresses } from '../host/stored-addresses.ts'

/** For this long after another machine has taken the identity, the previous one can take it back. */
const PROBATION_MS = 300_000
/** How long to wait for the leader's decision. There may be no leader without this manager. */
const DECISION_MS = 10_000
const NO_MAC = '00:00:00:00:00:00'

export class IdentityClaim {
  readonly #clock: Clock
  readonly #changes = new Notifier()
  #startedMoved = false
  #acceptedMs: number | undefined
  #rejection: StatusError | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Compares the machine with the one that last used the data directory. */
  begin(stored: StoredAddresses, interfaces: Interfaces): void {
    const mac = macOf(updatedAddresses(stored, interfaces, ''), interfaces)
    this.#startedMoved = stored.mac !== undefined && mac !== undefined && stored.mac !== mac
  }

  /** Whether the data directory was recently used on another machine. */
  get isMoved(): boolean {
    const heldMs = this.#clock.monotonic() - (this.#acceptedMs ?? Infinity)
    return this.#startedMoved && (this.#rejection !== undefined || heldMs < PROBATION_MS)
  }

  /** Whether this host may be a clone, because no leader has accepted it on this machine. */
  get isInDoubt(): boolean {
    return this.#startedMoved && this.#acceptedMs === undefined
  }

  /** The leader's rejection, if another host has this node's identity. */
  get rejection(): StatusError | undefined {
    return this.#rejection
  }

  accepted(): void {
    this.#acceptedMs ??= this.#clock.monotonic()
    this.#changes.notify()
  }

  rejected(error: StatusError): void {
    this.#rejection = error
    this.#changes.notify()
  }

  /** Resolves when a leader has accepted or rejected this host, or after a timeout. */
  decided(): Promise<void> {
    const isDecided = (): boolean => !this.isInDoubt || this.#rejection !== undefined
    return waitUntil(this.#clock, DECISION_MS, this.#changes.listen, isDecided)
  }

  /**
   * Records this machine in the stored addresses, once the identity belongs to it.
   * @returns the same object if nothing changed
   */
  check(stored: StoredAddresses, interfaces: Interfaces): StoredAddresses {
    const mac = macOf(stored, interfaces)
    return this.isMoved || mac === undefined || mac === stored.mac ? stored : { ...stored, mac }
  }
}

function macOf({ device }: StoredAddresses, interfaces: Interfaces): string | undefined {
  const mac = device === undefined ? undefined : interfaces[device]?.[0]?.mac
  return mac === NO_MAC ? undefined : mac
}
