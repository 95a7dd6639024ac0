import type { PlanVolumeResponse } from '../../proto/index.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { SHORT_SNAPSHOT_ID } from '../backup/snapshot-list.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { NodeNameLookup } from '../model/lookup.ts'
import { printWarnings } from '../stack/warnings.ts'

export const DRY_RUN_HELP =
  'show what would happen and whether the data fits, without changing anything'

/** Prints the dry run of a move or restore. */
export async function printVolumePlan(
  context: CommandContext,
  api: Api,
  { volumes, warnings }: PlanVolumeResponse,
): Promise<void> {
  const names = new NodeNameLookup((await api.control.listNodes({})).nodes)
  for (const volume of volumes) {
    const { fromNodeId = '', toNodeId = '', restore } = volume.move ?? {}
    const id = restore?.snapshot.slice(0, SHORT_SNAPSHOT_ID)
    const source = restore?.setAside || (id ? `backup ${id}` : 'the latest backup')
    const action = restore
      ? `be restored on ${names.of(toNodeId)} from ${source}`
      : `move from ${names.of(fromNodeId)} to ${names.of(toNodeId)}`
    context.stdout.write(`volume ${displayName(volume)} would ${action}\n`)
  }
  if (volumes.length === 0) context.stdout.write('nothing would change\n')
  printWarnings(context, warnings)
}
