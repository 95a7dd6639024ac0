// More seeds than the unit tier has time for. @see docs/contributing/edits.md
import t from 'tap'
import { testSeeds } from './seeds.ts'

const SEEDS = Array.from({ length: 16 }, (_, index) => index + 2)

/** These have found faults that depend on the timing or the placement of a longer sequence. */
const REGRESSIONS = [2030, 2032, 2057]

t.setTimeout(600_000)
testSeeds(t, [...SEEDS, ...REGRESSIONS], 6)
