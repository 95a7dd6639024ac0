// Connects the history of Git deploys to this manager's disk and to the other managers.
import { join } from 'node:path'
import type * as grpc from '@grpc/grpc-js'
import type { HistoryFollowerDeps } from '../../manager/git/history/follow.ts'
import { AttemptHistory } from '../../manager/git/history/history.ts'
import { oneOff } from '../../proto/one-off.ts'
import { systemFs } from '../../runtime/fs.ts'
import { type MemberKeys, managerDir } from './member-state.ts'
import type { NodeDeps } from './options.ts'

const TIMEOUT_MS = 5_000

export function openGitHistory(deps: NodeDeps, { sealer }: MemberKeys): Promise<AttemptHistory> {
  const dir = join(managerDir(deps.config.dataDir), 'git-attempts')
  return AttemptHistory.open({ ...deps, fs: systemFs, dir, sealer })
}

export function recordFetcher(
  credentials: grpc.ChannelCredentials,
): HistoryFollowerDeps['fetchRecords'] {
  return async (address, known) => {
    const control = oneOff('Control', address, credentials, TIMEOUT_MS)
    return (await control.copyGitRecords({ known: [...known] })).records
  }
}
