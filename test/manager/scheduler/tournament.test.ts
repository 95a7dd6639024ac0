// Goal: after any sequence of changes, the tournament tree returns the best entry ("seat") that has
// enough capacity.
// Method: apply random changes, and compare the results with a list that is sorted for every query.
import t from 'tap'
import * as fc from 'fast-check'
import { Tournament, NO_SEAT } from '../../../manager/scheduler/tournament.ts'

interface Seated {
  readonly name: string
  readonly first: number
  readonly second: number
  readonly cpus: number
  readonly memory: number
}

const aChange = fc.record({
  what: fc.constantFrom('join', 'join', 'set', 'set', 'clear', 'leave'),
  which: fc.nat(30),
  first: fc.nat(3),
  second: fc.nat(2),
  cpus: fc.integer({ min: -1, max: 3 }),
  memory: fc.integer({ min: -1, max: 3 }),
})
const aNeed = fc.constantFrom(-Infinity, 0, 1, 2, 3)

function naive(seats: ReadonlyMap<number, Seated | undefined>, cpus: number, memory: number) {
  const order = (a: Seated, b: Seated): number =>
    a.first - b.first || a.second - b.second || (a.name < b.name ? -1 : 1)
  return [...seats]
    .flatMap(([seat, seated]) => (seated ? [{ seat, seated }] : []))
    .filter(({ seated }) => seated.cpus >= cpus && seated.memory >= memory)
    .toSorted((a, b) => order(a.seated, b.seated))[0]?.seat
}

t.test('the best seat with enough capacity is returned after any changes', async t => {
  let found = 0
  await fc.assert(
    fc.property(
      fc.array(aChange, { minLength: 20, maxLength: 60 }),
      aNeed,
      aNeed,
      (changes, cpus, memory) => {
        const tournament = new Tournament()
        const seats = new Map<number, Seated | undefined>()
        const names = new Map<number, string>()
        for (const [at, change] of changes.entries()) {
          const seat = [...seats.keys()][change.which % (seats.size || 1)]
          if (change.what === 'join') {
            // The generated names are deliberately out of order. A seat may be reused under
            // different names over time.
            const name = `name-${(at * 7919) % 1000}-${at}`
            const taken = tournament.join(name)
            if (seats.has(taken)) throw new Error(`seat ${taken} was assigned twice`)
            seats.set(taken, undefined)
            names.set(taken, name)
          } else if (seat === undefined) continue
          else if (change.what === 'set') {
            const { first, second, cpus, memory } = change
            tournament.set(seat, first, second, cpus, memory)
            seats.set(seat, { name: names.get(seat) ?? '', first, second, cpus, memory })
          } else if (change.what === 'clear') {
            tournament.clear(seat)
            seats.set(seat, undefined)
          } else {
            tournament.leave(seat)
            seats.delete(seat)
          }
          const should = naive(seats, cpus, memory) ?? NO_SEAT
          if (should !== NO_SEAT) found += 1
          if (tournament.best(cpus, memory) !== should) return false
        }
        const all = [...seats.values()].flatMap(seated => seated ?? [])
        return (
          tournament.isEmpty === (all.length === 0) &&
          tournament.cpus === Math.max(-Infinity, ...all.map(seated => seated.cpus)) &&
          tournament.memory === Math.max(-Infinity, ...all.map(seated => seated.memory))
        )
      },
    ),
    { numRuns: 2_000, seed: 6 },
  )
  t.ok(found > 2_000, `${found} queries returned a seat`)
})
