// Runs a server for the duration of a test, and collects its output.
import { spawn } from 'node:child_process'
import { once } from 'node:events'

export interface Program {
  output(): string
  stop(): Promise<void>
}

export function startProgram(
  [file = '', ...args]: readonly string[],
  env: Readonly<Record<string, string>>,
): Program {
  const child = spawn(file, args, {
    env: { PATH: process.env['PATH'], ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', data => (output += data))
  const closed = once(child, 'close').catch((error: unknown) => (output += String(error)))
  return {
    output: () => output,
    async stop() {
      // On a lab host, the program is a child of the command that enters the host.
      const isRunning = child.exitCode === null && child.signalCode === null
      if (isRunning && child.pid !== undefined) process.kill(-child.pid, 'SIGKILL')
      await closed
    },
  }
}
