// Goal: a document that exceeds a limit fails only its own request, and users take turns.
// Method: run jobs in real document processes, with a simulated clock or a small heap.
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import type { PlanQueries } from '../../services/compose/deploy/queries.ts'
import { DocumentProcess } from '../../daemon/api/console/documents/process.ts'
import { DocumentQueue } from '../../daemon/api/console/documents/queue.ts'
import { SimClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { setResourceLimits } from '../../runtime/resources.ts'

const FILE = 'services: { web: { image: web } }\n'
const QUERIES: PlanQueries = {
  objects: async () => ({ services: [], volumes: [] }),
  locatePaths: () => Promise.reject(new StatusError('PermissionDenied', 'no host access')),
  planPromotion: async () => ({ images: [] }),
}

function queueFor(t: Test, heapMib?: number) {
  const [clock, registry] = [new SimClock(), new Registry()]
  setResourceLimits(registry, new Map([['console_documents', 8]]))
  const queue = new DocumentQueue(new DocumentProcess(clock, heapMib), registry)
  // Neither the child nor a simulated timer keeps the event loop running.
  const alive = setInterval(() => undefined, 1_000)
  t.teardown(() => {
    clearInterval(alive)
    queue.close()
  })
  const parse = async (
    name: string,
    { text = FILE, queries = QUERIES, signal = new AbortController().signal } = {},
  ) => {
    const input = { name, text, variables: '', prune: false, dryRun: true, storedNames: new Map() }
    return (await queue.runnerFor(name, signal)('planText', input, queries)).plan.request.name
  }
  return { clock, queue, parse }
}

t.test('a job is stopped at the time limit, and the next job runs', async t => {
  const { clock, parse } = queueFor(t)
  const objects: PlanQueries['objects'] = stacks => {
    clock.advance(60_000)
    return QUERIES.objects(stacks)
  }
  const [slow, next] = [parse('a', { queries: { ...QUERIES, objects } }), parse('b')]
  await t.rejects(slow, { code: 'ResourceExhausted', message: /more than 60 s/ })
  t.equal(await next, 'b')
})

t.test('a job is stopped at the memory limit, and the next job runs', async t => {
  const { parse } = queueFor(t, 24)
  const text = `${FILE}x-list: [${'a,'.repeat(130_000)}]`
  await t.rejects(parse('a', { text }), { code: 'ResourceExhausted', message: /24 MiB of memory/ })
  t.equal(await parse('b'), 'b')
})

t.test('the queue is bounded and fair, and skips abandoned jobs', async t => {
  const { parse, queue } = queueFor(t)
  let order = ''
  const jobs = 'aabbccdd'.split('').map(user => parse(user).then(name => (order += name)))
  await Promise.all([
    t.rejects(parse('a'), { message: /of your console requests .*limit 2/ }),
    t.rejects(parse('e'), { code: 'ResourceExhausted', message: /limit 8/ }),
    ...jobs,
  ])
  t.equal(order, 'abcdabcd')
  await t.rejects(parse('a', { signal: AbortSignal.abort() }), { code: 'Cancelled' })
  const text = 'services: { web: { image: web, volumes: ["./data:/data"] } }'
  await t.rejects(parse('a', { text }), { code: 'PermissionDenied' })
  queue.close()
  await t.rejects(parse('a'), { code: 'Unavailable' })
})
