// The compose file of a stack as it was written. Each version is an immutable object that the stack
// and its revisions refer to, so that the text is written to the log once and is never watched.
import type { ComposeSource, Stack } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import type { Tx } from '../../../state/store/types.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { currentContent } from './revisions.ts'
import { fitsInTransaction } from './size.ts'
import { revisionsOf } from '../../../revisions/stacks.ts'

/**
 * Makes the declared file the stack's current file. This is the last write of a deploy, because the
 * file is dropped if the transaction has no room for it.
 * @param hasChanges whether the deploy changed the stack, which makes the previous file outdated
 * @returns warnings
 */
export function recordSource(
  tx: Tx,
  { name, source, newId, author, hasBuilds }: DeclaredStack,
  hasChanges: boolean,
): readonly string[] {
  const current = tx.get('source', tx.byName('stack', name)[0]?.sourceId ?? '')
  // The current file still describes the stack, so only another file replaces it. A stored file
  // also shows that the stack builds nothing, which lets its services follow other stacks' builds.
  const isOnlyFile = source?.text === '' && Boolean(current?.content?.text) && !hasBuilds
  if (!hasChanges && (!source || isOnlyFile)) return []
  setSource(tx, name, source ? ensureSource(tx, name, source, newId) : '')
  if (fitsInTransaction(tx, author)) return []
  setSource(tx, name, '')
  return [`stack ${name}: this deploy is too large to store its compose file as well`]
}

export function deleteSources(tx: Tx, name: string, kept: readonly string[] = []): void {
  for (const { id } of tx.byName('source', name)) if (!kept.includes(id)) tx.delete('source', id)
}

/** Returns the ID of the version with this content, which is created if there is none. */
function ensureSource(tx: Tx, stack: string, spec: ComposeSource, newId: string): string {
  const same = tx.byName('source', stack).find(each => equal(each.content, spec))
  if (same) return same.id
  tx.create('source', { id: newId, meta: null, stack, content: spec })
  return newId
}

/**
 * The newest revision also gets the file if it still describes the stack, so that a rollback to it
 * includes later edits that changed nothing else, such as comments.
 */
function setSource(tx: Tx, name: string, sourceId: string): void {
  const stack = tx.byName('stack', name)[0] as Stack
  if (stack.sourceId !== sourceId) tx.update('stack', { ...stack, sourceId })
  const newest = revisionsOf(tx, stack.id).at(-1)
  if (newest && newest.sourceId !== sourceId && equal(newest.stack, currentContent(tx, stack)))
    tx.update('revision', { ...newest, sourceId })
  deleteSources(tx, name, [sourceId, ...revisionsOf(tx, stack.id).map(each => each.sourceId)])
}
