// Goal: a node of an earlier release gets no task whose mounts it would misread.
// Method: apply the filter to nodes with different log formats.
import t from 'tap'
import { nodeRelease } from '../../../../manager/workloads/scheduler/filters/node-release.ts'
import { type InitOf, make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'

function formatsFor(slot: number, mount: InitOf<typeof v1.Mount>): readonly number[] {
  const filter = nodeRelease(make(v1.Task, { slot, spec: { container: { mounts: [mount] } } }))
  return [5, 6].filter(
    logFormat => !filter?.check({ node: { description: { logFormat } } } as never),
  )
}

t.test("bundles and global services' directory volumes require log format 6", async t => {
  t.same(formatsFor(1, { bundle: 'ab' }), [6])
  t.same(formatsFor(0, { bindVolume: 'data' }), [6])
  t.same(formatsFor(1, { bindVolume: 'data' }), [5, 6])
  t.same(formatsFor(0, { source: '/srv' }), [5, 6])
})
