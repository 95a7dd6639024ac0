// Connects a terminal emulator to a process in a container.
import { FitAddon } from '@xterm/addon-fit'
import { type ITheme, Terminal } from '@xterm/xterm'
import '@xterm/xterm/css/xterm.css'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { openSocket } from '../../live/socket.ts'
import { onColours } from '../../parts/colours.ts'
import { withNonce } from '../../parts/nonce.ts'
import { type ShellRequest, shellQuery } from './request.ts'

export interface TerminalStatus {
  readonly state: 'connecting' | 'connected' | 'disconnected'
  /** Why the terminal is disconnected. */
  readonly reason?: string
}

/** Opens a terminal in `place`, and returns a function that closes it. */
export function openTerminal(
  place: HTMLElement,
  request: ShellRequest,
  setStatus: (status: TerminalStatus) => void,
): () => void {
  const style = getComputedStyle(document.documentElement)
  const terminal = new Terminal({
    fontFamily: style.getPropertyValue('--mono'),
    fontSize: 13,
    screenReaderMode: true,
    theme: themeOf(place),
  })
  const stopColours = onColours(() => (terminal.options.theme = themeOf(place)))
  const fit = new FitAddon()
  terminal.loadAddon(fit)
  withNonce(() => terminal.open(place))
  fit.fit()
  terminal.focus()
  const disconnect = connect(terminal, request, setStatus)
  const resized = new ResizeObserver(() => fit.fit())
  resized.observe(place)
  return () => {
    stopColours()
    resized.disconnect()
    disconnect()
    terminal.dispose()
  }
}

function connect(
  terminal: Terminal,
  request: ShellRequest,
  setStatus: (status: TerminalStatus) => void,
): () => void {
  setStatus({ state: 'connecting' })
  const socket = openSocket(`/api/shell?${shellQuery(request, terminal)}`)
  const send = (data: string | Uint8Array<ArrayBuffer>): void => {
    if (socket.readyState === WebSocket.OPEN) socket.send(data)
  }
  let reason = 'The connection to the manager was lost.'
  socket.onopen = () => setStatus({ state: 'connected' })
  socket.onclose = () => setStatus({ state: 'disconnected', reason })
  socket.onmessage = ({ data }: MessageEvent<ArrayBuffer | string>) => {
    if (typeof data !== 'string') return terminal.write(new Uint8Array(data))
    const { exit, error } = JSON.parse(data) as { readonly exit?: number; readonly error?: string }
    reason = error === undefined ? `The command exited with code ${exit}.` : capitalize(error)
  }
  const encoder = new TextEncoder()
  terminal.onData(text => send(encoder.encode(text)))
  terminal.onResize(({ rows, cols }) => send(JSON.stringify([rows, cols])))
  return () => {
    socket.onclose = socket.onmessage = null
    socket.close()
  }
}

function themeOf(place: HTMLElement): ITheme {
  const color = (name: string): string => {
    // light-dark() is only resolved when it is applied to an element's property.
    place.style.color = `var(${name})`
    return getComputedStyle(place).color
  }
  const [background, ink] = [color('--paper'), color('--ink')]
  return { background, foreground: ink, cursor: ink, cursorAccent: background }
}
