// Finds the services that still need a name which their stack no longer declares.
// @see docs/design/handover.md#names
import type { NetworkAlias, Service, TaskSpec } from '../../../proto/index.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { effectiveService } from '../../../services/model/rollout.ts'
import { holdsResources } from '../../../services/model/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { wordListOf } from '../rollout/watch/dependencies.ts'
import { dependsOn, hasOtherFiles, isOn } from './host-references.ts'

export function dnsNamesOf(service: Service): readonly NetworkAlias[] {
  const own = (effectiveService(service).spec?.task?.networks ?? []).flatMap(
    ({ target, aliases }) =>
      [nameOf(service), ...aliases].map(name => ({ networkId: target, name })),
  )
  return [...own, ...service.predecessors.flatMap(({ aliases }) => aliases)]
}

/**
 * Whether a revision that the client runs or may return to has a reference that its newest spec has
 * dropped. References are counted, because `postgres` is also a URL scheme and a user name.
 * @param isRename whether an outgoing image or file counts as a reference too
 */
export function stillUses(
  tx: ReadTx,
  client: Service,
  aliases: readonly NetworkAlias[],
  isRename: boolean,
): boolean {
  const newest = client.retiring ? null : client.spec
  const specs = [client.workingSpec, effectiveService(client).spec]
  const running = tx.tasksOfService(client.id).filter(holdsResources)
  const tasks = [...new Set([...specs.map(spec => spec?.task), ...running.map(({ spec }) => spec)])]
  const outgoing = tasks.filter(
    task => isRename && newest && task && hasOtherFiles(task, newest.task),
  )
  return aliases.some(
    ({ name, networkId }) =>
      outgoing.some(task => isOn(task, networkId)) ||
      tasks.some(task => mentions(task, name) > mentions(newest?.task, name)) ||
      (specs.some(spec => dependsOn(spec, name)) && !dependsOn(newest, name)),
  )
}

function mentions(task: TaskSpec | null | undefined, name: string): number {
  return ` ${wordListOf(task).join('  ')} `.split(` ${name.replaceAll('.', '  ')} `).length - 1
}
