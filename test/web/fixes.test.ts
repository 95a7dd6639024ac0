// Goal: the button for a suggested fix has the same effect as the suggested command.
// Method: build the same stuck cluster twice. Run the command through the CLI in one and the steps
// through the console's code in the other, both against the real control API, and compare stores.
import { execFileSync } from 'node:child_process'
import t from 'tap'
import type { Tx } from '../../manager/state/store/types.ts'
import { explain } from '../../manager/scheduler/explain.ts'
import { make } from '../../proto/codec.ts'
import type { CallsOf } from '../../proto/handlers.ts'
import { NodeAvailability, NodeState, TaskState, v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { performStep } from '../../services/status/fix-steps.ts'
import { capitalize } from '../../services/kinds/enum-names.ts'
import { fixWording } from '../../web/model/fixes.ts'
import { started } from '../cli/started.ts'
import { bench, caller } from '../manager/api/fixture.ts'
import { mounting, volumeOn } from '../manager/scheduler/data-world.ts'
import { aDescription } from '../manager/fake-agent.ts'
import { aNode, aService, aTask, aTaskSpec } from '../manager/world.ts'

const constrained = (constraint: string) =>
  aService('app', { task: aTaskSpec({ placement: { constraints: [constraint] } }) })

/** Each case creates the cause and returns the service that is stuck. Keyed by button label. */
const CASES = {
  'Add label tier=$fast (a|b) to host-m1': () => constrained('node.labels.tier == $fast (a|b)'),
  'Activate n3': (tx: Tx) => {
    tx.create(
      'node',
      aNode('n3', { spec: { annotations: {}, availability: NodeAvailability.DRAIN } }),
    )
    return constrained('node.hostname == n3')
  },
  'Move b to n1': (tx: Tx) => {
    tx.create('volume', volumeOn('a', 'n1'))
    tx.create('volume', volumeOn('b', 'n2'))
    return mounting('app', ['a', 'b'])
  },
  'Use the copy of a on n2': (tx: Tx) => {
    const copies = ['n1', 'n2'].map(nodeId => ({ nodeId, unclaimed: true }))
    tx.create('volume', make(v1.Volume, { ...volumeOn('a', 'n1'), copies }))
    return mounting('app', ['a'])
  },
  'Restore a from its backup': (tx: Tx) => {
    tx.create('node', aNode('n3', { status: { state: NodeState.DOWN } }))
    const backup = make(v1.VolumeBackup, { repository: 's3:backups.example/a', succeededAtMs: 1 })
    tx.create('volume', { ...volumeOn('a', 'n3'), backup })
    return mounting('app', ['a'])
  },
}

async function stuckCluster(label: keyof typeof CASES) {
  const {
    store,
    clock,
    control: handlers,
  } = await bench({
    explain: (tx, task) => explain(task, tx, clock.now()),
  })
  await store.update(tx => {
    tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT })
    for (const id of ['n1', 'n2'])
      tx.create('node', aNode(id, { description: { ...aDescription(id), logFormat: LOG_FORMAT } }))
    const service = CASES[label](tx)
    tx.create('service', service)
    tx.create(
      'task',
      aTask(service, { id: 'stuck', nodeId: '', status: { state: TaskState.PENDING } }),
    )
  })
  const call = (method: string) => (request: object) => {
    const type = v1[`${capitalize(method)}Request` as 'GetNodeRequest']
    return handlers[method as 'getNode'](make(type, request), caller)
  }
  const control = Object.fromEntries(
    Object.keys(handlers).map(method => [method, call(method)]),
  ) as unknown as CallsOf<'Control'>
  const { suggestions = [], remedies = [] } =
    (await control.explainTask({ id: 'stuck' })).explanation ?? {}
  const offered = new Map(
    [...suggestions, ...remedies].map(each => [fixWording(each.steps)?.label, each]),
  )
  const fix = offered.get(label)
  if (!fix) throw new Error(`"${label}" is not among the fixes: ${[...offered.keys()].join('; ')}`)
  return { control, fix, state: () => store.view(tx => [tx.list('node'), tx.list('volume')]) }
}

/** Splits a command into arguments with a real shell. */
function argumentsOf(command: string): string[] {
  const script = `skein() { printf '%s\\n' "$@"; }; ${command}`
  return execFileSync('sh', ['-c', script], { encoding: 'utf8' }).trimEnd().split('\n')
}

for (const label of Object.keys(CASES) as (keyof typeof CASES)[])
  t.test(label, async t => {
    const [typed, clicked] = [await stuckCluster(label), await stuckCluster(label)]
    const before = clicked.state()
    const { skein } = await started(t, typed.control)
    // No agent copies the data here, so the CLI must not wait for it.
    const detach = /^(Move|Restore)/.test(label) ? ['--detach'] : []
    const { code, stderr } = await skein(...argumentsOf(typed.fix.command), ...detach)
    t.equal(code, 0, stderr)
    for (const step of clicked.fix.steps) await performStep(clicked.control, step)
    t.notSame(clicked.state(), before)
    t.same(clicked.state(), typed.state())
  })
