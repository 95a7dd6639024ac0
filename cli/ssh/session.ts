// Runs `skein dial-stdio` on a host with the system's SSH client, so that the user's keys, agent,
// known hosts and ~/.ssh/config apply. The client prompts on the terminal if it needs to.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { type ClientHttp2Session, connect } from 'node:http2'
import { createConnection, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import type { Clock } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { hasCode } from '../../runtime/errors.ts'
import type { SshAddress } from '../contexts/address.ts'
import { Failure } from '../failure.ts'
import { listenPrivately } from '../private-socket.ts'
import { DIAL_COMMAND, READY, WINDOW_BYTES } from './protocol.ts'

/** Timeout for the whole login, which may include typing a password. */
const LOGIN_MS = 120_000
/** Maximum amount of output to keep while waiting for READY or for an error message. */
const KEPT_CHARACTERS = 4_096
/** The exit codes of `ssh` for its own errors, and of a shell for a missing command. */
const SSH_FAILED = 255
const COMMAND_NOT_FOUND = 127

const OPTIONS = [
  'ConnectTimeout=30',
  // Detect a dead connection within a minute, and keep NAT mappings alive.
  'ServerAliveInterval=15',
  // These settings of the user's interactive sessions would conflict with this command.
  'ClearAllForwardings=yes',
  'RemoteCommand=none',
]

/** Returns the arguments for `ssh`. sshAddress() has rejected anything that would need quoting. */
export function sshArguments({ host, user, port, socket }: SshAddress): readonly string[] {
  return [
    '-T',
    ...OPTIONS.flatMap(option => ['-o', option]),
    ...(user === undefined ? [] : ['-l', user]),
    ...(port === undefined ? [] : ['-p', String(port)]),
    '--',
    host,
    'skein',
    DIAL_COMMAND,
    ...(socket === undefined ? [] : [socket]),
  ]
}

/**
 * Logs in to a host. Aborting `signal` or destroying the session terminates the SSH client.
 * @throws Failure with the client's error messages
 */
export async function openSession(
  address: SshAddress,
  clock: Clock,
  signal: AbortSignal,
): Promise<ClientHttp2Session> {
  signal.throwIfAborted()
  const child = spawn('ssh', sshArguments(address), { signal })
  // A shared connection (ControlPersist) or a proxy command may inherit the pipes and keep them
  // open, which would prevent this process from exiting.
  const release = (): void => {
    child.kill()
    for (const stream of [child.stdin, child.stdout, child.stderr]) stream.destroy()
  }
  child.on('error', release)
  child.stdin.on('error', () => undefined)
  try {
    await withTimeout(clock, LOGIN_MS, 'the SSH login', untilReady(child, address))
  } catch (error) {
    release()
    signal.throwIfAborted()
    if (!hasCode(error, 'DeadlineExceeded')) throw error
    throw cannotConnect(address, [`the login did not finish within ${LOGIN_MS / 1_000} s`], [])
  }
  // HTTP/2 needs a real socket. On a JavaScript stream, Node.js can fail an internal assertion when
  // the connection is lost.
  const relay = createServer(socket => {
    relay.close()
    socket.on('error', () => undefined).pipe(child.stdin)
    pipeline(child.stdout, socket, () => socket.destroy())
  })
  const { path, close } = await listenPrivately(relay).catch((error: unknown) => {
    release()
    throw error
  })
  const session = connect('http://skein', {
    createConnection: () => createConnection(path),
    settings: { initialWindowSize: WINDOW_BYTES },
    maxSessionMemory: 256,
  })
  session.once('connect', () => session.setLocalWindowSize(WINDOW_BYTES))
  // The session's streams report the error.
  session
    .on('error', () => undefined)
    .once('close', release)
    .once('close', close)
  child.once('exit', () => session.destroy())
  return session
}

function untilReady(child: ChildProcessWithoutNullStreams, address: SshAddress): Promise<void> {
  return new Promise((resolve, reject) => {
    let output = ''
    let errors = ''
    const onData = (chunk: Buffer): void => {
      output = output.slice(-KEPT_CHARACTERS) + chunk.toString('latin1')
      const at = output.indexOf(READY)
      if (at < 0) return
      child.stdout.off('data', onData).pause()
      child.stdout.unshift(Buffer.from(output.slice(at + READY.length), 'latin1'))
      resolve()
    }
    child.stdout.on('data', onData)
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      errors = (errors + text).slice(-KEPT_CHARACTERS)
    })
    child.once('error', (error: NodeJS.ErrnoException) => {
      const why = error.code === 'ENOENT' ? 'ssh is not installed' : error.message
      reject(cannotConnect(address, [why], ['install the OpenSSH client']))
    })
    child.once('close', code => reject(exitFailure(address, code, errors)))
  })
}

function exitFailure(address: SshAddress, code: number | null, errors: string): Failure {
  const { host, user, port } = address
  const lines = errors.split(/\r?\n/).filter(line => line.trim() !== '')
  const why = lines.length > 0 ? lines : [`ssh exited with code ${code}`]
  const login = `${port === undefined ? '' : `-p ${port} `}${user === undefined ? '' : `${user}@`}`
  if (code === SSH_FAILED)
    return cannotConnect(address, why, [`check that you can log in with: ssh ${login}${host}`])
  const next = code === COMMAND_NOT_FOUND ? [`install Skein on ${host}, or add it to the PATH`] : []
  return cannotConnect(address, why, next)
}

function cannotConnect(
  { host }: SshAddress,
  why: readonly string[],
  next: readonly string[],
): Failure {
  return new Failure(`cannot connect to the Skein daemon on ${host} over SSH`, { why, next })
}
