// Goal: the five promises hold while a team pushes good and crashing commits and faults occur.
// Method: replay a plan of the production scenario.
import { join } from 'node:path'
import t from 'tap'
import { readPlan } from '../../chaos/production/plan-file.ts'
import { testPlans } from '../production-plans.ts'

testPlans(t, 'git-production', [['pushes', readPlan(join(import.meta.dirname, 'production.json'))]])
