// Copies volume data with rsync, which finds and sends the differences. The two rsync processes
// communicate over the connection between the agents.
import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Duplex, Readable, Writable } from 'node:stream'
import { StatusError } from '../../runtime/errors.ts'
import { withProgramCheck } from '../../runtime/shell-script.ts'
import { toolEnv } from '../tools/commands.ts'
import { atLowPriority, dropOomProtection } from '../tools/priority.ts'
import { recordPath } from './seed/record.ts'

/**
 * rsync exit codes that mean files changed or vanished while being read. The next copy pass picks
 * up those files.
 */
const SOURCE_CHANGED_CODES = new Set([23, 24])
/** I/O timeout for rsync, in seconds. */
const IO_TIMEOUT_S = 120
const MAX_ERROR_BYTES = 8 * 1024
const UNWRITTEN_MAX_BYTES = 512 * 1024

type Argv = readonly [string, ...string[]]

/**
 * Acts as rsync's remote shell. It connects rsync's pipes to two pipes held by the agent, and exits
 * when the remote rsync exits. rsync reads two quotes in a quoted word as one.
 */
const THROUGH_AGENT = `sh -c '${withProgramCheck('exec 5<&0; cat <&5 >&4 & cat <&3; kill $!').replaceAll("'", "''")}'`

/**
 * rsync flags that preserve owners, modes, timestamps, links, devices, ACLs and extended
 * attributes, and compare timestamps with nanosecond precision.
 */
export const PRESERVE_FLAGS: readonly string[] = ['-aHAX', '--numeric-ids', '--modify-window=-1']

/** rsync's configuration for read-only access to a volume's data and its seed record. */
export function moduleConfig(path: string): string {
  if (/[%\n]/.test(path))
    throw new StatusError(
      'FailedPrecondition',
      `rsync cannot serve directory ${path} because its path contains "%" or a newline`,
    )
  const lines = ['use chroot = yes', 'uid = 0', 'gid = 0', 'numeric ids = yes', 'read only = yes']
  return [
    ...lines,
    'munge symlinks = no',
    'log file = /dev/null',
    '[volume]',
    `path = ${path}`,
    '[seed]',
    `path = ${recordPath(path)}`,
    '',
  ].join('\n')
}

/** Serves a directory over `connection` until the peer has finished. */
export function serveRsync(configFile: string, connection: Duplex, isInUse: boolean): void {
  serveProgram(
    ['rsync', '--server', '--daemon', `--config=${configFile}`, '.'],
    connection,
    isInUse,
  )
}

/** Runs a program that only reads files, with `connection` as its input and output. */
export function serveProgram(argv: Argv, connection: Duplex, isInUse: boolean): void {
  const [program, ...args] = prioritized(argv, isInUse)
  const child = spawn(program, args, {
    stdio: ['pipe', 'pipe', 'ignore'],
    env: toolEnv(),
  })
  dropOomProtection(child)
  join(connection, child.stdin, child.stdout)
  child.on('error', () => connection.destroy())
  // SIGKILL is safe because this process only reads. On a graceful shutdown, rsync would wait for a
  // peer that has stopped reading. Closing the pipe ends the children of a script.
  const end = (): void => {
    child.kill('SIGKILL')
    child.stdout.destroy()
  }
  connection.on('close', end)
  if (connection.destroyed) end()
}

export interface RsyncPass {
  /** The rsync module to read. Defaults to `volume`. */
  readonly module?: 'volume' | 'seed'
  /** Directory to update from the other node. */
  readonly path: string
  /** Whether files may change or vanish while they are read. */
  readonly isInUse: boolean
  /** Whether files may be sparse. If so, rsync writes in 1 KiB blocks, which is slow. */
  readonly hasHoles: boolean
  /**
   * Whether to overwrite changed files in place instead of replacing them (see in-place.ts). A
   * partially written file has a different modification time from its source, so the next copy pass
   * completes it.
   */
  readonly isInPlace?: boolean
  readonly signal: AbortSignal
  /** Called with the number of bytes processed so far. */
  onProgress(bytes: number): void
}

/**
 * Synchronizes a directory with the one served on `connection`. rsync verifies the checksum of each
 * transferred file.
 * @throws StatusError ResourceExhausted if the disk is full, Unavailable if the connection was
 * lost, or Internal with rsync's error message
 */
export function fetchByRsync(connection: Duplex, pass: RsyncPass): Promise<void> {
  const { hasHoles, isInPlace = false } = pass
  const options = ['--delete', ...(hasHoles ? ['--sparse'] : [])]
  // With --sparse, if the new version of a file ends in zeros, rsync 3.2 keeps the old data in that
  // range and still reports success. --whole-file makes rsync truncate the file first.
  if (isInPlace) options.push('--inplace', ...(hasHoles ? ['--whole-file'] : []))
  return runClient(connection, pass, [...options, '--info=progress2'], stdout =>
    stdout.on('data', (chunk: Buffer) => {
      const bytes = progressOf(chunk.toString('latin1'))
      if (bytes !== undefined) pass.onProgress(bytes)
    }),
  )
}

