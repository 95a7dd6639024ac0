// Goal: the label of set-aside data is read as a volume, a slot or a container.
// Method: read literal records.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1, type Volume } from '../../../proto/index.ts'
import {
  isSetAsideFrom,
  SET_ASIDE_LABEL,
  setAsideName,
  setAsideOrigin,
  slotVolumeName,
} from '../../../services/data/set-aside.ts'

function aRecord(from: string, containerId = ''): Volume {
  const annotations = { name: setAsideName('db', 'move'), labels: { [SET_ASIDE_LABEL]: from } }
  return make(v1.Volume, { spec: { annotations }, setAside: { containerId } })
}

t.test('the origin of set-aside data', async t => {
  const records = [aRecord('db'), aRecord(slotVolumeName('web', 2, '/a:b')), aRecord('db', 'c1')]
  t.strictSame(records.map(setAsideOrigin), [
    { kind: 'volume', name: 'db' },
    { kind: 'slot', slot: 'web.2', target: '/a:b' },
    { kind: 'container', name: 'db' },
  ])
  t.strictSame(
    records.map(record => isSetAsideFrom(record, 'db')),
    [true, true, false],
  )
  t.notOk(records.some(record => isSetAsideFrom(record, 'other')))
  t.equal(setAsideOrigin(make(v1.Volume, {})), undefined)
})
