import { Command } from 'commander'
import { rollbackTarget } from '../../../services/model/deploy-outcome.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { revisionNumber } from '../../model/revision-rows.ts'
import { formatOption, requirePlanForFormat } from '../../output/report.ts'
import { showValuesOption } from '../../output/values.ts'
import { addMessageOption, addRolloutWaitOptions } from '../../spec/options.ts'
import { applyUnlessMarked, failOnOption, fatalMarks } from '../../stack/fail-on.ts'
import { type ApplyFlags, showDeploy } from '../../stack/show-deploy.ts'

interface RollbackFlags extends ApplyFlags {
  readonly to?: string
  readonly force?: boolean
}

/** `stack rollback` redeploys an earlier revision of a stack. */
export function command(context: CommandContext): Command {
  return addMessageOption(addRolloutWaitOptions(new Command('rollback')))
    .description('Roll back a stack to an earlier revision in a single transaction')
    .argument('<stack>')
    .option(
      '--to <revision>',
      "revision to roll back to, as listed by 'skein stack history STACK' (default: the last successful revision before the current one)",
    )
    .option('--dry-run', 'show the planned changes without applying them')
    .option('--exit-code', 'with --dry-run: exit with code 2 if there are changes')
    .option('--force', 'roll back even if an exclusive volume would get a second writer')
    .addOption(failOnOption())
    .addOption(formatOption('--dry-run'))
    .addOption(showValuesOption())
    .action(async (name: string, flags: RollbackFlags) => {
      requirePlanForFormat(flags)
      const fatal = fatalMarks(flags)
      const api = await context.connect()
      const revision = flags.to === undefined ? await previous(api, name) : revisionNumber(flags.to)
      const notes = flags.format === undefined ? context.stdout : context.stderr
      if (flags.to === undefined) notes.write(`Rolling back to revision ${revision}\n`)
      const { response, dryRun } = await applyUnlessMarked(flags, dryRun =>
        api.control.rollBackStack({
          name,
          revision,
          dryRun,
          ...fatal,
          ...(flags.force && { force: true }),
          message: flags.message ?? '',
        }),
      )
      await showDeploy(context, api, name, response, { ...flags, dryRun })
    })
}

async function previous(api: Api, name: string): Promise<number> {
  const { revisions } = await api.control.listStackRevisions({ name })
  const target = rollbackTarget(revisions, revisions.at(-1)?.number ?? 0)
  if (target) return target.number
  throw new Failure(`stack ${name} has no earlier successful revision to roll back to`, {
    next: [`skein stack history ${name}`, `skein stack rollback --to REVISION ${name}`],
  })
}
