// A client that writes to a clustered application all the time, from a container's network.
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Host } from '../../lab/lab.ts'

/** What happened since the previous report. */
export interface WriteReport {
  readonly acknowledged: number
  /** Acknowledged writes of any age that can no longer be read. */
  readonly lost: number
  readonly longestGapMs: number
}

export interface ContinuousWriter {
  /** @throws if the application accepts no write or read for a minute */
  report(): Promise<WriteReport>
  stop(): void
}

/** Resolves after the first acknowledged write. The client never looks up new addresses. */
export async function startWriter(
  { host, container }: { readonly host: Host; readonly container: string },
  protocol: 'redis' | 'etcd',
  addresses: readonly string[],
): Promise<ContinuousWriter> {
  const pid = await host.docker('inspect', '--format', '{{.State.Pid}}', container)
  const program = [process.execPath, join(import.meta.dirname, 'main.ts')]
  const [command = '', ...args] = host.command([
    'nsenter',
    '--net',
    '--target',
    pid,
    ...program,
    protocol,
    ...addresses,
  ])
  const child = spawn(command, args, { env: host.env(), stdio: ['pipe', 'pipe', 'inherit'] })
  // The next report fails if the process has exited.
  child.stdin.on('error', () => undefined)
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  const report = async (): Promise<WriteReport> => {
    child.stdin.write('\n')
    const line = await lines.next()
    if (line.done) throw new Error('the writing client exited')
    return JSON.parse(line.value) as WriteReport
  }
  await report()
  return { report, stop: () => void child.stdin.end() }
}

export function reportText({ acknowledged, lost, longestGapMs }: WriteReport): string {
  return `${acknowledged} writes, ${lost} lost, longest gap ${(longestGapMs / 1000).toFixed(1)} s`
}
