// The result of a run: whether enough happened, how it is printed, and the evidence of a failure.
import { copyFileSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Alert } from './oracle/alerts.ts'
import { CHECKS, type Container, type Request, timeOf, type Violation } from './oracle/episode.ts'
import { isFault, type Plan, serviceOf, type Step } from './plan.ts'
import type { Site } from './site.ts'

export interface Activity {
  readonly outcomes: readonly { readonly step: Step; readonly isDone: boolean }[]
  readonly requests: readonly Request[]
  readonly verified: ReadonlyMap<string, number>
  readonly connections: number
  readonly alerts: readonly Alert[]
}

export interface ProductionReport extends Activity {
  /** The number of steps that were started. */
  readonly played: number
  /** Empty if the run passed. */
  readonly failures: readonly string[]
  readonly containers: readonly Container[]
  readonly journal: readonly string[]
  readonly evidenceDir?: string
}

/** Returns the reasons why a run without violations does not show that the promises hold. */
export function shortfallsOf({ apps, steps }: Plan, activity: Activity): readonly string[] {
  const { outcomes, requests, verified, connections } = activity
  const actions = outcomes.filter(({ step }) => !isFault(step) || step.meanwhile)
  const rejected = actions.filter(({ isDone }) => !isDone).length
  const reasons = [
    outcomes.length < Math.max(1, steps.length) && `${outcomes.length} steps were taken`,
    rejected * 2 > actions.length && `${rejected} of ${actions.length} actions were rejected`,
    connections === 0 && 'no container reached another container of its stack',
    ...apps.flatMap(({ id, storage }) => [
      requests.filter(({ app, error }) => app === id && !error).length <= steps.length &&
        `${id} served hardly any requests`,
      storage !== 'none' && !verified.get(id) && `no record of ${id} was read back`,
    ]),
  ]
  return reasons.flatMap(reason => (reason ? [`too little happened: ${reason}`] : []))
}

export function describeFinding(step: number, violation: Violation): string {
  const { check, app, evidence } = violation
  const subject = app ? serviceOf(app) : 'the cluster'
  const title = `"${CHECKS[check]}" is broken for ${subject} in step ${step}`
  return `${title} (${check})\n${evidence.replaceAll(/^/gm, '  ')}`
}

export function describeProduction(report: ProductionReport): string {
  const { outcomes, requests, verified, alerts, failures, evidenceDir } = report
  const served = requests.filter(({ error }) => error === '').length
  const records = [...verified.values()].reduce((sum, count) => sum + count, 0)
  const rejected = outcomes.filter(({ isDone }) => !isDone).length
  const fired = alerts.filter(({ state }) => state !== 'resolved').length
  const summary = `${outcomes.length} steps, ${rejected} rejected; ${served} of ${requests.length} requests served; ${records} records read back; ${fired} alerts`
  if (failures.length === 0) return summary
  return [
    ...report.journal,
    '',
    summary,
    ...failures.map(failure => `FAILED: ${failure}`),
    `command output, events and logs: ${evidenceDir}`,
    `replay: npm run chaos -- --scenario production --replay ${evidenceDir}/plan.json`,
  ].join('\n')
}

/** @returns the directory that contains the evidence */
export async function saveEvidence(
  plan: Plan,
  { played, requests, containers, alerts }: ProductionReport,
  site: Site,
): Promise<string> {
  const dir = mkdtempSync(join(tmpdir(), 'skein-production-'))
  const save = (name: string, text: string): void => writeFileSync(join(dir, name), `${text}\n`)
  const lines = (rows: readonly object[]): string =>
    rows.map(row => JSON.stringify(row, withTimes)).join('\n')
  save('plan.json', JSON.stringify({ ...plan, steps: plan.steps.slice(0, played) }, undefined, 2))
  save('transcript.txt', site.transcript.join('\n'))
  save('failed-requests.jsonl', lines(requests.filter(({ error }) => error !== '')))
  save('containers.jsonl', lines(containers))
  save('alerts.jsonl', lines(alerts))
  save('events.jsonl', lines((await site.query('events --no-follow')) ?? []))
  for (const node of site.nodes)
    copyFileSync(site.cluster.logFile(node), join(dir, `${node.name}.log`))
  return dir
}

function withTimes(key: string, value: unknown): unknown {
  return key.endsWith('Ms') && Number.isFinite(value) ? timeOf(value as number) : value
}
