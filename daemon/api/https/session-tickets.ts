import { createHmac, timingSafeEqual } from 'node:crypto'
import type { Store } from '../../../manager/state/store/types.ts'
import type { Clock } from '../../../runtime/clock.ts'

const VALID_MS = 10 * 60_000

/**
 * The purpose of a ticket. A `pass` is a code for logging in to another manager. A `session` is the
 * session token that the other manager issues in exchange for that code. A `login` is the cookie of
 * `skein login`.
 */
type Purpose = 'login' | 'pass' | 'session'

/**
 * Issues and verifies signed tickets, which prove to other managers that a login session is active.
 * The signing key is the session's stored hash. Tickets must work without writing to the store,
 * because when a manager fails, the console switches to another one before a new leader is elected.
 */
export class SessionTickets {
  readonly #store: () => Store
  readonly #clock: Clock

  constructor(store: () => Store, clock: Clock) {
    this.#store = store
    this.#clock = clock
  }

  /** Issues a ticket that is valid for ten minutes. */
  issue(purpose: 'login' | 'pass', sessionId: string): string {
    return this.#ticket(purpose, sessionId, this.#clock.now() + VALID_MS)
  }

  /** Issues a session token that expires together with the session. */
  sessionToken(sessionId: string): string {
    const credential = this.#store().view(tx => tx.get('credential', sessionId))
    return this.#ticket('session', sessionId, credential?.spec?.expiresAtMs ?? 0)
  }

  /**
   * Returns the session ID in a ticket, or undefined if the string is not a valid, unexpired
   * ticket.
   */
  sessionOf(purpose: Purpose, text: string): string | undefined {
    const [, id = '', until, signature = ''] =
      /^([0-9a-z]{25})\.(\d{13})\.([0-9a-f]{64})$/.exec(text) ?? []
    const untilMs = Number(until)
    if (id === '' || untilMs < this.#clock.now()) return undefined
    const expected = Buffer.from(this.#sign(purpose, id, untilMs))
    return timingSafeEqual(expected, Buffer.from(signature)) ? id : undefined
  }

  #ticket(purpose: Purpose, sessionId: string, untilMs: number): string {
    return `${sessionId}.${untilMs}.${this.#sign(purpose, sessionId, untilMs)}`
  }

  #sign(purpose: Purpose, sessionId: string, untilMs: number): string {
    const credential = this.#store().view(tx => tx.get('credential', sessionId))
    const { secretHash = new Uint8Array() } = credential ?? {}
    // Use a random key for a credential that has no hash, so that no ticket can match it.
    const key = secretHash.length > 0 ? secretHash : crypto.getRandomValues(new Uint8Array(32))
    return createHmac('sha256', key).update(`${purpose} ${sessionId} ${untilMs}`).digest('hex')
  }
}
