import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** The cgroup of a systemd service, a login session or an OpenRC service. */
const SUPERVISED = /(?:\.service|\.scope|\/openrc\.[^/]+)$/

/**
 * Moves a child process out of the cgroups of the daemon's unit or container, which systemd and the
 * engine freeze and kill as a whole. On cgroup v1, they use several hierarchies for that.
 * @param root the host's root directory, because a container on v1 sees only its own cgroups
 * @throws Error if the process may still be killed together with the daemon
 */
export function leaveCgroups(pid: number, isInContainer: boolean, root: string): void {
  const cgroupsOf = (id: number): string => readFileSync(join(root, `proc/${id}/cgroup`), 'utf8')
  const cgroups = cgroupsOf(pid)
  const lines = [...cgroups.matchAll(/^\d+:(?:name=)?([^:]*):(\/.+)$/gm)]
  if (isInContainer && (lines.length === 0 || cgroups === cgroupsOf(1)))
    throw new Error('the container needs --pid host and --cgroupns host')
  for (const [, controller = '', path = ''] of lines) {
    if (!isInContainer && !SUPERVISED.test(path)) continue
    const own = (controller === '' ? ['', 'unified'] : [controller])
      .map(hierarchy => join(root, 'sys/fs/cgroup', hierarchy, path))
      .find(dir => existsSync(join(dir, 'cgroup.procs')))
    // A host with cgroup v1 may list the unified hierarchy without using it.
    if (own === undefined && controller === '' && lines.length > 1) continue
    if (own === undefined) throw new Error(`cgroup ${path} is not in /sys/fs/cgroup`)
    // Only leaves may have processes on v2, whereas a new cpuset on v1 would have no CPUs.
    const target = join(dirname(own), controller === '' ? 'skein-watchdog' : '')
    mkdirSync(target, { recursive: true })
    writeFileSync(join(target, 'cgroup.procs'), String(pid))
  }
}
