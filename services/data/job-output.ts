// What a job's task writes to its own anonymous volumes is set aside. Nothing deletes it, so a job
// that has accumulated too much starts no more tasks.
// @see docs/design/volumes.md#the-output-of-jobs
import type { Service, TaskSpec, Volume } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { pluralize } from '../format/counted.ts'
import { humanSize } from '../format/size.ts'
import { isJob } from '../service/service.ts'
import { hasExplicitMount, isPreferredTarget } from './kept-volumes.ts'
import { SET_ASIDE_LABEL, setAsideOrigin } from './set-aside.ts'

/** The limits apply to each slot and target, so that they do not depend on the size of a run. */
export const OUTPUT_VOLUMES_MAX = 100
export const OUTPUT_BYTES_MAX = 100e9

/** The volumes that were set aside from one slot and target. */
export interface OutputTotal {
  readonly slot: string
  readonly target: string
  readonly count: number
  readonly bytes: number
}

export function keepsJobOutput({ spec, oneOff }: Service): boolean {
  return spec !== null && isJob(spec) && !oneOff?.discardsOutput
}

/** Returns the name of the service from whose slot the volume was set aside, if it was. */
export function producerOf(volume: Volume): string | undefined {
  const origin = setAsideOrigin(volume)
  // Any user can label a volume, but only the managers record a reason.
  return origin?.kind === 'slot' && volume.setAside?.reason ? origin.slot.split('.')[0] : undefined
}

/** @returns the totals of one job's volumes, beginning with the one that is nearest to a limit */
export function outputTotals(volumes: Iterable<Volume>): readonly OutputTotal[] {
  const totals = new Map<string, OutputTotal>()
  for (const volume of volumes) {
    const origin = setAsideOrigin(volume)
    if (origin?.kind !== 'slot') continue
    const { slot, target } = origin
    const key = `${slot}:${target}`
    const { count = 0, bytes = 0 } = totals.get(key) ?? {}
    const added = volume.setAside?.bytes ?? 0
    totals.set(key, { slot, target, count: count + 1, bytes: bytes + added })
  }
  return [...totals.values()].sort((a, b) => shareOfLimit(b) - shareOfLimit(a))
}

/** Returns the first total to which a task with this spec could add. */
export function growingTotal(
  totals: readonly OutputTotal[],
  spec: TaskSpec | null | undefined,
): OutputTotal | undefined {
  return totals.find(
    ({ target }) => !isPreferredTarget(spec, target) && !hasExplicitMount(spec, target),
  )
}

/** From 1 on, the job starts no task. */
export function shareOfLimit({ count, bytes }: OutputTotal): number {
  return Math.max(count / OUTPUT_VOLUMES_MAX, bytes / OUTPUT_BYTES_MAX)
}

export function outputText({ count, bytes, target }: OutputTotal): string {
  const limit = `${OUTPUT_VOLUMES_MAX} volumes or ${humanSize(OUTPUT_BYTES_MAX)}`
  return `has set aside ${pluralize(count, 'volume')} (${humanSize(bytes)}) from ${target}, and starts no task once it has ${limit}`
}

export function outputRemedy({ slot, target }: OutputTotal): string {
  const filter = shellQuote(`label=${SET_ASIDE_LABEL}=${slot}:${target}`)
  return `if the files are disposable, add "tmpfs: [${target}]" to the service, or give the volume "locality: preferred"; to list the volumes that you can remove, run: skein volume ls -q --filter ${filter}`
}
