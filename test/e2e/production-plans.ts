// Runs plans of the production scenario as tests.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { isFault, type Plan } from '../chaos/production/plan.ts'
import { readPlan } from '../chaos/production/plan-file.ts'
import { describeProduction } from '../chaos/production/report.ts'
import { runProduction } from '../chaos/production/run.ts'
import { subnetOf } from '../support/e2e.ts'

const SAVED = join(import.meta.dirname, '../chaos/production/regressions')

type NamedPlan = readonly [name: string, plan: Plan]

/** Returns the saved plans that either have faults or have none. */
export function savedPlans({ hasFaults }: { readonly hasFaults: boolean }): readonly NamedPlan[] {
  return readdirSync(SAVED)
    .map((name): NamedPlan => [name, readPlan(join(SAVED, name))])
    .filter(([, { steps }]) => steps.some(isFault) === hasFaults)
}

export function testPlans(t: Test, labName: string, plans: readonly NamedPlan[]): void {
  for (const [name, plan] of plans)
    t.test(name, async t => {
      const log = (line: string): void => t.comment(line)
      const lab = { lab: `e2e-${labName}`, subnet: subnetOf(labName) }
      const report = await runProduction(plan, { ...lab, log })
      log(describeProduction(report))
      t.strictSame(report.failures, [])
    })
}
