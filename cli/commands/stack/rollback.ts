import { Command, Option } from 'commander'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { rollbackTarget } from '../../../services/release/deploy-outcome.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Failure, usage } from '../../failure.ts'
import { revisionNumber } from '../../model/revision-rows.ts'
import { formatOption, requirePlanForFormat } from '../../output/report.ts'
import { showValuesOption } from '../../output/values.ts'
import { addMessageOption, addRolloutWaitOptions } from '../../spec/options.ts'
import { cancelDataRollback, rollBackWithData } from '../../stack/data-rollback.ts'
import { applyUnlessMarked, failOnOption, fatalMarks } from '../../stack/fail-on.ts'
import {
  type ApplyFlags,
  releaseContext,
  showDeploy,
  verboseOption,
} from '../../stack/show-deploy.ts'

interface RollbackFlags extends ApplyFlags {
  readonly to?: string
  readonly force?: boolean
  readonly withData?: boolean
  readonly checkpoint?: string
  readonly yes?: boolean
  readonly cancel?: boolean
}

/** `stack rollback` redeploys an earlier revision of a stack, and can restore its data too. */
export function command(given: CommandContext): Command {
  return addMessageOption(addRolloutWaitOptions(new Command('rollback')))
    .description('Roll back a stack to an earlier revision, with or without its data')
    .argument('<stack>')
    .option(
      '--to <revision>',
      "revision to roll back to, as listed by 'skein stack history STACK' (default: the last successful revision before the current one)",
    )
    .option(
      '--with-data',
      'also restore the data from a checkpoint, and discard later writes (default: the newest checkpoint of a revision that succeeded, or of --to)',
    )
    .option(
      '--checkpoint <id>',
      "checkpoint to restore, as listed by 'skein stack checkpoints STACK' (implies --with-data)",
    )
    .option('-y, --yes', 'with --with-data: do not prompt for confirmation')
    .addOption(
      new Option('--cancel', 'cancel a rollback with data, and leave the data as it was').conflicts(
        ['to', 'checkpoint', 'dryRun'],
      ),
    )
    .option('--dry-run', 'show the planned changes without applying them')
    .option('--exit-code', 'with --dry-run: exit with code 2 if there are changes')
    .option('--force', 'roll back even if an exclusive volume would get a second writer')
    .addOption(failOnOption())
    .addOption(verboseOption())
    .addOption(formatOption('--dry-run'))
    .addOption(showValuesOption())
    .action(async (name: string, flags: RollbackFlags) => {
      requirePlanForFormat(flags)
      const context = releaseContext(given, flags)
      const fatal = fatalMarks(flags)
      if (flags.checkpoint === '') throw usage('--checkpoint requires the ID of a checkpoint')
      const api = await context.connect()
      if (flags.cancel) return cancelDataRollback(context, api, name, flags)
      const request = make(v1.RollBackStackRequest, {
        name,
        revision: flags.to === undefined ? 0 : revisionNumber(flags.to, 'stack', name),
        ...fatal,
        ...(flags.force && { force: true }),
        ...(flags.checkpoint && { checkpointId: flags.checkpoint }),
        message: flags.message ?? '',
      })
      if (flags.withData || flags.checkpoint) return rollBackWithData(context, api, request, flags)
      const revision = request.revision || (await previous(api, name))
      const notes = flags.format === undefined ? context.stdout : context.stderr
      if (flags.to === undefined) notes.write(`Rolling back to revision ${revision}\n`)
      const { response, dryRun } = await applyUnlessMarked(flags, dryRun =>
        api.control.rollBackStack({ ...request, revision, dryRun }),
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
