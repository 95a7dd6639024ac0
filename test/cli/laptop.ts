// Runs the CLI in this process with its own configuration directory, as on a user's machine.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { connect } from '../../cli/connection.ts'
import { type CliDeps, run } from '../../cli/run.ts'
import { systemClock } from '../../runtime/clock.ts'
import { systemRandom } from '../../runtime/random.ts'
import type { RunResult } from '../lab/run.ts'
import { unusedContext } from '../support/built-commands.ts'
import { captured } from './captured.ts'

interface LaptopInput {
  readonly env?: Readonly<Record<string, string>>
  readonly stdin?: string
  /** Replies to prompts. Without any, there is no terminal. */
  readonly replies?: readonly string[]
}

const BASE = { clock: systemClock, random: systemRandom, interrupt: new AbortController().signal }

export function aLaptop(
  t: Test,
  connectTo: CliDeps['connect'] = (host, access) => connect(host, { ...BASE, ...access }),
  programs: Partial<Pick<CliDeps, 'runProgram' | 'writePrivateFile'>> = {},
): {
  readonly directory: string
  readonly skein: (line: string, input?: LaptopInput) => Promise<RunResult>
} {
  const home = mkdtempSync(join(tmpdir(), 'skein-home-'))
  t.teardown(() => rmSync(home, { recursive: true }))
  const skein = async (line: string, input: LaptopInput = {}): Promise<RunResult> => {
    const { out, sink } = captured()
    const replies = [...(input.replies ?? [])]
    const code = await run(line.split(' ').filter(Boolean), {
      ...unusedContext(),
      ...BASE,
      stdout: sink('stdout'),
      stderr: sink('stderr'),
      env: { HOME: home, ...input.env },
      readFile: async path => (path === '-' ? Buffer.from(input.stdin ?? '') : readFileSync(path)),
      runProgram: () => Promise.reject(new Error('no program can run here')),
      ...programs,
      ask: async () => replies.shift(),
      connect: connectTo,
    })
    return { code, ...out }
  }
  return { directory: join(home, '.config/skein'), skein }
}
