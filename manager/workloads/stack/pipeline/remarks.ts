// Remembers the remarks of a stack's last deploy, so that the next one can tell which are new.
import type { Stack } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { isRemarkId, type Remark } from '../../../../services/stack/remarks.ts'
import type { Tx } from '../../../state/store/types.ts'
import type { DeclaredStack } from '../model/declared.ts'

/** Further remarks are not stored, and are therefore shown by every deploy. */
const REMARKS_MAX = 1_000

export interface StandingRemarks {
  readonly standingWarnings: readonly string[]
  readonly standingRemarkIds: readonly string[]
}

/** @returns the remarks that the last deploy had too */
export function recordRemarks(
  tx: Tx,
  { name, isRollback, remarkIds: ofFiles = [] }: DeclaredStack,
  remarks: readonly Remark[],
): StandingRemarks {
  const stack = tx.byName('stack', name)[0] as Stack
  const earlier = new Set(stack.remarkIds)
  const all = new Set([...remarks.map(({ id }) => id), ...ofFiles.filter(isRemarkId)])
  const remarkIds = [...all].toSorted().slice(0, REMARKS_MAX)
  // A rollback reads no file, and the next deploy of the file would repeat all of its remarks.
  if (!isRollback && !equal(remarkIds, stack.remarkIds)) tx.update('stack', { ...stack, remarkIds })
  return {
    standingWarnings: remarks.filter(({ id }) => earlier.has(id)).map(({ text }) => text),
    standingRemarkIds: ofFiles.filter(id => earlier.has(id)),
  }
}
