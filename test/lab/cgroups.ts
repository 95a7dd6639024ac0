// Manages a lab host's cgroup under cgroup v1 (one hierarchy per controller), v2, or both.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LabError } from './errors.ts'
import { waitFor } from './wait.ts'

interface Hierarchy {
  readonly mountPoint: string
  readonly version: 1 | 2
  readonly controllers: readonly string[]
}

/**
 * Candidate cgroup hierarchies for a host's system processes. One hierarchy is enough for these
 * processes, whereas runc adds containers to all of them.
 */
const HOME_CONTROLLERS = ['pids', 'freezer', 'name=systemd']
const REMOVE_TIMEOUT_MS = 10_000

/**
 * Creates a cgroup for a host's system processes (engine and daemons) next to its containers'
 * cgroups. It is needed because under cgroup v2 a cgroup with children cannot contain processes.
 * @returns the file to write a PID to
 * @throws {LabError} if no cgroup file system is mounted
 */
export function hostCgroupFile(group: string): string {
  const all = hierarchies()
  const home =
    HOME_CONTROLLERS.map(name => all.find(h => h.controllers.includes(name))).find(h => h) ??
    all.find(h => h.version === 2)
  if (home === undefined) throw new LabError('no cgroup is mounted; mount one at /sys/fs/cgroup')
  const dir = join(home.mountPoint, group, 'system')
  mkdirSync(dir, { recursive: true })
  return join(dir, 'cgroup.procs')
}

/**
 * Creates a cgroup in every hierarchy.
 * @returns the files to write a PID to
 */
export function createCgroup(group: string, child: string): readonly string[] {
  return hierarchies().map(({ mountPoint, controllers }) => {
    const dirs = [join(mountPoint, group), join(mountPoint, group, child)] as const
    mkdirSync(dirs[1], { recursive: true })
    // Under cgroup v1, a new cpuset has no CPUs and no memory, and accepts no processes.
    for (const name of controllers.includes('cpuset') ? ['cpuset.cpus', 'cpuset.mems'] : [])
      for (const dir of dirs) writeFileSync(join(dir, name), readFileSync(join(mountPoint, name)))
    return join(dirs[1], 'cgroup.procs')
  })
}

/** @throws {LabError} if the memory controller is not mounted */
export function memoryHierarchy(): Hierarchy {
  const all = hierarchies()
  const found = all.find(h => h.controllers.includes('memory')) ?? all.find(h => h.version === 2)
  if (found === undefined) throw new LabError('no cgroup with the memory controller is mounted')
  return found
}

/** Returns the PIDs of all processes in a cgroup and its descendants, across all hierarchies. */
export function cgroupMembers(group: string): readonly number[] {
  const pids = new Set<number>()
  for (const dir of groupDirs(group)) {
    for (const line of readLines(join(dir, 'cgroup.procs'))) pids.add(Number(line))
  }
  return [...pids]
}

/** Thaws paused containers, so that they can be killed. */
export function thawCgroup(group: string): void {
  for (const dir of groupDirs(group)) {
    writeIfPresent(join(dir, 'freezer.state'), 'THAWED')
    writeIfPresent(join(dir, 'cgroup.freeze'), '0')
  }
}

/**
 * Removes a cgroup and its descendants. Retries, because the kernel briefly rejects the removal
 * after the last process has exited.
 * @throws {LabError} if a cgroup is still in use after 10 s
 */
export async function removeCgroup(group: string): Promise<void> {
  let busy = ''
  const gone = await waitFor(() => {
    busy = ''
    for (const dir of groupDirs(group).toReversed()) {
      try {
        rmdirSync(dir)
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') busy = dir
      }
    }
    return busy === ''
  }, REMOVE_TIMEOUT_MS)
  if (!gone) throw new LabError(`cgroup ${busy} is still in use; see ${busy}/cgroup.procs`)
}

/** Returns the cgroup's directories, parents before children. */
function groupDirs(group: string): readonly string[] {
  return hierarchies().flatMap(({ mountPoint }) => tree(join(mountPoint, group)))
}

function tree(dir: string): readonly string[] {
  if (!existsSync(dir)) return []
  try {
    const children = readdirSync(dir, { withFileTypes: true }).filter(entry => entry.isDirectory())
    return [dir, ...children.flatMap(child => tree(join(dir, child.name)))]
  } catch {
    return [dir]
  }
}

function hierarchies(): readonly Hierarchy[] {
  const found: Hierarchy[] = []
  for (const line of readLines('/proc/self/mounts')) {
    const [, mountPoint, type, options] = line.split(' ')
    if (mountPoint === undefined || options === undefined) continue
    if (type === 'cgroup') found.push({ mountPoint, version: 1, controllers: options.split(',') })
    if (type === 'cgroup2') found.push({ mountPoint, version: 2, controllers: [] })
  }
  return found
}

function readLines(file: string): readonly string[] {
  try {
    return readFileSync(file, 'utf8').split('\n').filter(Boolean)
  } catch {
    return []
  }
}

export function writeIfPresent(file: string, text: string): void {
  if (!existsSync(file)) return
  try {
    writeFileSync(file, text)
  } catch {
    // The cgroup was removed in the meantime.
  }
}
