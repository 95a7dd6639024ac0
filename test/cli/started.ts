// Runs the CLI with captured streams against a fake daemon. No process is started.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { type Api, connect } from '../../cli/connection.ts'
import { run } from '../../cli/run.ts'
import { type Clock, systemClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { seededRandom } from '../../runtime/random.ts'
import { captured } from './captured.ts'
import { FakeDaemon } from './fake-daemon.ts'

interface Result {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

/** @param control replaces the fake daemon's control API */
export async function started(
  t: Test,
  control?: Api['control'],
  clock: Clock = systemClock,
): Promise<{
  daemon: FakeDaemon
  skein: (...argv: string[]) => Promise<Result>
  interrupt: AbortController
  files: Map<string, string>
  /** Responses to interactive prompts. An empty list simulates running without a terminal. */
  answers: string[]
  /** The directory that contains the daemon's socket. */
  dir: string
}> {
  const daemon = new FakeDaemon()
  // Socket paths are limited to 107 bytes, and t.testdir() paths include the long test name.
  const dir = mkdtempSync(join(tmpdir(), 'skein-cli-'))
  t.teardown(() => rmSync(dir, { recursive: true }))
  const path = join(dir, 's')
  await daemon.listen(path)
  t.teardown(() => daemon.close())
  const interrupt = new AbortController()
  const random = seededRandom(1)
  const files = new Map<string, string>()
  const answers: string[] = []
  const read = (file: string) => Buffer.from(files.get(file) ?? '')
  const skein = async (...argv: string[]): Promise<Result> => {
    const { out, sink } = captured()
    const code = await run(['-H', `unix://${path}`, ...argv], {
      stdout: sink('stdout'),
      stderr: sink('stderr'),
      env: { HOME: '/root' },
      clock,
      random,
      interrupt: interrupt.signal,
      version: '9.9.9',
      programDir: '',
      readFile: async file => read(file),
      readFileSync: read,
      findPath: () => undefined,
      stdio: process,
      writePrivateFile: async (path, chunks) => {
        const parts: Uint8Array[] = []
        for await (const chunk of chunks) parts.push(chunk)
        files.set(path, Buffer.concat(parts).toString('latin1'))
      },
      showProgram: async () => undefined,
      runProgram: async name => {
        throw new StatusError('NotFound', `${name} is not installed`)
      },
      ask: async () => answers.shift(),
      connect: async host => {
        const api = await connect(host, { clock: systemClock, random, interrupt: interrupt.signal })
        return control ? { ...api, control } : api
      },
    })
    return { code, ...out }
  }
  return { daemon, skein, interrupt, files, answers, dir }
}
