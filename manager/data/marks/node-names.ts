// A source such as `data-{{.Node.Hostname}}` does not affect placement, but for a global service it
// refers to the same data in every task on a node.
import type { Mount, Node, Task } from '../../../proto/index.ts'
import { expandTask } from '../../../services/template/expand.ts'
import { isPerNode } from '../paths/task-paths.ts'

export function isNamedByNode({ source }: Mount): boolean {
  return source.includes('.Node') && !/\.Task\.(?:ID|Name)/.test(source)
}

/** Returns the task with such sources expanded, to look up their marks. It must not be stored. */
export function withNodeSources(task: Task, node: Node | undefined): Task {
  const { spec } = task
  if (!node || !isPerNode(task) || !spec?.container?.mounts.some(isNamedByNode)) return task
  try {
    const expanded = expandTask(task, node).container?.mounts ?? []
    const mounts = spec.container.mounts.map((mount, at) =>
      isNamedByNode(mount) ? (expanded[at] ?? mount) : mount,
    )
    return { ...task, spec: { ...spec, container: { ...spec.container, mounts } } }
  } catch {
    // The agent rejects the task with the template error.
    return task
  }
}
