// Removes a stack.
import type { RemoveStackResponse, StackPart } from '../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import { setAsideNotes } from '../../state/left-volumes.ts'
import { setCheckpointsAside } from '../../data/checkpoints/removed-stack.ts'
import { requireNoRollback } from '../../data/checkpoints/records.ts'
import { partsOf, stackOf, type PartKind } from '../../workloads/stack/model/labels.ts'
import { referredBy } from '../../workloads/stack/lifecycle/leaving.ts'
import { deleteSources } from '../../workloads/stack/history/source.ts'
import { endPolicy, volumesWithPolicy } from '../../workloads/stack/data/backup-settings.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { backupSecrets } from '../../data/volumes/backup/secrets.ts'
import { beginCloneRemoval } from '../../workloads/stack/lifecycle/clone-removal.ts'
import { beginRemoval } from '../../workloads/stack/lifecycle/removal.ts'
import { forgetRevisions, pauseLink } from '../../git/stack-changes.ts'
import { withRemovedServices } from '../../state/removed-services.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ControlDeps } from '../deps.ts'
import { revisionsOf } from '../../revisions/stacks.ts'
import { withBackupSettings } from '../../../services/backup/stack-backup.ts'
import { NO_POLICY } from '../../../services/backup/volume-policy.ts'
import { unrecorded } from './list.ts'

/**
 * Removes the stack's services in order. Its networks, secrets and configs are removed once the
 * last task that uses them has stopped, and then the stack itself is removed. Only a sealed copy's
 * data is deleted.
 * @throws StatusError NotFound; FailedPrecondition if a service outside the stack uses one of the
 * stack's objects
 */
export async function removeStack(
  deps: ControlDeps,
  request: { readonly name: string },
): Promise<RemoveStackResponse> {
  const id = newId(deps.random)
  const removed = await deps.store.update(tx => {
    const { name } = request
    const nowMs = deps.clock.now()
    const [stack] = tx.byName('stack', name)
    const volumes = stack?.clone ? beginCloneRemoval(tx, stack, nowMs) : []
    const warnings = [
      ...pauseLink(tx, name, 'the stack was removed', nowMs),
      ...(stack?.clone ? [] : keepData(deps, tx, name)),
    ]
    forgetRevisions(tx, name)
    return { ...removeFrom(deps, tx, name, id), volumes, warnings }
  })
  return { ...removed, services: removed.services.map(service => redact('service', service)) }
}

/** @returns notes about the data that is set aside */
function keepData({ clock, random }: ControlDeps, tx: Tx, name: string): readonly string[] {
  return [
    ...setAsideNotes(tx, partsOf(tx, 'service', name)),
    ...setCheckpointsAside(tx, name, { nowMs: clock.now(), newId: () => newId(random) }),
  ]
}

function removeFrom(
  deps: ControlDeps,
  tx: Tx,
  name: string,
  id: string,
): Omit<RemoveStackResponse, 'volumes' | 'warnings'> {
  const stack = tx.byName('stack', name)[0]
  const services = partsOf(tx, 'service', name)
  const kinds = ['network', 'secret', 'config'] as const
  const leaving = kinds.flatMap(kind =>
    partsOf(tx, kind, name).map((object): StackPart => ({ kind, id: object.id })),
  )
  if (!stack && services.length + leaving.length === 0) {
    throw new StatusError('NotFound', `stack ${name} not found`)
  }
  requireUnusedByOthers(deps, tx, name, leaving)
  requireNoRollback(tx, name)
  if (stack) for (const { id: gone } of revisionsOf(tx, stack.id)) tx.delete('revision', gone)
  leaving.push(...beginRemoval(tx, services, deps.clock.now()))
  deleteSources(tx, name)
  for (const volume of volumesWithPolicy(tx, name)) endPolicy(tx, volume)
  const removing = { removing: true, leaving, sourceId: '', checkpoints: [] }
  if (stack) {
    const cleared = withRemovedServices(withBackupSettings(stack, NO_POLICY, []), [])
    tx.update('stack', { ...cleared, ...removing })
  } else tx.create('stack', { ...unrecorded(name), id, ...removing })
  const forBackups = backupSecrets(tx)
  const names = (kind: (typeof kinds)[number], isKept = false): string[] =>
    partsOf(tx, kind, name)
      .filter(object => forBackups.has(object.id) === isKept)
      .map(object => displayName(object))
  return {
    services,
    networks: names('network'),
    secrets: names('secret'),
    configs: names('config'),
    keptSecrets: names('secret', true),
  }
}

function requireUnusedByOthers(
  deps: ControlDeps,
  tx: ReadTx,
  name: string,
  parts: readonly StackPart[],
): void {
  const ids = new Map(parts.map(part => [part.id, part.kind as PartKind]))
  for (const service of tx.list('service')) {
    if (stackOf(service) === name) continue
    const used = referredBy(service).find(id => ids.has(id))
    const kind = ids.get(used ?? '')
    if (used === undefined || kind === undefined) continue
    const what = tx.get(kind, used)?.spec?.annotations?.name ?? used
    const isHidden = deps.permits?.('view', storedOwner(service)) === false
    const user = isHidden ? 'a service' : `service ${displayName(service)}`
    throw failedPrecondition(
      `stack ${name}: ${kind} ${what} is in use by ${user}, which is not part of the stack; nothing was removed`,
    )
  }
}
