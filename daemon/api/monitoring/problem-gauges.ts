import type { GaugeText } from '../../../manager/metrics/gauge-text.ts'
import type { Problem } from '../../../proto/index.ts'

/** Exports the problems of `skein status`. Their messages would make every series short-lived. */
export function problemSeries(text: GaugeText, problems: readonly Problem[]): void {
  const set = text.of({})
  for (const { code, severity, kind, name, stack } of problems)
    set('skein_problem', '1 for each problem that skein status reports', 1, {
      code,
      severity,
      kind,
      name,
      stack,
    })
}
