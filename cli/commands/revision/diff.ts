import { Command } from 'commander'
import { sanitizeLine } from '../../../runtime/text.ts'
import { changesBetween, revisionChanges } from '../../../services/spec/revision-changes.ts'
import type { CommandContext } from '../../context.ts'
import { pairOf } from '../../model/revision-rows.ts'
import { renderObject } from '../../output/object.ts'
import { type ReportFlags, fieldReport, formatOption } from '../../output/report.ts'
import { linesText } from '../../output/table.ts'
import { showValuesOption, type ValueFlags } from '../../output/values.ts'
import { listRevisions, OWNER_HELP, type OwnerKind } from './owner.ts'

type Argument = string | undefined

const DESCRIPTIONS = {
  service: 'Show the differences between two revisions of a service',
  stack: 'Show the differences between two revisions of a stack',
}

/** Implements `service diff` and `stack diff`. */
export function command(context: CommandContext, kind: OwnerKind): Command {
  return new Command('diff')
    .description(DESCRIPTIONS[kind])
    .argument(`<${kind}>`, OWNER_HELP[kind])
    .argument('[from]', 'revision to compare from (default: the previous revision)')
    .argument('[to]', 'revision to compare to (default: the latest revision)')
    .addOption(formatOption())
    .addOption(showValuesOption())
    .action(async (name: string, from: Argument, to: Argument, flags: ReportFlags & ValueFlags) => {
      const { format, showValues } = flags
      const { revisions } = await listRevisions(await context.connect(), kind, name)
      const [before, after] = pairOf(revisions, { kind, name }, [from, to])
      if (format === undefined)
        return context.stdout.write(
          linesText(changesBetween(before, after, showValues).map(sanitizeLine)),
        )
      const changes = revisionChanges(before, after, showValues).map(change => ({
        Kind: change.kind,
        Name: change.name,
        Action: change.action,
        Fields: change.fields.map(fieldReport),
      }))
      const report = { From: before.number, To: after.number, Changes: changes }
      context.stdout.write(renderObject(report, format))
    })
}
