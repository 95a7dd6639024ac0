import { TICKS_PER_SECOND, ticksOf } from '../rest/processes.ts'

export interface Cost {
  readonly seconds: number
  /** The CPU time of this process and of the tools that it has run. */
  readonly cpuSeconds: number
}

export async function costOf<T>(work: () => Promise<T>): Promise<Cost & { readonly result: T }> {
  const [sinceMs, before] = [performance.now(), ticksOf(process.pid)]
  const result = await work()
  const { own, ended } = ticksOf(process.pid)
  return {
    result,
    seconds: (performance.now() - sinceMs) / 1_000,
    cpuSeconds: (own + ended - before.own - before.ended) / TICKS_PER_SECOND,
  }
}
