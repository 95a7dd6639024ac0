// Goal: `service ls` and `ps` print the same from brief lists as from whole objects.
// Method: run them against the real control API, and against one that ignores the request's fields.
import t from 'tap'
import { connect } from '../../cli/connection.ts'
import { make } from '../../proto/codec.ts'
import { type ServiceSpecInit, TaskState, v1 } from '../../proto/index.ts'
import { SimClock, systemClock } from '../../runtime/clock.ts'
import { systemRandom as random } from '../../runtime/random.ts'
import { aNode, aService, aTask } from './builders.ts'
import { realControl } from './real-control.ts'

const container = { image: 'shop/web:2', env: ['A=1'], stopGraceMs: 600_000 }
const SPECS: readonly ServiceSpecInit[] = [
  { task: { container, placement: { maxReplicasPerNode: 2 } } },
  { global: {}, task: { container } },
  { replicatedJob: { totalCompletions: 3 }, task: { container } },
]
const { NEW, STARTING, RUNNING, COMPLETE, SHUTDOWN, FAILED } = TaskState

t.test('brief lists change no output', async t => {
  let isBrief = true
  const { skein, store, control } = await realControl(
    t,
    {},
    {},
    {
      clock: new SimClock(60_000),
      async connect(host, _access, interrupt) {
        const api = await connect(host, { clock: systemClock, random, interrupt })
        const whole = {
          listServices: () => api.control.listServices({}),
          listTasks: () => api.control.listTasks({}),
        }
        return isBrief ? api : { ...api, control: { ...api.control, ...whole } }
      },
    },
  )
  await store.update(tx => {
    tx.create('node', aNode('n1'))
    let slot = 0
    for (const [n, spec] of SPECS.entries()) {
      const service = aService({ id: `s${n}`, name: `app${n}`, spec })
      tx.create('service', { ...service, previousSpec: service.spec })
      for (const desired of [RUNNING, COMPLETE, SHUTDOWN])
        for (const state of [NEW, STARTING, RUNNING, COMPLETE, SHUTDOWN, FAILED]) {
          const task = aTask(service, { slot: ++slot, desired, state })
          const leaving = desired === SHUTDOWN ? make(v1.Leaving, { withdrawnAtMs: 1 }) : null
          tx.create('task', { ...task, leaving })
        }
    }
  })
  for (const line of [
    'service ls',
    'service ls --format json',
    'ps --no-trunc',
    'ps -a',
    'ps app0',
  ]) {
    isBrief = true
    const brief = await skein(...line.split(' '))
    isBrief = false
    t.match(brief, { code: 0, stdout: /app0.*shop\/web:2|shop\/web:2.*app0/ })
    t.strictSame(brief, await skein(...line.split(' ')), line)
  }

  const caller = { nodeId: 'm1', role: 'local', address: 'local' } as const
  const { tasks } = await control.listTasks(make(v1.ListTasksRequest, { brief: true }), caller)
  t.equal(tasks?.length, 48)
  t.strictSame(tasks?.find(task => !task?.leaving)?.spec?.container?.env, [])
  const { services } = await control.listServices({ brief: true }, caller)
  t.match(services?.[0], { previousSpec: null })
})
