// Runs the real CLI on a simulated machine.
import { readFileSync } from 'node:fs'
import type { Api } from '../../cli/connection.ts'
import type { Attempt, ShowOptions } from '../../cli/context.ts'
import { findPath } from '../../cli/find-path.ts'
import { run } from '../../cli/run.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { seededRandom } from '../../runtime/random.ts'
import type { FoundPath } from '../../services/compose/stack.ts'
import { type Disk, SYSTEM_FILES } from './disk.ts'

export interface CommandResult {
  readonly exit: number
  /** Standard output and standard error, in the order in which they were written. */
  readonly output: string
}

export type ShowProgram = (
  name: string,
  words: readonly string[],
  options: ShowOptions,
) => Promise<void>

interface ClientMachine {
  readonly disk: Disk
  readonly api: Api
  readonly clock: Clock
  readonly interrupt?: AbortSignal
  readonly showProgram?: ShowProgram | undefined
  readonly attempt?: Attempt | undefined
  readonly ask?: (() => Promise<string>) | undefined
}

export async function runCli(
  argv: readonly string[],
  { disk, api, clock, interrupt, showProgram, ask, attempt }: ClientMachine,
): Promise<CommandResult> {
  let output = ''
  const write = (text: string): void => void (output += text)
  const sink = { write, isTty: false, columns: 200, rows: 50 }
  const missing = async (name: string): Promise<never> => {
    throw new StatusError('NotFound', `${name} is not installed`)
  }
  const exit = await run([...argv], {
    stdout: sink,
    stderr: sink,
    stdio: process,
    env: { HOME: '/home/user', NO_COLOR: '1', CI: '1' },
    clock,
    random: seededRandom(1),
    interrupt: interrupt ?? new AbortController().signal,
    version: '0.0.0',
    programDir: '',
    readFile: async path => readOn(disk, path),
    readFileSync: path => readOn(disk, path),
    findPath: path => findOn(disk, path),
    writePrivateFile: async () => undefined,
    runProgram: missing,
    showProgram: showProgram ?? missing,
    ...(attempt && { attempt }),
    ask: ask ?? (async () => undefined),
    connect: async () => api,
  })
  return { exit, output }
}

function readOn(disk: Disk, path: string): Uint8Array {
  if (disk.isReal(path)) return readFileSync(path)
  if (SYSTEM_FILES.test(path)) return Buffer.from('system\n')
  throw new Error(`cannot read ${path}: no such file`)
}

function findOn(disk: Disk, path: string): FoundPath | undefined {
  if (disk.isReal(path)) return findPath(path)
  const state = disk.state(path)
  if (state === 'file') return { kind: 'file', sizeBytes: 7, mode: 0o644, uid: 0, gid: 0 }
  if (state === 'empty') return { kind: 'folder', names: [] }
  return state && { kind: 'other' }
}
