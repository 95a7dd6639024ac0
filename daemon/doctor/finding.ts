import { sanitizeLine } from '../../runtime/text.ts'

/** One line of `skein doctor` output. */
export interface HostFinding {
  /** The component that was checked, such as `engine`. */
  readonly part: string
  /**
   * `note` is a warning about a problem that does not prevent operation. `fault` means that the
   * host cannot run reliably as a node.
   */
  readonly verdict: 'ok' | 'note' | 'fault'
  readonly text: string
  /** Suggested fix: a command or a setting. */
  readonly next?: string | undefined
}

/** The checks that `swarm init` and `swarm join` run. */
export interface EntryChecks {
  host(): Promise<readonly HostFinding[]>
  /** Checks the path to a manager (`host:port`) that has just responded. */
  path(manager: string): Promise<readonly HostFinding[]>
  /** Returns the tools that the host lacks to encrypt traffic between nodes. */
  missingWireguardTools(): Promise<readonly string[]>
  /** Returns the subnets of a Docker Swarm that runs on the host's engine. */
  swarmSubnets(): Promise<readonly string[]>
}

/**
 * Runs a command to completion, regardless of its exit code. A missing command results in exit code
 * 127.
 */
export type RunProgram = (
  argv: readonly string[],
) => Promise<{ readonly code: number; readonly output: string }>

/**
 * Formats the findings as lines. Control characters are escaped, so that output from other programs
 * cannot control the terminal.
 */
export function findingLines(findings: readonly HostFinding[]): string {
  const width = Math.max(...findings.map(({ part }) => part.length))
  return findings
    .map(({ part, verdict, text, next }) => {
      const line = `${verdict.padEnd(5)}  ${part.padEnd(width)}  ${sanitizeLine(text)}\n`
      return next === undefined
        ? line
        : `${line}${' '.repeat(width + 9)}next: ${sanitizeLine(next)}\n`
    })
    .join('')
}

/** Formats the findings as one JSON object per line, like the other listings. */
export function findingsJson(findings: readonly HostFinding[]): string {
  return findings
    .map(
      ({ part, verdict, text, next = '' }) =>
        `${JSON.stringify({ Part: part, Verdict: verdict, Text: text, Next: next })}\n`,
    )
    .join('')
}
