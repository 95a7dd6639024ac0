// Goal: the five promises hold while two teams use a cluster and faults occur.
// Method: run the production scenario on fixed seeds, and replay the saved plans of fixed failures.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { readPlan } from '../chaos/production/plan-file.ts'
import { drawPlan } from '../chaos/production/draw.ts'
import { describeProduction } from '../chaos/production/report.ts'
import { runProduction } from '../chaos/production/run.ts'
import { subnetOf } from '../support/e2e.ts'

const SAVED = join(import.meta.dirname, '../chaos/production/regressions')
const saved = readdirSync(SAVED).map(name => [name, readPlan(join(SAVED, name))] as const)
const drawn = [7, 8].map(seed => [`seed ${seed}`, drawPlan({ seed, steps: 4 })] as const)

for (const [name, plan] of [...drawn, ...saved])
  t.test(name, async t => {
    const log = (line: string): void => t.comment(line)
    const lab = { lab: 'e2e-production', subnet: subnetOf('production') }
    const report = await runProduction(plan, { ...lab, log })
    log(describeProduction(report))
    t.strictSame(report.failures, [])
  })
