// Goal: Skein does not make things worse when a node is slow, briefly away or partly broken.
// Method: runs the cases in sick-node/ on one cluster of three managers. Each case leaves the
// cluster healthy and removes what it created.
import t from 'tap'
import { clusterFor } from '../support/e2e.ts'
import { absentNode } from './sick-node/absence.ts'
import { brokenPaths } from './sick-node/paths.ts'
import { sessionCases } from './sick-node/session.ts'
import { brokenEngine } from './sick-node/unable.ts'

const cluster = await clusterFor(t, 'sick-node', { hosts: 3, managers: 3 })

t.test('a node is away while its database is healthy', t => absentNode(t, cluster))
t.test('the engine of a node freezes, and then dies', t => brokenEngine(t, cluster))
t.test('a node becomes unreachable, and then two lose power', t => brokenPaths(t, cluster))
// These cases come last, because a clone is reported for a minute after it is gone.
t.test('a node loses its link to the leader, and is cloned', t => sessionCases(t, cluster))
