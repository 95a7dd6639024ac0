// Implements `skein manager repair`: shows what a corrupt log still contains, prompts for
// confirmation, and truncates the log before the corrupt part.
import { join } from 'node:path'
import { planRepair, type Repair, type RaftFs, repairLog, aesSealer } from 'raft-ts/storage'
import { fromRaftError } from '../../manager/state/raft/errors.ts'
import type { Fs } from '../../runtime/fs.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Random } from '../../runtime/random.ts'
import { parseUnlockKey } from '../../proto/unlock-key.ts'
import { existingMember, isMemberLocked, managerDir } from '../member/member-state.ts'

export interface RepairDeps {
  readonly dataDir: string
  readonly fs: Fs
  readonly raftFs: RaftFs
  readonly random: Random
  readonly write: (text: string) => void
  /** Prompts the user to continue, after showing what will be lost. */
  readonly confirm: () => Promise<boolean>
  /**
   * Returns the unlock key of a locked manager, or undefined if none is provided. Only called if
   * the key is needed.
   */
  readonly unlockKey?: () => Promise<string | undefined>
}

/**
 * Repairs the log of the manager in `dataDir`, which the caller must have locked.
 * @throws StatusError FailedPrecondition if the directory has no manager state or the user
 * declines; DataLoss if nothing can be salvaged
 */
export async function repairManager(deps: RepairDeps): Promise<void> {
  const { dataDir, fs, raftFs, random, write } = deps
  const member = await existingMember({ fs, dataDir, random, kek: await keyFor(deps) })
  if (member === undefined)
    throw new StatusError(
      'FailedPrecondition',
      `${dataDir} does not contain manager state; specify another directory with --data-dir`,
    )
  const options = {
    fs: raftFs,
    dir: join(managerDir(dataDir), 'raft'),
    encryption: aesSealer(member.dataKey, random, member.formerKeys),
  }
  try {
    const plan = await planRepair(options)
    write(planText(plan))
    if (plan.damage === undefined) return
    if (!(await deps.confirm()))
      throw new StatusError(
        'FailedPrecondition',
        'repair was not confirmed, so nothing was changed; use --yes to skip the prompt',
      )
    const { aside, lastIndex } = await repairLog(options)
    write(
      `Repaired: the log now ends at entry ${lastIndex}. The original files were moved to ${aside}\n`,
    )
    write(adviceText(plan, member.raftId))
  } catch (error) {
    throw fromRaftError(error, () => undefined)
  }
}

/**
 * Returns the key that decrypts a locked manager's keys, or undefined if the manager is not locked.
 */
async function keyFor(deps: RepairDeps): Promise<Uint8Array | undefined> {
  if (!(await isMemberLocked(deps))) return undefined
  const text = await deps.unlockKey?.()
  if (text) return parseUnlockKey(text)
  throw new StatusError(
    'FailedPrecondition',
    'this manager is locked, so its log cannot be read without the unlock key (shown by skein swarm unlock-key); provide the key with --unlock-key-file FILE',
  )
}

function planText({ damage, lastIndex, snapshotIndex }: Repair): string {
  const kept = `  kept: everything up to entry ${lastIndex} (the snapshot covers entries up to ${snapshotIndex})\n`
  if (damage === undefined) return `The log is intact; there is nothing to repair.\n${kept}`
  const { file, offset, detail, lostFiles, lostIndex } = damage
  const lost =
    lostIndex > lastIndex
      ? `entries ${lastIndex + 1} to ${lostIndex}, and any later entries that are unreadable`
      : 'everything after that point, none of which is readable'
  const files = lostFiles.map(name => `\n        ${name}`).join('')
  const whole = lostFiles.length === 0 ? '' : `\n        and the files${files}`
  return `${file} is damaged at byte ${offset}: ${detail}.\n${kept}  lost: ${lost}${whole}\n`
}

function adviceText({ members }: Repair, raftId: number): string {
  const voters = members.filter(member => !member.learner)
  // A list without this manager is from before it joined, so it says nothing about today's.
  if (!voters.some(({ id }) => id === raftId))
    return 'The list of managers was among the lost entries. If the cluster has other managers, demote and remove this node on one of them. Then start the daemon here, run skein swarm leave --force, and join again. If there are no other managers, restore the cluster from a backup: skein cluster restore FILE\n'
  if (voters.length === 1) return 'This is the only manager. You can now start its daemon.\n'
  return `This is one of ${voters.length} managers. It has lost entries and votes that it may have acknowledged, so it should not resume with this log while the other managers have quorum. On one of them, demote and remove this node. Then start the daemon here, run skein swarm leave --force, and join again.\n`
}
