// The `--format` flag of commands that print one report, such as a plan or a diff. The JSON shapes
// are a released interface, documented in docs/reference/json-output.md.
import { Option } from 'commander'
import type { SpecChange } from '../../services/spec/diff.ts'
import { usage } from '../failure.ts'

export interface ReportFlags {
  /** `json` or a Go template. By default, the report is printed as text. */
  readonly format?: string
}

/** @param planFlag the flag that makes the command only print its plan, if there is one */
export function formatOption(planFlag?: string): Option {
  const condition = planFlag === undefined ? '' : `with ${planFlag}: `
  return new Option('--format <format>', `${condition}print json or a Go template`).argParser(
    format => {
      if (format === 'json' || format.includes('{{')) return format
      throw usage(`--format: "${format}" is not json or a Go template`)
    },
  )
}

/** Keeps a script that expects a plan from changing the cluster. @throws Failure (usage) */
export function requirePlanForFormat(
  { format }: ReportFlags,
  isPlan: boolean | undefined,
  planFlag: string,
): void {
  if (format !== undefined && isPlan !== true) throw usage(`--format requires ${planFlag}`)
}

export function fieldReport({ path, before, after }: SpecChange): object {
  return { Path: path, Before: before ?? null, After: after ?? null }
}

export function timeReport(timeMs: number): string | null {
  return timeMs === 0 ? null : new Date(timeMs).toISOString()
}
