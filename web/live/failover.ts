// Redirects the console to another manager when the current one stops responding.
import type { Node } from '../../proto/index.ts'
import { get } from './call.ts'
import type { ConnectionState } from './feed.ts'
import { draft, unsaved } from './session.ts'

/**
 * Delay before failing over. A dropped connection to a healthy manager is restored within this
 * time.
 */
const FAILOVER_DELAY_MS = 500
const PROBE_INTERVAL_MS = 1_000
/** Renewal interval of the failover login code, which is valid for ten minutes. */
const RENEW_MS = 5 * 60_000
/** Maximum length of an unsaved draft that is passed along in the URL. */
const DRAFT_MAX = 100_000

/**
 * A code that logs the current user in on any manager. It is needed because the session token is
 * stored for only one origin.
 */
let pass = ''

export class ManagerFailover {
  /** The probe worker is loaded up front, while the manager is still reachable. */
  readonly #probe = new Worker(new URL('./probe.ts', import.meta.url), { type: 'module' })
  readonly #nodes: () => Iterable<Node>
  #timer: ReturnType<typeof setTimeout> | undefined
  /** When the connection was lost, or 0 while connected. */
  #lostMs = 0
  /** Slow probes overlap, and a second navigation would abort the first. */
  #isLeaving = false

  constructor(nodes: () => Iterable<Node>) {
    this.#nodes = nodes
    this.#probe.onmessage = ({ data }: MessageEvent<string>) => this.#found(data)
    void this.#renew()
    setInterval(() => void this.#renew(), RENEW_MS)
  }

  line({ state }: ConnectionState): void {
    const isLost = state === 'lost'
    if (isLost === this.#lostMs > 0) return
    this.#lostMs = isLost ? performance.now() : 0
    this.#isLeaving = false
    clearTimeout(this.#timer)
    // Probe immediately, so that the result is available when the failover delay expires.
    if (isLost) this.#look()
  }

  #look(): void {
    const others = otherConsoles(this.#nodes()).map(([, console]) => console)
    if (others.length > 0) this.#probe.postMessage(others)
    this.#timer = setTimeout(() => this.#look(), PROBE_INTERVAL_MS)
  }

  /** Called when another manager responds to the probe. */
  #found(console: string): void {
    if (this.#lostMs === 0 || this.#isLeaving) return
    this.#isLeaving = true
    clearTimeout(this.#timer)
    const waitMs = this.#lostMs + FAILOVER_DELAY_MS - performance.now()
    this.#timer = setTimeout(() => location.replace(handOver(console)), waitMs)
  }

  async #renew(): Promise<void> {
    const session = await get('/api/session').catch(() => undefined)
    pass = session?.pass || pass
  }
}

/** Prepares to leave, and returns the URL that opens this page and session on another manager. */
export function handOver(console: string): string {
  const isCarried = draft.text !== '' && draft.text.length < DRAFT_MAX
  // An edit that moves to the other manager is not discarded, so there is nothing to ask.
  if (isCarried) unsaved.confirm = undefined
  const address = new URLSearchParams({
    code: pass,
    to: location.hash.slice(1),
    ...(isCarried && { draft: draft.text }),
  })
  return `${console}/#${address.toString()}`
}

/** Returns the other managers with their console URLs. All serve the console on the same port. */
export function otherConsoles(nodes: Iterable<Node>): readonly (readonly [Node, string])[] {
  const port = location.port === '' ? '' : `:${location.port}`
  return [...nodes].flatMap(node => {
    const console = `${location.protocol}//${node.manager?.address.replace(/:\d+$/, '')}${port}`
    return node.manager && console !== location.origin ? [[node, console] as const] : []
  })
}
