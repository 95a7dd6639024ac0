// Goal: a name cannot hide another object's ID.
// Method: search a list in which the object with that name comes first.
import t from 'tap'
import { findByIdOrName } from '../../../services/kinds/object-names.ts'

t.test('a full ID takes precedence over a name', async t => {
  const objects = [
    { id: 'v1', spec: { annotations: { name: 'v2' } } },
    { id: 'v2', spec: { annotations: { name: 'data' } } },
  ]
  const found = ['v1', 'v2', 'data', 'v'].map(each => findByIdOrName(objects, each)?.id)
  t.same(found, ['v1', 'v2', 'v2', undefined])
})
