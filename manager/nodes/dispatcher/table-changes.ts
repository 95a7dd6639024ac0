import { make } from '../../../proto/codec.ts'
import { type Assignments, type NetworkTable, v1 } from '../../../proto/index.ts'
import { countsOf, patchOf } from '../../../services/net/table-patch.ts'
import { hasSameFrame } from './network-table.ts'

/** An Assignments message that contains no changes. */
export const NO_CHANGES: Assignments = make(v1.Assignments, {})

/** A message that contains only the changes to one network's table. */
export interface TableChangeMessage {
  readonly networkId: string
  readonly message: { readonly message: 'assignments'; readonly assignments: Assignments }
  /**
   * `updated` is the number of added or changed endpoints; `removed` is the number of removed
   * endpoints.
   */
  readonly updated: number
  readonly removed: number
}

/**
 * The diffs that bring an agent's endpoint table up to a given version, keyed by the version that
 * the agent currently has.
 */
type DiffsByBase = Map<NetworkTable | undefined, TableChangeMessage>

/**
 * Caches the diffs between table versions, so that each is computed once and shared by all agents
 * that need it.
 */
export class TableChanges {
  /** Cached diffs, keyed by the new table version. */
  readonly #known = new Map<NetworkTable, DiffsByBase>()

  /**
   * @param before the agent's current version of the table, or undefined if the agent does not have
   * the table yet
   */
  between(before: NetworkTable | undefined, after: NetworkTable): TableChangeMessage {
    const diffs: DiffsByBase = this.#known.getOrInsertComputed(after, () => new Map())
    return diffs.getOrInsertComputed(before, () => asPatch(before, after))
  }
}

function asPatch(before: NetworkTable | undefined, after: NetworkTable): TableChangeMessage {
  const frame = { ...after, endpoints: [] }
  const hasFrame =
    before !== undefined && hasSameFrame({ ...before, services: after.services }, after)
  const patch = patchOf(hasFrame ? before : { ...frame, endpoints: before?.endpoints ?? [] }, after)
  const rest = hasFrame ? {} : before ? { frames: [frame] } : { networks: [frame] }
  const { updated, removed } = countsOf(patch)
  return changeOf(after, { ...rest, patches: [patch] }, before ? updated : 0, removed)
}

export function changeOf(
  { networkId }: NetworkTable,
  fields: Partial<Assignments>,
  updated: number,
  removed: number,
): TableChangeMessage {
  const assignments = { ...NO_CHANGES, ...fields }
  return { networkId, message: { message: 'assignments', assignments }, updated, removed }
}
