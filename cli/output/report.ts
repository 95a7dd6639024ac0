// The `--format` flag, and helpers for commands that print one report, such as a plan or a diff.
// The JSON shapes are a released interface, documented on the manual's "JSON output" page.
import { Option } from 'commander'
import type { SpecChange } from '../../services/spec/diff.ts'
import { usage } from '../failure.ts'

export interface ReportFlags {
  /** `json` or a Go template. By default, the report is printed as text. */
  readonly format?: string
}

/**
 * The `--format` flag of a command that prints objects or a report.
 * @param planFlag the flag that makes the command only print its plan, if there is one
 */
export function formatOption(planFlag?: string): Option {
  const condition = planFlag === undefined ? '' : `with ${planFlag}: `
  return templateOption('--format <format>', ['json'], condition)
}

/** Like formatOption(), for commands whose Docker equivalent also accepts `-f`. */
export function inspectFormatOption(): Option {
  return templateOption('-f, --format <format>', ['json'])
}

/** The `--format` flag of a command that prints with renderList(). */
export function listFormatOption(): Option {
  return templateOption('--format <format>', ['table', 'json', '"table TEMPLATE"'])
}

/** The `--format` flag of a command that does not support templates. */
export function plainFormatOption(): Option {
  return new Option('--format <format>', 'output format').choices(['table', 'json'])
}

function templateOption(flags: string, names: readonly string[], condition = ''): Option {
  const valid = `${names.join(', ')} or a Go template`
  return new Option(flags, `${condition}output format: ${valid}`).argParser(format => {
    if (names.includes(format) || format.includes('{{')) return format
    throw usage(`--format: "${format}" is not ${valid}`)
  })
}

/** Keeps a script that expects a plan from changing the cluster. @throws Failure (usage) */
export function requirePlanForFormat(flags: ReportFlags & { readonly dryRun?: boolean }): void {
  if (flags.format !== undefined && flags.dryRun !== true)
    throw usage('--format requires --dry-run')
}

export function fieldReport({ path, before, after }: SpecChange): object {
  return { Path: path, Before: before ?? null, After: after ?? null }
}

export function timeReport(timeMs: number): string | null {
  return timeMs === 0 ? null : new Date(timeMs).toISOString()
}
