import { displayName } from '../../services/kinds/object-names.ts'
import { getVolume } from '../commands/get.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'

/** Cancels a restore or a failover. The same call would cancel a move, so that is ruled out first. */
export async function cancelRestore(context: CommandContext, reference: string): Promise<void> {
  const api = await context.connect()
  const volume = await getVolume(api, reference, { askEngines: false })
  const name = displayName(volume)
  if (!volume.move?.restore)
    throw new Failure(`volume ${name} is not being restored`, {
      next: volume.move ? [`to cancel its move, run: skein volume move --cancel ${name}`] : [],
    })
  await api.control.cancelVolumeMove({ id: volume.id })
  context.stdout.write(`${reference}\n`)
}
