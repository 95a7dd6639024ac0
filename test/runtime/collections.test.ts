// Goal: the shared list and map helpers preserve order and respect their bounds.
// Method: check small examples.
import t from 'tap'
import { BoundedMap, chunks, SetMap } from '../../runtime/collections.ts'

t.test('groups and chunks keep the order', async t => {
  const groups = Map.groupBy(['bb', 'a', 'cc'], word => word.length)
  t.same([...groups.values()], [['bb', 'cc'], ['a']])
  t.same([...chunks([1, 2, 3], 2)], [[1, 2], [3]])
  t.same([...chunks([], 2)], [])
})

t.test('a key exists only while its set has members', async t => {
  const sets = new SetMap<number>()
  for (const member of [1, 2]) sets.add('a', member)
  sets.remove('a', 1)
  t.same(sets.get('a'), new Set([2]))
  sets.remove('a', 2)
  t.equal(sets.size, 0)
})

t.test('a full cache evicts the least recently set entry', async t => {
  const cache = new BoundedMap<string, number>(2).set('a', 1).set('b', 2).set('a', 3)
  t.same([...cache.keys()], ['b', 'a'])
  t.same([...cache.set('c', 4).values()], [3, 4])
})
