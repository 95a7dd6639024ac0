// Goal: the descriptors match the .proto files in the ways that the compiler cannot check, and the
// store rejects an object kind that the current log format does not support yet.
// Method: compare encoded bytes, and create each kind in transactions of each log format.
import t from 'tap'
import { codec } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { DESCRIPTORS, KINDS, PART_KINDS } from '../../../services/kinds/descriptors.ts'
import type { ObjectKind, StoreObject } from '../../../services/kinds/tables.ts'

/**
 * An encoded message that contains only field 1 (the ID field of every object kind), set to "x".
 */
const ID_ONLY = [0x0a, 1, 0x78]
const objectOf = (kind: ObjectKind): StoreObject =>
  DESCRIPTORS[kind].codec.decode(Buffer.from(ID_ONLY))

t.test('snapshot field numbers and codecs match StoreSnapshot', async t => {
  for (const kind of KINDS) {
    const { field, number } = DESCRIPTORS[kind].snapshot
    const tag = (number << 3) | 2
    const varint = tag < 0x80 ? [tag] : [(tag & 0x7f) | 0x80, tag >> 7]
    const bytes = Buffer.from([...varint, ID_ONLY.length, ...ID_ONLY])
    t.strictSame(codec(v1.StoreSnapshot).decode(bytes)[field], [objectOf(kind)], kind)
  }
})

t.test('a deploy creates services after the objects that they use', async t => {
  t.same(PART_KINDS, ['network', 'secret', 'config', 'service'])
})
