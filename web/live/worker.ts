// Shares one change stream among all tabs, because browsers allow only six connections per host.
import type { ConsoleUpdate } from '../../proto/console.ts'
import { follow, reloadFeed, type ConnectionState } from './feed.ts'
import { ClusterMirror } from './replica.ts'

/** A message from the worker to a tab. */
export type FromWorker = { readonly update: ConsoleUpdate } | { readonly line: ConnectionState }
/**
 * A message from a tab to the worker: the tab has logged in, is closing, has loaded the user's
 * grants, or passes on the session token, because a worker cannot read local storage.
 */
export type ToWorker = 'open' | 'bye' | { readonly grants: string } | { readonly token: string }

const replica = new ClusterMirror()
const pages = new Set<MessagePort>()
let line: ConnectionState = { state: 'opening' }
let isFollowing = false
let token = ''
let grants = ''

const broadcast = (message: FromWorker): void => {
  for (const page of pages) page.postMessage(message)
}

function open(): void {
  if (isFollowing) return
  isFollowing = true
  void follow({
    version: () => replica.version,
    sessionToken: () => token,
    update(update) {
      replica.apply(update)
      broadcast({ update })
    },
    line(next) {
      line = next
      broadcast({ line })
    },
  }).finally(() => (isFollowing = false))
}

addEventListener('connect', event => {
  const [port] = (event as MessageEvent).ports
  if (!port) return
  port.onmessage = ({ data }: MessageEvent<ToWorker>) => {
    if (data === 'bye') pages.delete(port)
    else if (data === 'open') open()
    else if ('token' in data) token = data.token
    else if (data.grants !== grants) {
      grants = data.grants
      reloadFeed()
    }
  }
  pages.add(port)
  if (replica.version > 0) port.postMessage({ update: replica.whole() } satisfies FromWorker)
  port.postMessage({ line } satisfies FromWorker)
})
