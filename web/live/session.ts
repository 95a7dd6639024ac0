import { signal } from '@preact/signals'
import type { ConsoleLogin } from '../../proto/console.ts'
import type { WhoAmIResponse } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { hasCode, messageOf } from '../../runtime/errors.ts'
import { SSO_FRAGMENT } from '../../services/permissions/console-session.ts'
import { apiRequest, get } from './call.ts'
import { sessionToken, setSessionToken } from './session-token.ts'
import { singleSignOn } from './single-sign-on.ts'

/** The current user. Undefined until the manager responds, and null if not logged in. */
export const currentUser = signal<WhoAmIResponse | null | undefined>(undefined)

/** The reason why a single sign-on login failed. */
export const ssoError = signal('')

type CodeLogin = Partial<ConsoleLogin & WhoAmIResponse>

/** Continues the login in the URL, if there is one, and loads the current user. */
export async function initSession(): Promise<void> {
  if (location.hash.startsWith(SSO_FRAGMENT)) {
    const query = location.hash.slice(SSO_FRAGMENT.length)
    history.replaceState(null, '', '#/')
    try {
      if ((await singleSignOn(query)) === 'leaving') return
    } catch (error) {
      ssoError.value = messageOf(error)
      currentUser.value = null
      return
    }
  }
  if (location.hash.startsWith('#code=')) {
    const given = new URLSearchParams(location.hash.slice(1))
    history.replaceState(null, '', `#${given.get('to') ?? '/'}`)
    draft.text = given.get('draft') ?? ''
    const entered = await retryWhileUnavailable(() =>
      apiRequest<CodeLogin>('POST', '/api/session', { code: given.get('code') }),
    ).catch((): CodeLogin => ({}))
    if (entered.session) setSessionToken(entered.session)
    // If the user logged in with a failover login code, the response already identifies the user.
    if (entered.name !== undefined) {
      currentUser.value = entered as WhoAmIResponse
      return
    }
  }
  currentUser.value = await retryWhileUnavailable(loadUser).catch(() => null)
}

async function loadUser(): Promise<WhoAmIResponse> {
  const token = sessionToken()
  try {
    return await get('/api/session')
  } catch (error) {
    // Discard an expired token, unless another tab has just replaced it.
    if (hasCode(error, 'Unauthenticated') && token === sessionToken()) setSessionToken('')
    throw error
  }
}

const REFRESH_MS = 3_000

/**
 * Picks up a change to the user's roles. The change stream reports a lost manager or session.
 * @returns the pause until the next call
 */
export async function refreshUser(): Promise<number> {
  const user = await get('/api/session').catch(() => undefined)
  const before = currentUser.peek()
  const isSameUser = user && before && identityOf(user) === identityOf(before)
  if (isSameUser && !equal([user.roles, user.grants], [before.roles, before.grants]))
    currentUser.value = user
  return REFRESH_MS
}

const PAUSE_MS = 300

/** Retries a call while the cluster has no leader, for example during an election. */
async function retryWhileUnavailable<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call()
    } catch (error) {
      if (!hasCode(error, 'Unavailable', 'DeadlineExceeded')) throw error
      await new Promise(resolve => setTimeout(resolve, PAUSE_MS))
    }
  }
}

/** The user's unsaved editor text, which is preserved on failover to another manager. */
export const draft = { text: '' }

/** While the page has an unsaved edit, `confirm` asks the user whether to discard it. */
export const unsaved: { confirm?: (() => Promise<boolean>) | undefined } = {}

/** The state of an edit that the login page has replaced. It is stored only in this page's memory. */
export const keptEdits = new Map<string, unknown>()

/** Distinguishes a user from a removed user or a single sign-on user with the same name. */
export const identityOf = ({ name, userId }: WhoAmIResponse): string => `${name} ${userId}`

/**
 * Reloads the page, unless it holds an edit by the same user.
 * @param resume called instead of reloading
 * @throws StatusError
 */
export async function logIn(name: string, password: string, resume: () => void): Promise<void> {
  const { session } = await apiRequest<ConsoleLogin>('POST', '/api/session', { name, password })
  setSessionToken(session)
  if (keptEdits.size > 0 && currentUser.value) {
    const user = await get('/api/session')
    if (identityOf(user) === identityOf(currentUser.value)) {
      currentUser.value = user
      return resume()
    }
  }
  keptEdits.clear()
  location.reload()
}

export async function logOut(): Promise<void> {
  if (unsaved.confirm && !(await unsaved.confirm())) return
  await apiRequest('DELETE', '/api/session')
  setSessionToken('')
  unsaved.confirm = undefined
  location.reload()
}
