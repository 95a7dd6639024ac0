import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

/** The mount points of the hierarchies that are used to freeze or signal a whole cgroup. */
const MOUNT_POINTS: Readonly<Record<string, readonly string[]>> = {
  '': ['/sys/fs/cgroup', '/sys/fs/cgroup/unified'],
  freezer: ['/sys/fs/cgroup/freezer'],
  'name=systemd': ['/sys/fs/cgroup/systemd'],
}

/**
 * Moves a child process from the cgroup of the daemon's unit or container to a sibling, so that
 * `docker pause`, `systemctl freeze` and `systemctl kill` do not affect it.
 */
export function moveToSiblingCgroup(pid: number, name: string, isInContainer: boolean): void {
  const lines = readFileSync(`/proc/${pid}/cgroup`, 'utf8').matchAll(/^\d+:([^:]*):(\/.+)$/gm)
  for (const [, controller = '', path = ''] of lines) {
    if (!isInContainer && basename(path) !== 'skein.service') continue
    const root = MOUNT_POINTS[controller]?.find(at => existsSync(join(at, path, 'cgroup.procs')))
    if (root === undefined) continue
    const sibling = join(root, dirname(path), name)
    mkdirSync(sibling, { recursive: true })
    writeFileSync(join(sibling, 'cgroup.procs'), String(pid))
  }
}
