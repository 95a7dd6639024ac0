import { Command } from 'commander'
import type { Problem } from '../../../proto/index.ts'
import { namesText, pluralize } from '../../../services/format/counted.ts'
import { type ProblemLine, problemLines } from '../../../services/status/lines.ts'
import type { CommandContext } from '../../context.ts'
import { Exit, Failure } from '../../failure.ts'
import { hostLossReport, hostLossText } from '../../output/host-loss.ts'
import { renderObject } from '../../output/object.ts'
import { formatOption, type ReportFlags, timeReport } from '../../output/report.ts'
import { table } from '../../output/table.ts'
import { anonymousVolumeTitles } from '../../volume/titles.ts'

const AFFECTED_MAX = 20

/** `status` lists the problems that the console's overview shows, each with its remedy. */
export function command(context: CommandContext): Command {
  return new Command('status')
    .description('List the problems that need attention and how to fix them; exit with 9 if any')
    .addOption(formatOption())
    .action(async ({ format }: ReportFlags) => {
      const api = await context.connect()
      const response = await api.control.listProblems({ hostLoss: true })
      const { problems, copyProblems, volumesWithoutBackup: bare, hostLoss } = response
      const all = [...problems, ...copyProblems]
      const names = format === undefined ? [...all.map(({ name }) => name), ...bare] : []
      const titles = await anonymousVolumeTitles(api, names)
      const titleOf = (name: string): string => titles.get(name) ?? name
      const linesOf = (listed: readonly Problem[]): readonly ProblemLine[] =>
        problemLines(listed.map(each => ({ ...each, name: titleOf(each.name) })))
      const lines = linesOf(problems)
      if (format !== undefined) {
        const report = {
          Problems: problems.map(problemReport),
          SealedCopyProblems: copyProblems.map(problemReport),
          VolumesWithoutBackup: bare,
          HostLoss: hostLossReport(hostLoss),
        }
        context.stdout.write(renderObject(report, format))
      } else {
        context.stdout.write(problems.length > 0 ? problemTable(lines) : 'No problems\n')
        if (copyProblems.length > 0)
          context.stdout.write(
            `\nIn sealed copies, which do not affect the exit code:\n${problemTable(linesOf(copyProblems))}`,
          )
        if (bare.length > 0)
          context.stdout.write(
            `\nVolumes without backups: ${namesText(bare.map(titleOf))}; see: skein volume backup --help\n`,
          )
        context.stdout.write(hostLossText(hostLoss))
      }
      if (problems.length > 0)
        throw new Failure(`found ${pluralize((format ? problems : lines).length, 'problem')}`, {
          exit: Exit.PROBLEMS,
        })
    })
}

function problemTable(lines: readonly ProblemLine[]): string {
  return table([['SEVERITY', 'OBJECT', 'PROBLEM'], ...lines.flatMap(problemRows)])
}

function problemRows({
  severity,
  kind,
  name,
  message,
  output,
  remedy,
  effects,
}: ProblemLine): string[][] {
  const affected = namesText([...new Set(effects.map(each => each.name))], AFFECTED_MAX)
  return [
    [severity, kind === 'cluster' ? kind : `${kind} ${name}`, message],
    ...output.map(line => ['', '', `| ${line}`]),
    ...(effects.length > 0 ? [['', '', `also affects: ${affected}`]] : []),
    ['', '', `next: ${remedy}`],
  ]
}

function problemReport(problem: Problem): object {
  const { running, desired, tasks, failures, expiresAtMs = 0, nodes = [] } = problem.fields ?? {}
  return {
    Code: problem.code,
    Severity: problem.severity,
    Kind: problem.kind,
    ID: problem.id,
    Name: problem.name,
    Stack: problem.stack,
    Message: `${problem.name} ${problem.message}`,
    Remedy: problem.remedy,
    Output: problem.output,
    Since: timeReport(problem.sinceMs),
    Fields: {
      Running: running ?? null,
      Desired: desired ?? null,
      Tasks: tasks ?? null,
      Failures: failures ?? null,
      Expires: timeReport(expiresAtMs),
      Nodes: nodes,
    },
  }
}
