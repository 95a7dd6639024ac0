// How the console presents its session token. See docs/design/console.md#sessions.

/** A separate header leaves `Authorization` to a reverse proxy in front of the console. */
export const SESSION_HEADER = 'skein-session'

/**
 * Browsers cannot add headers to a WebSocket handshake. The console offers this subprotocol, which
 * the manager selects, followed by the token as a second subprotocol.
 */
export const SESSION_PROTOCOL = 'skein-session'

/** The URL fragment at which the console starts or continues a single sign-on login. */
export const SSO_FRAGMENT = '#sso'
