// Goal: the five promises hold while two teams use a cluster and faults occur.
// Method: replay the saved plans of the production scenario that have faults.
// Runs alone: the cluster must recover from faults within its default timeouts.
import t from 'tap'
import { savedPlans, testPlans } from './production-plans.ts'

testPlans(t, 'production', savedPlans({ hasFaults: true }))
