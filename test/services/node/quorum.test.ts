// Goal: the reported fault tolerance is exact. If it is N managers, a quorum remains after N
// losses, but not after N + 1.
// Method: check every cluster size up to nine with every number of healthy voters, and compare the
// exact messages.
import t from 'tap'
import { tolerance, toleranceText } from '../../../services/node/quorum.ts'

t.test('after the allowed losses a majority remains, and after one more it does not', async t => {
  for (let voters = 1; voters <= 9; voters++) {
    for (let healthy = 0; healthy <= voters; healthy++) {
      const { spare } = tolerance(voters, healthy)
      const decides = (left: number): boolean => left * 2 > voters
      if (spare >= 0) t.ok(decides(healthy - spare), `${healthy} of ${voters}, ${spare} lost`)
      t.notOk(decides(healthy - spare - 1), `${healthy} of ${voters}, one more than ${spare} lost`)
    }
  }
})

t.test('describes the fault tolerance', async t => {
  const text = (voters: number, healthy: number): readonly string[] =>
    toleranceText(tolerance(voters, healthy))
  t.same(text(5, 5), [
    'The cluster tolerates the loss of 2 managers: 5 of 5 voting managers are reachable and the quorum is 3.',
  ])
  t.same(text(1, 1), [
    'The cluster cannot tolerate the loss of a manager: 1 of 1 voting manager is reachable and the quorum is 1.',
    'A single manager is a single point of failure. Three managers tolerate the loss of one.',
  ])
  t.same(text(3, 2), [
    'The cluster cannot tolerate the loss of a manager: 2 of 3 voting managers are reachable and the quorum is 2.',
    '1 manager is unreachable. Bring unreachable managers back online or demote them.',
  ])
  t.same(text(4, 4), [
    'The cluster tolerates the loss of 1 manager: 4 of 4 voting managers are reachable and the quorum is 3.',
    '4 voting managers tolerate no more failures than 3. Add or demote one manager.',
  ])
  t.same(text(3, 1), [
    'There is no quorum: 1 of 3 voting managers are reachable and the quorum is 2. The cluster cannot accept changes.',
    'Bring the managers back online. If they are permanently lost, run this on a surviving manager: skein cluster recover',
  ])
})
