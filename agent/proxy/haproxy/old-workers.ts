// After a reload, the replaced workers finish their requests, which can take hours for WebSockets
// and streams. The current worker's counters do not include them.
import { ignoreCodes } from '../../../runtime/errors.ts'
import type { HaproxyConnectionDeps } from './socket/connection.ts'
import { askWorker, listOldWorkers } from './socket/master.ts'
import { type HaproxyStatRow, parseStats } from './socket/stats.ts'

/** The type mask 4 selects the rows of servers. */
const SHOW_SERVERS = 'show stat -1 4 -1'

/** Returns the servers that still have requests in flight in a replaced worker. */
export async function readOldWorkers(
  deps: HaproxyConnectionDeps,
  dir: string,
): Promise<readonly HaproxyStatRow[]> {
  const rows: HaproxyStatRow[] = []
  for (const pid of await listOldWorkers(deps, dir)) {
    // The worker exits as soon as its last request has ended.
    const csv = await askWorker(deps, dir, pid, SHOW_SERVERS).catch(ignoreCodes('Unavailable'))
    rows.push(...parseStats(csv ?? '').filter(({ inFlight }) => inFlight > 0))
  }
  return rows
}
