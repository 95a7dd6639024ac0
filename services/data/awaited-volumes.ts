// A recreated standalone container waits for the anonymous volumes of the one that it replaces.
// @see docs/design/volumes.md#anonymous-volumes
import type { Task, Volume } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { taskName } from '../task/task.ts'
import { mountedVolumes } from './selections.ts'
import { isSetAsideVolume } from './set-aside.ts'

export interface AwaitedVolumes {
  readonly nodeId: string
  /** Engine volume names by mount target. */
  readonly volumes: Readonly<Record<string, string>>
}

/**
 * Returns the inherited volumes that the container has yet to mount. They are set aside until then,
 * so removing them ends the wait.
 */
export function awaitedContainerVolumes(
  task: Task,
  volumeOf: (name: string) => Volume | undefined,
): AwaitedVolumes | undefined {
  if (!task.engine || task.status?.anonymousVolumes) return undefined
  const listed = Object.entries(task.storage?.inheritedVolumes ?? {}).filter(([, name]) => {
    const volume = volumeOf(name)
    return volume && isSetAsideVolume(volume)
  })
  const nodeId = listed[0] && volumeOf(listed[0][1])?.copies[0]?.nodeId
  return nodeId ? { nodeId, volumes: Object.fromEntries(listed) } : undefined
}

/** @param node the name of the node that has the container's anonymous volumes */
export function reunionAdvice(task: Task, node: string): string {
  const volume = shellQuote(mountedVolumes(task)[0]?.name ?? 'VOLUME')
  return `once that node is up, run: skein volume move ${volume} --to ${shellQuote(node)}; to do without the data, remove container ${taskName(task)} and create it again`
}
