// Goal: the cluster simulation passes on enough seeds to include every main kind of fault.
// Method: run 60 seeds in virtual time, and count the faults and events.
import t from 'tap'
import { SEEDS_TIMEOUT_MS, testSeeds } from './test-seeds.ts'

const count = 60

t.test(`${count} seeds`, { timeout: SEEDS_TIMEOUT_MS }, async t => {
  const totals = await testSeeds(t, 1, count)
  // Check that faults were actually injected, because otherwise the run proves nothing.
  for (const key of [
    'crash',
    'terms',
    'done',
    'running',
    'ended',
    'completed',
    'devices',
    'writers',
    'stops',
    'requests',
    'routed requests',
  ])
    t.ok((totals[key] ?? 0) > count / 2, `${key}: ${totals[key]}`)
  for (const key of [
    'power loss',
    'partition',
    'one-way cuts',
    'leader link cut',
    'stall',
    'restart',
    'unknown',
    'withdrawn',
    'drains',
    'bind mounts',
  ])
    t.ok((totals[key] ?? 0) > count / 10, `${key}: ${totals[key]}`)
  for (const key of ['failovers', 'moves']) t.ok((totals[key] ?? 0) > 0, `${key}: ${totals[key]}`)
})
