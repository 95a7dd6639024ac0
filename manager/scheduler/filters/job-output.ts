// Keeps a job's tasks pending while the job is at its limit of set-aside output.
// @see docs/design/volumes.md#the-output-of-jobs
import type { Task, Volume } from '../../../proto/index.ts'
import {
  growingTotal,
  type OutputTotal,
  outputRemedy,
  outputText,
  outputTotals,
  producerOf,
  shareOfLimit,
} from '../../../services/data/job-output.ts'
import { type Filter, rejecting } from './filter.ts'

export class JobOutputs {
  /** By service name, and then by volume ID. */
  readonly #volumes = new Map<string, Map<string, Volume>>()
  /** Caches the totals that have reached a limit, by service name. */
  readonly #full = new Map<string, readonly OutputTotal[]>()

  reset(volumes: readonly Volume[]): void {
    this.#volumes.clear()
    this.#full.clear()
    for (const volume of volumes) this.put(undefined, volume)
  }

  put(before: Volume | undefined, after: Volume | undefined): void {
    const [former, current] = [before && producerOf(before), after && producerOf(after)]
    if (before && former) {
      const volumes = this.#volumes.get(former)
      volumes?.delete(before.id)
      if (volumes?.size === 0) this.#volumes.delete(former)
      this.#full.delete(former)
    }
    if (after && current) {
      this.#volumes.getOrInsert(current, new Map()).set(after.id, after)
      this.#full.delete(current)
    }
  }

  /** The result is the same for all tasks of a service version, which are placed as a group. */
  filter({ keepsOutput, serviceName, spec }: Task): Filter | undefined {
    const volumes = keepsOutput ? this.#volumes.get(serviceName) : undefined
    if (!volumes) return undefined
    const full = this.#full.getOrInsertComputed(serviceName, () =>
      outputTotals(volumes.values()).filter(total => shareOfLimit(total) >= 1),
    )
    const total = growingTotal(full, spec)
    return total && rejecting('job-output', `the job ${outputText(total)}; ${outputRemedy(total)}`)
  }
}
