import type { Binding } from './binding.ts'
import { Select } from './select.tsx'

const PERIODS = [
  [3_600_000, 'Last hour'],
  [86_400_000, 'Last day'],
  [604_800_000, 'Last week'],
] as const

export const HOUR_MS = PERIODS[0][0]

/** A selector for the time range of a list. */
export function Period(binding: Binding<number>) {
  return <Select aria-label="Period" options={PERIODS} {...binding} />
}
