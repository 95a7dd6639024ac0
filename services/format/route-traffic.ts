import type { UncountedNode } from '../../proto/index.ts'
import { namesText } from './counted.ts'

/** Formats a rate per minute as a rate per second, such as `0.5` or `120`. */
export function perSecond(perMinute: number): string {
  const rate = perMinute / 60
  return String(rate < 10 ? Number(rate.toFixed(1)) : Math.round(rate))
}

/** Describes the nodes that were not counted, with one line for each reason. */
export function uncountedTexts(nodes: readonly UncountedNode[]): readonly string[] {
  return [...Map.groupBy(nodes, ({ reason }) => reason)].map(
    ([reason, alike]) =>
      `requests to ${namesText(alike.map(({ name }) => name))} are not included: ${reason}`,
  )
}
