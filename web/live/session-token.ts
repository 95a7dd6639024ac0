// The session token is kept in local storage, which all tabs of the console's origin share.
// A cookie would also be sent to applications on the host's other ports.

const KEY = 'skein.session'

/** Returns an empty string if the user has not logged in. */
export const sessionToken = (): string => localStorage.getItem(KEY) ?? ''

export function setSessionToken(token = ''): void {
  localStorage.setItem(KEY, token)
}
