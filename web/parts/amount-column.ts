import { size } from '../model/text.ts'
import type { UsageAmounts } from '../model/usage.ts'
import type { Column } from './table.tsx'

/**
 * A numeric column that sorts in descending order.
 * @param amountOf returns NaN for an unknown value, which leaves the cell empty
 */
export function amountColumn<T>(
  head: string,
  amountOf: (row: T) => number,
  format: (amount: number) => string,
): Column<T> {
  return {
    head,
    cell: row => {
      const amount = amountOf(row)
      return Number.isNaN(amount) ? '' : format(amount)
    },
    sort: row => -amountOf(row) || 0,
    isExtra: true,
    className: 'number',
  }
}

/** The CPU and memory columns. @param usedBy returns undefined if a row has no measurements */
export function usageColumns<T>(
  usedBy: (row: T) => UsageAmounts | undefined,
): readonly Column<T>[] {
  const memoryOf = (row: T): number => usedBy(row)?.memoryBytes ?? Number.NaN
  const cpusOf = (row: T): number => usedBy(row)?.cpus ?? Number.NaN
  return [
    amountColumn('CPUs', cpusOf, cpus => cpus.toFixed(2)),
    amountColumn('Memory', memoryOf, bytes => size(bytes, 1_024)),
  ]
}
