// Goal: every line is returned exactly once after ten updates, scaling from 6 to 0, and removal.
// Method: tasks on two hosts print numbered lines, and their count when they stop.
import t from 'tap'
import { clusterFor } from '../../support/e2e.ts'
import { keepsEveryLine } from './numbered-lines.ts'

const cluster = await clusterFor(t, 'logs-updates', { hosts: 2, managers: 1 })

t.test('every line survives', t => keepsEveryLine(t, cluster, { replicas: 6, updates: 10 }))
