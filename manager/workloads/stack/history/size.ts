import assert from 'node:assert'
import { codec } from '../../../../proto/codec.ts'
import { type StoreAction, v1 } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { describe, subjectOf } from '../../../state/store/kinds.ts'
import { Transaction } from '../../../state/store/tx.ts'
import type { Tx } from '../../../state/store/types.ts'
import { TransactionTooLarge, encodeTransaction } from '../../../state/store/wire.ts'

const LISTED_MAX = 3

const actions = codec(v1.StoreAction)

/**
 * Checks that a deploy's changes fit in one transaction, even if the transaction will not be
 * committed.
 * @throws StatusError ResourceExhausted, with the sizes and a workaround
 */
export function checkSize(tx: Tx, stack: string, author: string): void {
  assert(tx instanceof Transaction, 'expected a Transaction, which records its changes')
  const changes = tx.actions()
  try {
    encodeTransaction(changes, author)
  } catch (error) {
    if (!(error instanceof TransactionTooLarge)) throw error
    throw new StatusError(
      'ResourceExhausted',
      `stack ${stack}: the deploy is too large (${error.bytes} bytes of changes; the limit is ${error.maxBytes}), so nothing was changed. The largest objects are ${largest(changes)}. Deploy in stages: first deploy a file with only some of these objects, without --prune, then deploy the full file`,
    )
  }
}

export function fitsInTransaction(tx: Tx, author: string): boolean {
  assert(tx instanceof Transaction, 'expected a Transaction, which records its changes')
  try {
    encodeTransaction(tx.actions(), author)
    return true
  } catch (error) {
    if (error instanceof TransactionTooLarge) return false
    throw error
  }
}

function largest(changes: readonly StoreAction[]): string {
  return changes
    .map(action => {
      const { kind, object } = subjectOf(action)
      return { name: describe(kind, object), bytes: actions.encode(action).length }
    })
    .toSorted((a, b) => b.bytes - a.bytes)
    .slice(0, LISTED_MAX)
    .map(({ name, bytes }) => `${name} (${bytes})`)
    .join(', ')
}
