// Filters engine events down to those that a user may see. Ownership comes from the managers'
// records, never from labels, which users can set.
import { principalOf } from '../../../manager/access/principal.ts'
import { ownerOf } from '../../../manager/state/owner.ts'
import type { Store } from '../../../manager/state/store/types.ts'
import type { Caller } from '../../../proto/service.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { ignoreCodes } from '../../../runtime/errors.ts'
import { TASK_ID_LABEL } from '../../../services/docker/containers/labels.ts'
import type { PermissionSet } from '../../../services/permissions/permissions.ts'
import type { Control } from '../docker/backend.ts'
import { withoutHiddenValues } from '../../../services/docker/engine-event.ts'

interface EngineEvent {
  readonly Type?: string
  readonly Actor?: {
    readonly ID?: string
    readonly Attributes?: Readonly<Record<string, string>> | null
  }
}

export interface EventFilterDeps {
  readonly store: Store
  readonly clock: Clock
  /** Control API client that acts with the user's permissions. */
  readonly control: Control
}

/**
 * Filters an engine event, which is given as one line of JSON. Its attributes include labels.
 * @returns undefined if the user may not see the event
 */
export async function filterEngineEvent(
  deps: EventFilterDeps,
  caller: Caller,
  line: string,
): Promise<string | undefined> {
  const { rights } = deps.store.view(tx =>
    principalOf(tx, caller.person?.credentialId ?? '', deps.clock.now()),
  )
  const event = JSON.parse(line) as EngineEvent
  if (!(await maySee(deps, rights, event))) return undefined
  return rights.allowsAllStacks('secrets') ? line : withoutHiddenValues(line, event)
}

/**
 * Images have no owner, and neither do containers that the cluster does not manage, so their events
 * require the `view` permission on all stacks.
 */
async function maySee(
  { store, control }: EventFilterDeps,
  rights: PermissionSet,
  { Type: type, Actor: actor }: EngineEvent,
): Promise<boolean> {
  if (rights.allowsAllStacks('view')) return true
  const { container, [TASK_ID_LABEL]: taskId } = actor?.Attributes ?? {}
  if (type === 'container') {
    if (taskId === undefined) return false
    const owner = recordedOwner(store, 'task', taskId)
    // The engine's event can arrive before the new task has been replicated to this manager's
    // store.
    return owner === undefined
      ? isFound(control.getTask({ id: taskId }))
      : rights.allows('view', owner)
  }
  // Networks and volumes can be shared, so connect and mount events are attributed to the container
  // involved instead.
  if (type !== 'image' && container !== undefined)
    return isFound(control.getContainer({ id: container }))
  const owner = type === 'volume' ? recordedOwner(store, 'volume', actor?.ID ?? '') : undefined
  return owner !== undefined && rights.allows('view', owner)
}

/**
 * Returns the owner of a task (by ID) or a volume (by name), even after it has been removed.
 * @returns undefined if the store has neither the object nor an event about it
 */
function recordedOwner(
  store: Store,
  kind: 'task' | 'volume',
  reference: string,
): string | undefined {
  const stored = store.view(tx => {
    const object = kind === 'task' ? tx.get(kind, reference) : tx.byName(kind, reference)[0]
    return object && ownerOf(tx, kind, object)
  })
  const key = kind === 'task' ? 'objectId' : 'name'
  return (
    stored ?? store.events.findLast(each => each.kind === kind && each[key] === reference)?.owner
  )
}

async function isFound(lookup: Promise<object>): Promise<boolean> {
  return (await lookup.catch(ignoreCodes('NotFound'))) !== undefined
}
