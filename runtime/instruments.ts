import { Counter, Gauge, Histogram, type Registry } from 'prom-client'

/** Histogram bucket bounds in seconds, based on measurements of small clusters. */
export const FAST = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1]
export const IO = [
  0.0005, 0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.128, 0.256, 0.512, 1.024, 2.048, 5,
]
export const LONG = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 20, 40, 60, 120, 300, 600, 1_800]

/** Returns functions that create metrics in a registry, or reuse those that it already has. */
export function instruments(registry: Registry) {
  const registers = [registry]

  function counter<L extends string>(
    name: string,
    help: string,
    labelNames: readonly L[] = [],
  ): Counter<L> {
    const known = registry.getSingleMetric(name) as Counter<L> | undefined
    return known ?? new Counter({ name, help, labelNames, registers })
  }

  function histogram<L extends string>(
    name: string,
    help: string,
    buckets: readonly number[],
    labelNames: readonly L[] = [],
  ): Histogram<L> {
    const known = registry.getSingleMetric(name) as Histogram<L> | undefined
    return known ?? new Histogram({ name, help, labelNames, buckets: [...buckets], registers })
  }

  /** @param read called at every scrape to set the gauge, after the gauge has been reset */
  function gauge<L extends string>(
    name: string,
    help: string,
    labelNames: readonly L[] = [],
    read?: (self: Gauge<L>) => void,
  ): Gauge<L> {
    const known = registry.getSingleMetric(name) as Gauge<L> | undefined
    if (known) return known
    const collect = (): void => {
      // For a gauge without labels, reset() would leave a value of zero that looks like a real
      // measurement.
      if (labelNames.length === 0) made.remove()
      else made.reset()
      read?.(made)
    }
    const made: Gauge<L> = new Gauge({
      name,
      help,
      labelNames,
      registers,
      ...(read && { collect }),
    })
    return made
  }

  return { counter, gauge, histogram }
}
