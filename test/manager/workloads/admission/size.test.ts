// Goal: the leader does not spend time validating a spec that it could never store.
// Method: submit a huge spec whose entries are invalid, and see which error comes first.
import t from 'tap'
import { normalizeServiceSpec } from '../../../../manager/workloads/admission/service.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'

t.test('the size is checked first, unless an earlier release could have stored it', async t => {
  const normalize = (length: number) => () => {
    const container = { image: 'a:1', hosts: Array.from({ length }, () => 'h'.repeat(100_000)) }
    normalizeServiceSpec(
      make(v1.ServiceSpec, { annotations: { name: 'web' }, task: { container } }),
    )
  }
  t.throws(normalize(20), /spec: is too large/)
  t.throws(normalize(10), /hosts/)
})

t.test('the number of mounts is checked before the mounts are', async t => {
  const normalize = (length: number) => () => {
    const container = { image: 'a:1', mounts: Array.from({ length }, () => ({})) }
    normalizeServiceSpec(
      make(v1.ServiceSpec, { annotations: { name: 'web' }, task: { container } }),
    )
  }
  t.throws(normalize(2_001), /mounts: too many entries \(2001; the limit is 2000\)/)
  t.throws(normalize(2_000), /target: is required/)
})
