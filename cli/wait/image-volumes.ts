// Reports the data that an update has left behind because its image declares other volumes. The
// plan can predict that only for an image that a node already has.
import type { Service } from '../../proto/index.ts'
import { reportedVolumeChanges } from '../../services/data/image-volumes.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { NodeNameLookup } from '../model/lookup.ts'
import { currentTasks } from './current.ts'

/**
 * @param updated the services as the update stored them
 * @param announced the output that has already described such data
 */
export async function warnOfImageVolumes(
  { stderr }: CommandContext,
  api: Api,
  updated: readonly Service[],
  announced: readonly string[],
): Promise<void> {
  const watched = new Map(updated.filter(each => each.keptVolumes).map(each => [each.id, each]))
  if (watched.size === 0) return
  const all = await currentTasks(api, watched.keys())
  let names: NodeNameLookup | undefined
  for (const [id, service] of watched) {
    const tasks = all.get(id) ?? []
    const sinceMs = service.meta?.updatedAtMs ?? 0
    const texts = new Set<string>()
    for (const task of tasks.filter(({ meta }) => (meta?.createdAtMs ?? 0) >= sinceMs)) {
      if (reportedVolumeChanges(task, tasks, '').length === 0) continue
      names ??= new NodeNameLookup((await api.control.listNodes({})).nodes)
      for (const { text } of reportedVolumeChanges(task, tasks, names.of(task.nodeId)))
        if (!announced.some(line => line.includes(text))) texts.add(text)
    }
    for (const text of texts) stderr.write(`Warning: service ${displayName(service)}: ${text}\n`)
  }
}
