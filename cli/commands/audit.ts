import { Command, Option } from 'commander'
import type { AuditEntry } from '../../proto/index.ts'
import { sleep } from '../../runtime/clock.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import { auditDetails } from '../../services/format/audit-details.ts'
import type { CommandContext } from '../context.ts'
import { durationMs, wholeNumber } from '../flags/values.ts'
import { plainFormatOption } from '../output/report.ts'

interface AuditFlags {
  readonly since?: string
  readonly user: string
  readonly failed?: boolean
  /** The former name of --failed. */
  readonly refused?: boolean
  readonly follow?: boolean
  readonly tail: string
  readonly format?: string
}

const POLL_MS = 1_000
/**
 * Time overlap between consecutive polls. It is needed because managers write entries concurrently
 * and their clocks may differ slightly.
 */
const OVERLAP_MS = 10_000

export function command(context: CommandContext): Command {
  return new Command('audit')
    .description('Show the audit log of all managers, including denied requests')
    .option('--since <duration>', 'only show entries newer than this duration, e.g. 10m or 24h')
    .option(
      '--user <name>',
      'only show entries for this user (requests over the local sockets are logged as root)',
      '',
    )
    .option('--failed', 'only show requests that failed or were denied (alias: --refused)')
    .addOption(new Option('--refused').hideHelp())
    .option('-f, --follow', 'follow the log and print new entries as they arrive')
    .option(
      '-n, --tail <n>',
      'number of entries to show from the end of the log (maximum: 1000)',
      '100',
    )
    .addOption(plainFormatOption())
    .action(async (flags: AuditFlags) => {
      const limit = wholeNumber('--tail', flags.tail, 1, 1_000)
      const agoMs = durationMs('--since', flags.since)
      const api = await context.connect()
      const query = { all: true, who: flags.user, refused: flags.failed ?? flags.refused ?? false }
      const show = (entry: AuditEntry): void => {
        context.stdout.write(flags.format === 'json' ? `${JSON.stringify(entry)}\n` : lineOf(entry))
      }
      const beginMs = agoMs === undefined ? 0 : context.clock.now() - agoMs
      const first = await api.access.listAudit({ ...query, sinceMs: beginMs, limit })
      if (first.silent.length > 0)
        context.stderr.write(
          `Warning: the audit log is incomplete because these managers did not respond: ${first.silent.join(', ')}\n`,
        )
      first.entries.forEach(show)
      let shown = new Set(first.entries.map(entry => JSON.stringify(entry)))
      // --tail excluded the entries older than this time, so --follow must not print them either.
      const fromMs = first.entries.length < limit ? beginMs : (first.entries[0]?.atMs ?? 0)
      let lastMs = first.entries.at(-1)?.atMs ?? 0
      while (flags.follow === true) {
        await sleep(context.clock, POLL_MS, context.interrupt)
        const sinceMs = Math.max(fromMs, lastMs - OVERLAP_MS)
        const { entries } = await api.access.listAudit({ ...query, sinceMs, limit: 1_000 })
        entries.filter(entry => !shown.has(JSON.stringify(entry))).forEach(show)
        shown = new Set(entries.map(entry => JSON.stringify(entry)))
        lastMs = Math.max(lastMs, entries.at(-1)?.atMs ?? 0)
      }
    })
}

/**
 * Formats an entry as a single line. Control characters are escaped so that user input cannot forge
 * another entry.
 */
export function lineOf(entry: AuditEntry): string {
  const { atMs, manager, who, from, via, action, outcome, message } = entry
  const name = entry.name || entry.object
  const parts = [
    new Date(atMs).toISOString(),
    `${who} (${via}, ${from}, at ${manager})`,
    [action, name, entry.dryRun ? '(dry run)' : ''].filter(Boolean).join(' '),
    message === '' ? outcome : `${outcome}: ${message}`,
    auditDetails(entry).join(' | '),
  ]
  return `${sanitizeLine(parts.filter(Boolean).join('  '))}\n`
}
