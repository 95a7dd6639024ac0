// Builds a leader's responses to forwarded proposals, and the errors that are returned to callers
// whose proposals were rejected.
import { RaftError } from '../errors.ts'
import type { ForwardRefusal, ForwardResponse } from '../types.ts'

/** A proposal's index in the leader's log, or the reason why it was rejected. */
export type Outcome =
  { readonly index: number } | { readonly refused: Exclude<ForwardRefusal, 'none'> }

type Answer = Pick<ForwardResponse, 'first' | 'count' | 'index' | 'refused'>

/**
 * Merges proposal outcomes into responses. Consecutive accepted entries share one response, as do
 * consecutive rejections with the same reason.
 */
export function answersOf(outcomes: readonly Outcome[]): readonly Answer[] {
  const answers: { -readonly [K in keyof Answer]: Answer[K] }[] = []
  for (const [first, outcome] of outcomes.entries()) {
    const index = 'index' in outcome ? outcome.index : 0
    const refused = 'index' in outcome ? 'none' : outcome.refused
    const last = answers.at(-1)
    const follows = last?.refused === refused && (index === 0 || index === last.index + last.count)
    if (last !== undefined && follows) last.count += 1
    else answers.push({ first, count: 1, index, refused })
  }
  return answers
}

/** Creates the error for a proposal that member `leader` rejected. */
export function refusalError(refused: Exclude<ForwardRefusal, 'none'>, leader: number): RaftError {
  switch (refused) {
    case 'notLeader':
      return new RaftError('NotLeader', `member ${leader} is no longer the leader`)
    case 'transferring':
    case 'full':
    case 'pending':
      return new RaftError(
        'ProposalDropped',
        `the leader (member ${leader}) is temporarily rejecting proposals (reason: ${refused}); try again`,
      )
    case 'tooLarge':
      return new RaftError(
        'TooLarge',
        `the proposal exceeds the maxEntryBytes limit of the leader (member ${leader})`,
      )
    case 'stranger':
      return new RaftError(
        'Refused',
        `the leader (member ${leader}) does not recognize this member; add this member to the cluster first`,
      )
    case 'off':
      return new RaftError(
        'NotLeader',
        `the leader (member ${leader}) does not accept forwarded proposals; send the proposal directly to the leader`,
        { leader },
      )
  }
}
