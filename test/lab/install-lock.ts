// Serializes everything that runs apt, dpkg or mmdebstrap across processes. apt exits with an error
// when another apt holds its lock, and `apt-get update` replaces the lists that others read.
import { join } from 'node:path'
import { labRoot } from './layout.ts'
import { withLock } from './lock.ts'

/** Longer than the slowest installation, which is a Debian root. */
const WAIT_LIMIT_MS = 30 * 60_000

/** Runs `work` while no other process installs or downloads packages. Not reentrant. */
export function withInstallLock<T>(work: () => Promise<T>): Promise<T> {
  // The dot keeps the name apart from the locks of labs.
  return withLock(join(labRoot(), '.install.lock'), work, WAIT_LIMIT_MS)
}
