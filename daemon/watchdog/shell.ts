// Starts a watchdog's shell script in a way that lets it outlive the daemon.
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { withProgramCheck } from '../../runtime/shell-script.ts'
import type { HostPrograms } from '../process/host-programs.ts'

/** Starts from an open file, because an upgrade or `docker rm` may remove the binary's path. */
const OPEN_FILE = '/proc/self/fd/3'
/** The command for Node.js in a script. */
export const NODE = '"$NODE"'
/**
 * Fails unless Node.js runs, which a script must know before anything depends on it. Standard error
 * is then closed, because nobody reads it once the daemon has died.
 */
export const REQUIRE_NODE = `${NODE} --version >/dev/null || exit 126
exec 2>/dev/null`

export interface WatchdogHost {
  readonly isInContainer: boolean
  /** Has the image's Node.js together with its libraries, which the host may lack. */
  readonly hostPrograms?: Pick<HostPrograms, 'dir'> | undefined
}

/** The script can run Node.js as NODE. The caller moves it out of the daemon's cgroups. */
export function startScript(
  name: string,
  script: string,
  variables: Readonly<Record<string, string>>,
  { isInContainer, hostPrograms }: WatchdogHost,
): ChildProcess {
  // `docker rm` removes the image's tools, so the script uses those of the host.
  const prefix = isInContainer ? ['nsenter', '-t', '1', '-m', '--'] : []
  const [program, ...args] = [...prefix, 'sh', '-c', 'eval "$SCRIPT"', name]
  const env = {
    PATH: `${process.env['PATH'] ?? '/usr/bin'}:/bin`,
    SCRIPT: withProgramCheck(script),
    NODE: hostPrograms ? `${OPEN_FILE}/node` : OPEN_FILE,
    // The host's configuration may be for another version of OpenSSL.
    OPENSSL_CONF: '/dev/null',
    ...variables,
  }
  const node = openSync(hostPrograms?.dir ?? '/proc/self/exe', 'r')
  try {
    return spawn(program, args, {
      detached: true,
      cwd: '/',
      env,
      stdio: ['pipe', 'pipe', 'pipe', node],
    })
  } finally {
    closeSync(node)
  }
}

/** Calls `ended` with the cause if the script cannot start, and when it has exited. */
export function onScriptEnd(
  name: string,
  child: ChildProcess,
  ended: (cause: string) => void,
): void {
  let stderr = ''
  child.stderr?.on('data', chunk => (stderr += String(chunk)))
  // A write fails if the script has exited, which `close` reports with the script's message.
  child.stdin?.on('error', () => undefined)
  child.on('error', error => ended(error.message))
  child.on('close', (code, signal) =>
    ended(stderr.trim() || `${name} exited with ${signal ?? `code ${code}`}`),
  )
}
