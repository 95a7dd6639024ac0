// Goal: the simulation passes on enough seeds to include every kind of fault.
// Method: run 400 seeds in virtual time, and count the faults and events.
import t from 'tap'
import { testSeeds, TIMEOUT_MS } from './test-seeds.ts'

const count = 400

/**
 * Minimum number of seeds in which each fault must have occurred: runs without faults would prove
 * nothing.
 */
const COVERAGE: Readonly<Record<string, number>> = {
  terms: 2,
  writes: 10,
  reads: 8,
  forwards: 0.2,
  lows: 0.1,
  audits: 4,
  deaths: 3,
  fsDeaths: 0.5,
  snapshots: 1,
  installs: 0.5,
  changes: 0.3,
  joints: 0.03,
  transfers: 0.2,
  diskFaults: 0.1,
  truncations: 0.1,
  rivalReads: 0.02,
}

t.setTimeout(TIMEOUT_MS)

t.test(`${count} seeds`, { timeout: TIMEOUT_MS }, async t => {
  const totals = await testSeeds(t, 1, count)
  for (const [key, least] of Object.entries(COVERAGE))
    t.ok((totals[key] ?? 0) > least * count, `${key}: ${totals[key]}`)
})
