// Starts a watchdog's shell script in a way that lets it outlive the daemon.
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'

/** An open file, because an upgrade or `docker rm` may remove the binary's path. */
export const NODE = '/proc/self/fd/3'

/** The script can run Node.js as NODE. The caller moves it out of the daemon's cgroups. */
export function startScript(
  name: string,
  script: string,
  variables: Readonly<Record<string, string>>,
  isInContainer: boolean,
): ChildProcess {
  // `docker rm` removes the image's tools, so the script uses those of the host.
  const prefix = isInContainer ? ['nsenter', '-t', '1', '-m', '--'] : []
  const [program, ...args] = [...prefix, 'sh', '-c', 'eval "$SCRIPT"', name]
  const env = { PATH: `${process.env['PATH'] ?? '/usr/bin'}:/bin`, SCRIPT: script, ...variables }
  const node = openSync('/proc/self/exe', 'r')
  try {
    return spawn(program, args, {
      detached: true,
      cwd: '/',
      env,
      stdio: ['pipe', 'pipe', 'ignore', node],
    })
  } finally {
    closeSync(node)
  }
}
