// Goal: the five promises hold while two teams deploy, edit, prune and back up their applications.
// Method: replay the saved plans of the production scenario that have no faults. They do not depend
// on how quickly the cluster recovers, so they can share the machine.
import t from 'tap'
import { savedPlans, testPlans } from './production-plans.ts'

testPlans(t, 'replays', savedPlans({ hasFaults: false }))