/**
 * Lists the existing files that a fetch would change, using the names that rsync prints.
 * @throws StatusError in the same cases as fetchByRsync()
 */
export async function listChanged(connection: Duplex, pass: RsyncPass): Promise<readonly string[]> {
  const names: string[] = []
  const options = ['--dry-run', '--delete', '--out-format=%i %n']
  await runClient(connection, pass, options, stdout =>
    createInterface(stdout).on('line', line => {
      // A changed file is listed as, for example, ">f.st...... name". A new file is listed as
      // ">f+++++++++".
      const name = /^.f[^+]{9} (.*)$/s.exec(line)?.[1]
      if (name !== undefined) names.push(name)
    }),
  )
  return names
}

/** Only the final pass runs at normal priority, because the volume's tasks are stopped for it. */
function prioritized(argv: Argv, isInUse: boolean): Argv {
  return isInUse ? atLowPriority(argv) : argv
}

function runClient(
  connection: Duplex,
  { module = 'volume', path, isInUse, signal }: RsyncPass,
  options: readonly string[],
  read: (stdout: Readable) => void,
): Promise<void> {
  const transport = [
    `--timeout=${IO_TIMEOUT_S}`,
    '--outbuf=L',
    '--blocking-io',
    '-e',
    THROUGH_AGENT,
  ]
  const ends = [`node::${module}/`, `${path}/`]
  const [program, ...args] = prioritized(
    ['rsync', ...PRESERVE_FLAGS, ...options, ...transport, ...ends],
    isInUse,
  )
  const child: ChildProcess = spawn(program, args, {
    stdio: ['ignore', 'pipe', 'pipe', 'pipe', 'pipe'],
    env: toolEnv(),
    signal,
  })
  dropOomProtection(child)
  const [, stdout, stderr, toRsync, fromRsync] = child.stdio as [
    null,
    Readable,
    Readable,
    Writable,
    Readable,
  ]
  join(connection, toRsync, fromRsync)
  // Close rsync's input, or it would not notice the lost connection until its timeout.
  connection.on('close', () => toRsync.end())
  read(stdout)
  let errors = ''
  stderr.on('data', (chunk: Buffer) => {
    if (errors.length < MAX_ERROR_BYTES) errors += chunk.toString('utf8')
  })
  return new Promise((resolve, reject) => {
    child.on('error', error => {
      connection.destroy()
      reject(signal.aborted ? new StatusError('Cancelled', 'the copy was cancelled') : error)
    })
    child.on('close', code => {
      connection.destroy()
      const failure = failureOf(code, errors, isInUse)
      if (failure) reject(failure)
      else resolve()
    })
  })
}

/**
 * Returns the byte count from rsync's last progress line, such as ` 1,234,567 45% 100.00MB/s
 * 0:00:01`. Since rsync 3.5.2, the count ends in `B`.
 */
export function progressOf(text: string): number | undefined {
  const found = [...text.matchAll(/([\d,.]+)B?\s+\d+%/g)].at(-1)?.[1]
  return found === undefined ? undefined : Number(found.replace(/[,.]/g, ''))
}

/** Converts rsync's exit status to an error. Returns undefined if the copy succeeded. */
export function failureOf(
  code: number | null,
  errors: string,
  isInUse: boolean,
): StatusError | undefined {
  const full = /^rsync: .*(No space left on device|Disk quota exceeded)/m.exec(errors)
  if (full) return new StatusError('ResourceExhausted', `the disk is full: ${full[1]}`)
  if (code === 0 || (isInUse && code !== null && SOURCE_CHANGED_CODES.has(code))) return undefined
  const [first = `exited with code ${code}`] = errors.split('\n').filter(line => line !== '')
  // Codes 10, 12, 30 and 35 mean that the connection or the peer failed. Code 20 and null mean that
  // rsync received a signal.
  const isTransient = code === null || [10, 12, 20, 30, 35].includes(code)
  return new StatusError(
    isTransient ? 'Unavailable' : 'Internal',
    `rsync: ${first.replace(/^rsync: /, '')}`,
  )
}

function join(connection: Duplex, to: Writable, from: Readable): void {
  for (const stream of [connection, to, from]) stream.on('error', () => connection.destroy())
  forward(connection, to)
  forward(from, connection)
}

/**
 * Like `pipe`, but batches the chunks from one read into a single write, and keeps reading while
 * the write buffer is small. TLS delivers 16 KiB records, and making one system call per record
 * would cost as much as copying the data.
 */
export function forward(from: Readable, to: Writable): void {
  let isHeld = false
  from.on('data', (chunk: Buffer) => {
    if (!isHeld) {
      isHeld = true
      to.cork()
      process.nextTick(() => {
        isHeld = false
        to.uncork()
      })
    }
    to.write(chunk)
    if (to.writableLength >= UNWRITTEN_MAX_BYTES) from.pause()
  })
  to.on('drain', () => from.resume())
  from.on('end', () => to.end())
}
