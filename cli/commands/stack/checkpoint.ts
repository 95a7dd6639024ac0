import { Command } from 'commander'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import {
  coveredText,
  DELETES_SET_ASIDE,
  uncoveredText,
} from '../../../services/format/checkpoint.ts'
import { isSetAside, shortCheckpointId } from '../../../services/data/checkpoint.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { unlessMissing } from '../../failure.ts'
import { confirm } from '../../output/confirm.ts'
import { linesText } from '../../output/table.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { awaitCheckpoint, takenText } from '../../stack/checkpoint.ts'
import type { WaitFlags } from '../wait.ts'

interface CheckpointFlags extends WaitFlags {
  readonly remove?: string
  readonly yes?: boolean
}

/** `stack checkpoint` copies a stack's local data as of one instant, or removes such a copy. */
export function command(context: CommandContext): Command {
  return addWaitOptions(new Command('checkpoint'), 'no limit')
    .description("Copy a stack's local data as of one instant, so that a rollback can restore it")
    .argument('<stack>')
    .option('--remove <id>', 'delete this checkpoint instead, or cancel it if it is being taken')
    .option('-y, --yes', 'with --remove: do not prompt before deleting set-aside data')
    .action(async (name: string, flags: CheckpointFlags) => {
      const api = await context.connect()
      if (flags.remove === undefined) await take(context, api, name, flags)
      else await remove(context, api, { name, id: flags.remove }, flags)
    })
}

async function take(
  context: CommandContext,
  api: Api,
  name: string,
  flags: WaitFlags,
): Promise<void> {
  const request = make(v1.CheckpointStackRequest, { name })
  if (flags.detach) {
    const { checkpoint } = await api.control.checkpointStack(request)
    return context.stdout.write(`${shortCheckpointId(checkpoint?.id ?? '')}\n`)
  }
  const { checkpoint, uncovered } = await awaitCheckpoint(context, api, request, flags)
  context.stdout.write(
    linesText([
      takenText(checkpoint),
      `  covered: ${coveredText(checkpoint.data)}`,
      `  not covered: ${uncoveredText(uncovered)}`,
      `To restore it, run: skein stack rollback --checkpoint ${shortCheckpointId(checkpoint.id)} ${shellQuote(name)}`,
    ]),
  )
}

async function remove(
  context: CommandContext,
  api: Api,
  { name, id }: { readonly name: string; readonly id: string },
  { yes }: CheckpointFlags,
): Promise<void> {
  const { checkpoints } = await api.control.listCheckpoints({ name })
  const [found, other] = checkpoints.filter(each => id !== '' && each.id.startsWith(id))
  // The leader explains an unknown or ambiguous ID, and a checkpoint that is being restored.
  if (!found || other || found.restore || !isSetAside(found))
    await api.control.removeCheckpoint({ name, id })
  else {
    context.stdout.write(
      linesText([
        DELETES_SET_ASIDE,
        ...found.data.map(({ copy, leftAt, nodeName, name: was }) =>
          leftAt
            ? `  (${leftAt} on ${nodeName} was ${was}, and stays until you delete it there)`
            : `  ${copy} on ${nodeName} (was ${was})`,
        ),
      ]),
    )
    if (!yes)
      await confirm(
        context,
        `skein stack checkpoint --remove ${shellQuote(id)} ${shellQuote(name)}`,
      )
    for (const volume of new Set(found.data.map(({ copy }) => copy)))
      (
        await unlessMissing(api.docker('DELETE', `/volumes/${encodeURIComponent(volume)}`))
      )?.resume()
    // The leader deletes the record as soon as its volumes are gone.
    await unlessMissing(api.control.removeCheckpoint({ name, id: found.id }))
  }
  context.stdout.write(`${id}\n`)
}
