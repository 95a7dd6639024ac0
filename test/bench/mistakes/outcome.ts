// What clients saw after a mistake, and whether that meets Skein's target for it.
import type { MistakeCase } from './cases.ts'
import type { PageVisit } from './client.ts'

/** A successful request counts as held, and as outage, if it takes longer than this. */
const HELD_MS = 2_000
/** A site has recovered if the good version has served every request for this long. */
const RECOVERED_MS = 10_000

export interface MistakeOutcome {
  /** The number of seconds in which a request was sent that failed or was held. */
  readonly outageSeconds: number
  readonly failed: number
  readonly held: number
  readonly hasRecovered: boolean
  readonly exitCode: number
  /** The time from the deploy to the first alert, less the time for which the new task works. */
  readonly alertSeconds: number | undefined
}

export const MISTAKE_TARGETS = {
  'no failed request': ({ failed, hasRecovered }) => failed === 0 && hasRecovered,
  'outage under 30 s': ({ outageSeconds, hasRecovered }) => outageSeconds < 30 && hasRecovered,
  'alert within 45 s': ({ alertSeconds = Infinity }) => alertSeconds <= 45,
} as const satisfies Record<string, (outcome: MistakeOutcome) => boolean>

/**
 * A task on a volume cannot start beside the old one. It is left alone while it is starting, and
 * once another image has run on the data.
 */
export function targetOf({ mistake, shape }: MistakeCase): keyof typeof MISTAKE_TARGETS {
  const { effect, bad } = mistake
  if (effect === 'not prepared') return 'no failed request'
  if (shape === 'volume')
    return effect === 'never ready' || bad.tag ? 'alert within 45 s' : 'outage under 30 s'
  return effect === 'fails later' ? 'outage under 30 s' : 'no failed request'
}

export const meetsTarget = (each: MistakeCase, outcome: MistakeOutcome): boolean =>
  MISTAKE_TARGETS[targetOf(each)](outcome)

/** @param visits the requests since the deploy, in the order in which they were sent */
export function outageOf(
  visits: readonly PageVisit[],
): Omit<MistakeOutcome, 'exitCode' | 'alertSeconds'> {
  const [firstMs, lastMs] = [visits[0]?.fromMs ?? 0, visits.at(-1)?.fromMs ?? 0]
  const failed = visits.filter(({ error }) => error !== '')
  const held = visits.filter(({ error, fromMs, toMs }) => error === '' && toMs - fromMs > HELD_MS)
  const seconds = [...failed, ...held].map(({ fromMs }) => Math.floor((fromMs - firstMs) / 1_000))
  const last = visits.filter(({ fromMs }) => fromMs > lastMs - RECOVERED_MS)
  return {
    outageSeconds: new Set(seconds).size,
    failed: failed.length,
    held: held.length,
    hasRecovered: last.length > 0 && last.every(({ body }) => body === 'good'),
  }
}

export function describeOutcome(outcome: MistakeOutcome): string {
  const { failed, held, exitCode, alertSeconds, hasRecovered } = outcome
  const alert = alertSeconds === undefined ? '' : `, alert ${Math.ceil(alertSeconds)} s`
  return `${failed} failed, ${held} held, exit ${exitCode}${alert}${hasRecovered ? '' : ', ongoing'}`
}
