// Set-aside data never expires, so status reminds the user of what is old or large.
import type { Service, Volume } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { humanSize } from '../format/size.ts'
import { nameOf } from '../kinds/object-names.ts'
import { isSetAsideVolume, setAsideFrom, setAsideOf } from '../data/set-aside.ts'
import {
  growingTotal,
  keepsJobOutput,
  outputRemedy,
  outputText,
  outputTotals,
  producerOf,
  shareOfLimit,
} from '../data/job-output.ts'
import type { Finding, StatusState } from './problem.ts'

export const OLD_DAYS = 30
export const LARGE_BYTES = 10e9
const DAY_MS = 24 * 3_600_000
/** The share of its limit from which a job's output is reported. */
const REPORTED_SHARE = 0.1

/** Returns the findings about jobs whose output is approaching its limit, by service name. */
export function jobOutputFindings(state: StatusState): ReadonlyMap<string, Finding> {
  const findings = new Map<string, Finding>()
  for (const [name, volumes] of Map.groupBy(state.list('volume'), producerOf)) {
    const [job] = name ? state.byName('service', name) : []
    const finding = job && jobOutputFinding(job, volumes)
    if (name && finding) findings.set(name, finding)
  }
  return findings
}

function jobOutputFinding(job: Service, volumes: readonly Volume[]): Finding | undefined {
  if (!keepsJobOutput(job) || job.oneOff) return undefined
  const total = growingTotal(outputTotals(volumes), job.spec?.task)
  if (!total || shareOfLimit(total) < REPORTED_SHARE) return undefined
  const isWaiting = shareOfLimit(total) >= 1 && Boolean(job.runs?.current)
  return {
    code: 'set-aside-data',
    message: outputText(total),
    remedy: outputRemedy(total),
    ...(isWaiting && { severity: 'critical' }),
  }
}

export function setAsideFinding(
  state: StatusState,
  volume: Volume,
  nowMs: number,
): Finding | undefined {
  if (!isSetAsideVolume(volume)) return undefined
  const { atMs, bytes, path } = setAsideOf(volume)
  if (nowMs - atMs < OLD_DAYS * DAY_MS && (bytes ?? 0) < LARGE_BYTES) return undefined
  const name = nameOf(volume)
  const isMounted = state
    .list('service')
    .some(({ spec }) => spec?.task?.container?.mounts.some(({ source }) => source === name))
  if (isMounted) return undefined
  const size = bytes === undefined ? '' : `${humanSize(bytes)} of `
  const first = path && `delete ${path} on its node, and `
  return {
    code: 'set-aside-data',
    message: `keeps ${size}data that was set aside from ${setAsideFrom(volume)}`,
    remedy: `if you no longer need it, ${first}run: skein volume rm ${shellQuote(name)}`,
    sinceMs: atMs,
  }
}

/** Continues the remedy for a node that is low on disk space, or returns ''. */
export function setAsideSpaceAdvice(state: StatusState, nodeId: string): string {
  const isThere = (volume: Volume): boolean =>
    isSetAsideVolume(volume) && volume.copies.some(copy => copy.nodeId === nodeId)
  return state.list('volume').some(isThere)
    ? '; it has data that is set aside; see: skein volume ls --set-aside'
    : ''
}
