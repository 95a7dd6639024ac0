// Goal: a response with a long list is the same whether it is encoded in slices or in one piece.
// Method: encode the response both ways and decode it with the client codec.
import t from 'tap'
import {
  decodeLongList,
  encodeLongList,
  skipIfEncoded,
} from '../../../../daemon/api/rpc/long-list.ts'
import { make } from '../../../../proto/codec.ts'
import { serviceDefinition } from '../../../../proto/grpc.ts'
import { v1 } from '../../../../proto/index.ts'
import { systemClock } from '../../../../runtime/clock.ts'

t.test('a list that is encoded in slices decodes to the same message', async t => {
  const method = serviceDefinition(v1.Control, v1)['listTasks']
  if (method === undefined) throw new Error('method listTasks not found')
  const serialize = skipIfEncoded(method.responseSerialize)
  for (const length of [0, 100, 101, 1_234]) {
    const tasks = Array.from({ length }, (_, n) =>
      make(v1.Task, { id: `task-${n}`, slot: n, serviceLabels: { tier: `t${n}` } }),
    )
    const answer = await encodeLongList(method.responseSerialize, { tasks }, systemClock)
    t.equal(answer instanceof Object && 'bytes' in answer, length > 100)
    const bytes = serialize(answer)
    t.same(method.responseDeserialize(bytes), { tasks })
    t.same(await decodeLongList(method.responseDeserialize, bytes, systemClock), { tasks })
  }
})

t.test('preserves the other fields of the response', async t => {
  const method = serviceDefinition(v1.Control, v1)['createService']
  if (method === undefined) throw new Error('method createService not found')
  const answer = {
    service: make(v1.Service, { id: 'web' }),
    warnings: Array.from({ length: 300 }, (_, n) => `warning ${n}`),
  }
  const encoded = await encodeLongList(method.responseSerialize, answer, systemClock)
  const bytes = skipIfEncoded(method.responseSerialize)(encoded)
  t.same(method.responseDeserialize(bytes), answer)
})

t.test('decodes a response in slices with all of its fields', async t => {
  const { listNodes, getService } = serviceDefinition(v1.Control, v1)
  if (!listNodes || !getService) throw new Error('a method is missing')
  const nodes = Array.from({ length: 400 }, (_, n) =>
    make(v1.Node, { id: `node-${n}`, description: { hostname: 'h'.repeat(n) } }),
  )
  let turns = 0
  const clock = {
    ...systemClock,
    monotonic: () => (turns += 10),
    apart: (act: () => void) => setImmediate(act),
  }
  const decode = ({ responseSerialize, responseDeserialize }: typeof listNodes, answer: object) =>
    decodeLongList(responseDeserialize, responseSerialize(answer), clock)
  t.same(await decode(listNodes, { nodes, self: 'node-7' }), {
    nodes,
    self: 'node-7',
    pendingNodeIds: [],
  })
  t.ok(turns > 20, `${turns}`)

  const labels = Object.fromEntries(nodes.map(({ id }) => [id, 'x'.repeat(200)]))
  const service = make(v1.Service, { id: 'web', spec: { annotations: { name: 'web', labels } } })
  t.same(await decode(getService, { service }), { service }, 'one large object')
})
