// The names that the configuration, the Lua script and the plan share.
import { hash } from 'node:crypto'

export const ROUTES_MAP = 'routes.map'
export const POLICIES_MAP = 'policies.map'
export const AUTH_SERVERS_MAP = 'auth-servers.map'
export const LAST_RESORTS_MAP = 'last-resorts.map'
export const AWAITED_MAP = 'awaited.map'
export const ORIGINS_MAP = 'origins.map'
export const CHALLENGES_MAP = 'challenges.map'
export const TRUSTED_PROXIES_ACL = 'trusted-proxies.acl'
export const PROXY_PROTOCOL_ACL = 'proxy-protocol.acl'
/** Contains the key "draining" while the node is being drained. */
export const CONDITIONS_ACL = 'conditions.acl'
/**
 * The stick table of the open requests that have begun to wait for admission, by backend. Those
 * that have finished waiting are also counted under the backend's name plus ADMITTED_SUFFIX.
 */
export const WAITING_TABLE = 'waiting'
export const ADMITTED_SUFFIX = '.admitted'
export const SCRIPT_FILE = 'routes.lua'
/** The listener that relays forward auth requests to the ADDRESS:PORT in AUTH_SERVER_HEADER. */
export const AUTH_SOCKET = 'auth.sock'
export const AUTH_SERVER_HEADER = 'x-skein-auth-server'

export function backendName(index: number): string {
  return `route${index}`
}

/** Returns a name that is derived from the text and is safe anywhere in HAProxy's syntax. */
export function digestOf(text: string): string {
  return hash('sha256', text).slice(0, 24)
}

/** Encodes users' text for a map. The result is uppercase, like that of the `hex` converter. */
export function hexOf(text: string, encoding: 'utf8' | 'latin1' = 'utf8'): string {
  return Buffer.from(text, encoding).toString('hex').toUpperCase()
}

/** Whether the text is a lowercase ASCII host name without a wildcard. */
export function isPlainHost(text: string): boolean {
  return text.length <= 253 && /^[a-z0-9_-]+(\.[a-z0-9_-]+)*$/.test(text)
}

export function isHostOrWildcard(text: string): boolean {
  return isPlainHost(text.replace(/^\*\./, ''))
}
