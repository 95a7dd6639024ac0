import { Command } from 'commander'
import { printWarnings } from '../../backup/settings.ts'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { confirmedPlan } from '../../output/confirm.ts'

interface ReplaceFlags {
  readonly yes?: boolean
  readonly dryRun?: boolean
}

export function command(context: CommandContext): Command {
  return new Command('replace')
    .description(
      'Give up the data of a replica whose node is down or was removed, and start the replica empty on another node',
    )
    .argument('<service>', 'service name or ID, or SERVICE.SLOT to choose among its replicas')
    .option('--dry-run', 'show which data would be given up, without changing anything')
    .option('-y, --yes', 'do not prompt for confirmation')
    .action(async (reference: string, flags: ReplaceFlags) => {
      const [, id = reference, slot = 0] = /^(.+)\.([1-9]\d{0,8})$/.exec(reference) ?? []
      const { control } = await context.connect()
      const plan = await control.replaceSlot({ id, slot: Number(slot), dryRun: true })
      const { name, fromNode } = plan
      context.stdout.write(
        `${name} gives up its data on ${fromNode}:\n${plan.data.map(each => `  ${each}\n`).join('')}` +
          `Make sure that ${fromNode} is powered off, because it may still be running ${name}.\n` +
          'If it returns, the old data is kept there but is not used.\n',
      )
      printWarnings(context, plan.warnings)
      if (flags.dryRun === true) return
      if (flags.yes !== true) await confirm(context, name)
      const { toNode } = await control.replaceSlot({
        id,
        slot: plan.slot,
        dryRun: false,
        ...confirmedPlan(plan, flags),
      })
      context.stdout.write(`${name} will start empty on ${toNode || 'another node'}\n`)
    })
}

async function confirm(context: CommandContext, name: string): Promise<void> {
  const response = await context.ask(`Start ${name} without its data? Type "yes" to continue: `)
  if (response === undefined)
    throw new Failure('cannot prompt for confirmation because no terminal is attached', {
      next: [`to skip the prompt, run: skein service replace --yes ${name}`],
    })
  if (response.trim() !== 'yes') throw new Failure('cancelled; nothing was changed')
}
