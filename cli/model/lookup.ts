import type { Node, Task } from '../../proto/index.ts'
import { identifies, SHORT_ID_LENGTH } from '../../services/kinds/id-reference.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import { isUnreachable } from '../../services/status/replicas.ts'
import { Failure } from '../failure.ts'
import { didYouMean } from '../suggest.ts'
import { taskLabel } from '../../services/task/task.ts'

/** Shortens an ID for listings. */
export function shortId(id: string, noTrunc = false): string {
  return noTrunc ? id : id.slice(0, SHORT_ID_LENGTH)
}

/** Maps node IDs to names. A removed node is shown by its shortened ID. */
export class NodeNameLookup {
  readonly #names: ReadonlyMap<string, string>
  readonly #nodes: ReadonlyMap<string, Node>

  constructor(nodes: readonly Node[]) {
    this.#names = new Map(nodes.map(node => [node.id, nodeName(node)]))
    this.#nodes = new Map(nodes.map(node => [node.id, node]))
  }

  of(id: string): string {
    return id === '' ? '' : (this.#names.get(id) ?? shortId(id))
  }

  ofTask(task: Task): string {
    return taskLabel(task, this.#nodes.get(task.nodeId))
  }

  /** Whether the node's last report may be outdated. */
  isLost(id: string): boolean {
    return id !== '' && isUnreachable(this.#nodes.get(id))
  }
}

export interface NamedObject {
  readonly id: string
  readonly name: string
}

/**
 * Finds one of `candidates` by ID, name or unambiguous ID prefix, in that order. A name that is
 * also the short ID of another candidate is ambiguous.
 * @throws Failure that lists the ambiguous matches or suggests the closest name
 */
export function find<T extends NamedObject>(
  candidates: readonly T[],
  reference: string,
  kind: string,
): T {
  const isId = candidates.some(({ id }) => identifies(reference, id))
  const exact =
    candidates.find(candidate => candidate.id === reference) ??
    candidates.find(candidate => !isId && candidate.name === reference)
  if (exact !== undefined) return exact
  const byPrefix = candidates.filter(
    candidate =>
      reference !== '' && (candidate.id.startsWith(reference) || candidate.name === reference),
  )
  const [only, second] = byPrefix
  if (only !== undefined && second === undefined) return only
  if (only !== undefined) {
    throw new Failure(`${kind} ${reference} is ambiguous (${byPrefix.length} matches found)`, {
      why: byPrefix.slice(0, 10).map(match => `${shortId(match.id)}  ${match.name}`),
      next: ['specify a longer ID prefix, or the name'],
    })
  }
  const suggestion = didYouMean(
    reference,
    candidates.map(candidate => candidate.name),
  )
  throw new Failure(`no such ${kind}: ${reference}`, {
    next: suggestion === undefined ? [] : [suggestion],
  })
}
