// Parses the entries of the engine's container list.
import { setAsideSuffix } from '../../../services/data/set-aside.ts'
import type { ContainerSummary } from '../types.ts'
import { phaseOf } from './failure.ts'
import { NODE_ID, SERVICE_ID, TASK_ID } from './labels.ts'

export interface ContainerListEntry {
  readonly Id: string
  readonly State: string
  readonly Names?: readonly string[] | null
  readonly Labels: Readonly<Record<string, string>> | null
  readonly Mounts?:
    | readonly { readonly Name?: string; readonly Source?: string; readonly RW?: boolean }[]
    | null
}

/**
 * Summarizes a listed container. Returns undefined if the container merely inherited the labels of
 * another node's task from its image.
 */
export function summaryOf(
  listed: ContainerListEntry,
  nodeId: string,
): ContainerSummary | undefined {
  const labels = listed.Labels ?? {}
  const names = listed.Names ?? []
  const taskId = labels[TASK_ID] ?? ''
  const isOfFormerNode = labels[NODE_ID] !== nodeId
  const isStandalone = labels[SERVICE_ID] === ''
  if (isOfFormerNode && !isStandalone && !names.some(name => name.endsWith(taskId)))
    return undefined
  return {
    containerId: listed.Id,
    taskId,
    phase: phaseOf(listed.State),
    isOfFormerNode,
    isStandalone,
    isSetAside: names.some(name => name.endsWith(setAsideSuffix(listed.Id))),
    writes: (listed.Mounts ?? [])
      .filter(({ RW }) => RW)
      .map(({ Name, Source }) => Name || Source || ''),
  }
}
