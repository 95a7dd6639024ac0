// Checks that a node has enough disk space.
import { statfs } from 'node:fs/promises'
import { messageOf } from '../../runtime/errors.ts'
import type { HostFinding } from './finding.ts'

const MIN_FREE_BYTES = 2e9

export async function checkDisk(path: string): Promise<readonly HostFinding[]> {
  try {
    const { bavail, bsize } = await statfs(path)
    const free = `${(bavail * bsize) / 1e9 > 10 ? Math.round((bavail * bsize) / 1e9) : ((bavail * bsize) / 1e9).toFixed(1)} GB free in ${path}`
    const isScarce = bavail * bsize < MIN_FREE_BYTES
    return [{ part: 'disk', verdict: isScarce ? 'fault' : 'ok', text: free }]
  } catch (error) {
    // A missing directory is fine, because the daemon and the engine create their directories.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    return [{ part: 'disk', verdict: 'fault', text: messageOf(error) }]
  }
}
