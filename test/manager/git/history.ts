// One manager's history of attempts, on an in-memory disk.
import { aesSealer } from 'raft-ts/storage'
import type { Test } from 'tap'
import { followAttempts, type HistoryFollowerDeps } from '../../../manager/git/history/follow.ts'
import { AttemptHistory } from '../../../manager/git/history/history.ts'
import { MemoryFs } from '../../../runtime/fs.ts'
import { seededRandom } from '../../../runtime/random.ts'

export async function aHistory(
  t: Test,
  deps: Omit<HistoryFollowerDeps, 'address' | 'fetchRecords'>,
  fs = new MemoryFs(),
  fetchRecords: HistoryFollowerDeps['fetchRecords'] = async () => [],
) {
  const sealer = aesSealer(new Uint8Array(32), seededRandom(1))
  const history = await AttemptHistory.open({ ...deps, fs, dir: '/attempts', sealer })
  const stop = followAttempts({ ...deps, address: 'self:2377', fetchRecords }, history)
  t.teardown(stop)
  return { history, fs, stop }
}
