import { StatusError } from '../../../runtime/errors.ts'
import type { Task } from '../../../proto/index.ts'
import { hasIdForm, identifies } from '../../../services/kinds/id-reference.ts'
import { describe } from './kinds.ts'
import type { Kind, ReadTx, Tables } from './types.ts'

/** Maximum number of candidates listed in the error. */
const CANDIDATES = 5

/**
 * Finds an object by ID, exact name or unambiguous ID prefix, in that order. A name that is also
 * the short ID of another object is ambiguous.
 * @throws StatusError NotFound, or InvalidArgument with a list of candidates if the reference is
 * ambiguous
 */
export function resolve<K extends Kind>(
  view: Pick<ReadTx, 'get' | 'byName'>,
  ids: () => Iterable<string>,
  kind: K,
  reference: string,
): Tables[K] {
  if (reference === '')
    throw new StatusError('InvalidArgument', `${kind}: a name or ID is required`)
  const byId = view.get(kind, reference)
  if (byId !== undefined) return byId
  const named = view.byName(kind, reference)
  if (named[0] !== undefined) {
    const meant = new Set(named.map(object => object.id))
    if (hasIdForm(reference)) for (const id of ids()) if (identifies(reference, id)) meant.add(id)
    if (meant.size > 1) throw ambiguous(kind, reference, [...meant])
    return named[0]
  }
  const matches: string[] = []
  for (const id of ids()) {
    if (id.startsWith(reference) && matches.push(id) > CANDIDATES) break
  }
  const found = matches.length === 1 ? view.get(kind, matches[0] ?? '') : undefined
  if (found !== undefined) return found
  if (matches.length === 0) throw new StatusError('NotFound', `${kind} ${reference} not found`)
  const candidates = matches.map(id => {
    const object = view.get(kind, id)
    return object === undefined ? id : `${id} (${describe(kind, object)})`
  })
  throw ambiguous(kind, reference, candidates)
}

/**
 * Finds a task by its full name, "web.1.<task id>" or "web.<node id>.<task id>". The last part of
 * the name is the task ID.
 */
export function taskByName(get: (id: string) => Task | undefined, name: string): readonly Task[] {
  const dot = name.lastIndexOf('.')
  const task = dot < 0 ? undefined : get(name.slice(dot + 1))
  if (task === undefined) return []
  const prefix = `${task.serviceName}.${task.slot === 0 ? task.nodeId : task.slot}`
  return name.slice(0, dot).toLowerCase() === prefix.toLowerCase() ? [task] : []
}

function ambiguous(kind: Kind, reference: string, candidates: readonly string[]): StatusError {
  const named = candidates.slice(0, CANDIDATES).join(', ')
  const more = candidates.length > CANDIDATES ? ', …' : ''
  return new StatusError(
    'InvalidArgument',
    `${kind} ${reference} is ambiguous: ${named}${more}; use a longer ID prefix`,
  )
}
