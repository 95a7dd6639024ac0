// Finds the services that may still need the names of a service which their stack has pruned.
// @see docs/design/handover.md#names
import type { NetworkAlias, Service, ServiceSpec } from '../../../proto/index.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { isDirty } from '../../../services/model/outdated.ts'
import { effectiveService } from '../../../services/model/rollout.ts'
import { holdsResources, isDesired } from '../../../services/model/task.ts'
import { replacesTasks } from '../../../services/spec/diff.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isOn } from './attachments.ts'

/** How long a renamed service's names are kept for clients that do not declare that they use it. */
export const NAME_GRACE_MS = 600_000

/** @param untilMs 0 if release 0.5 began the rename, and announced no limit */
export function isInGrace(untilMs: number | undefined, nowMs: number): boolean {
  return !untilMs || nowMs < untilMs
}

/** Whether a task of the service listens on a port, or its node has not reported that. */
export function acceptsConnections(tx: ReadTx, { id }: Service): boolean {
  return tx
    .tasksOfService(id)
    .some(task => isDesired(task) && task.status?.container?.listeners?.ports.length !== 0)
}

export function dnsNamesOf(service: Service): readonly NetworkAlias[] {
  const own = (effectiveService(service).spec?.task?.networks ?? []).flatMap(
    ({ target, aliases }) =>
      [nameOf(service), ...aliases].map(name => ({ networkId: target, name })),
  )
  return [...own, ...service.predecessors.flatMap(({ aliases }) => aliases)]
}

/** Whether the client runs, or may return to, a `depends_on` entry that its newest spec dropped. */
export function stillDependsOn(client: Service, names: readonly NetworkAlias[]): boolean {
  const newest = client.retiring ? null : client.spec
  const dependsOn = (spec: ServiceSpec | null, name: string): boolean =>
    spec?.rollout?.dependsOn.some(({ service }) => service === name) ?? false
  return names.some(
    ({ name }) => revisionsOf(client).some(it => dependsOn(it, name)) && !dependsOn(newest, name),
  )
}

/** Whether the client runs, or may return to, an outdated revision that can resolve the names. */
export function hasOutdatedRevisionOn(
  tx: ReadTx,
  client: Service,
  names: readonly NetworkAlias[],
): boolean {
  const newest = client.retiring ? null : client.spec
  const outdated = [
    ...revisionsOf(client)
      .filter(spec => !newest || (spec !== newest && replacesTasks(spec, newest)))
      .map(({ task }) => task),
    ...tx
      .tasksOfService(client.id)
      .filter(task => holdsResources(task) && isDirty(task, client, tx.get('node', task.nodeId)))
      .map(({ spec }) => spec),
  ]
  return outdated.some(task => names.some(({ networkId }) => isOn(task, networkId)))
}

function revisionsOf(client: Service): readonly ServiceSpec[] {
  return [client.workingSpec, effectiveService(client).spec].flatMap(spec => spec ?? [])
}
