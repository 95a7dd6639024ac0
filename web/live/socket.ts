import { SESSION_PROTOCOL } from '../../services/permissions/console-session.ts'
import { sessionToken } from './session-token.ts'

/** Opens a WebSocket connection to the manager that serves the page. */
export function openSocket(path: string): WebSocket {
  const socket = new WebSocket(
    `${location.protocol.replace('http', 'ws')}//${location.host}${path}`,
    [SESSION_PROTOCOL, sessionToken()].filter(Boolean),
  )
  socket.binaryType = 'arraybuffer'
  return socket
}
