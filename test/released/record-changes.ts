// Records every transaction that a release's control loops write during updates and drains, for
// changes.test.ts. Copy this file into a checkout of the release, and run it there:
//   node --conditions=development test/released/record-changes.ts PATH/COMMIT/changes.json.br
import { writeFileSync } from 'node:fs'
import { brotliCompressSync } from 'node:zlib'
import { Registry } from 'prom-client'
import { controlHandlers } from '../../manager/api/control.ts'
import { make } from '../../proto/codec.ts'
import {
  type MountInit,
  MountType,
  PublishMode,
  type ServiceSpecInit,
  UpdateOrder,
  v1,
} from '../../proto/index.ts'
import { caller } from '../manager/api/fixture.ts'
import type { FakeAgent } from '../manager/fake-agent.ts'
import { SECOND, World } from '../manager/world.ts'

export interface RecordedChange {
  readonly name: string
  /** The number of transactions before the user's request. */
  readonly setupLength: number
  /** Whether the tasks of a slot must never run at the same time. */
  readonly isExclusive: boolean
  /** Whether the service must keep all of its replicas running. */
  readonly isSeamless: boolean
  readonly transactions: readonly { readonly atMs: number; readonly hex: string }[]
}

interface ChangeScenario {
  readonly action: 'update' | 'drain'
  readonly mounts?: readonly MountInit[]
  readonly spec?: ServiceSpecInit
  readonly isSeamless?: boolean
}

const LOCAL = { type: MountType.VOLUME, source: 'data-{{.Task.Slot}}', target: '/data' }
const NFS = { ...LOCAL, volumeOptions: { type: 'nfs', o: 'addr=nas', device: ':/data' } }
const TWO = { replicated: { replicas: 2 } }
const UPDATE = { parallelism: 1, monitorMs: SECOND, order: UpdateOrder.STOP_FIRST }
const START_FIRST = { ...TWO, update: { ...UPDATE, order: UpdateOrder.START_FIRST } }
const HOST_PORT = { endpoint: { ports: [{ target: 80, published: 81, mode: PublishMode.HOST }] } }

const SCENARIOS: Readonly<Record<string, ChangeScenario>> = {
  'stop-first update': { action: 'update' },
  'stop-first update with a volume': { action: 'update', mounts: [LOCAL] },
  'start-first update': { action: 'update', spec: START_FIRST, isSeamless: true },
  'start-first update with a volume': { action: 'update', spec: START_FIRST, mounts: [LOCAL] },
  'start-first update without room': { action: 'update', spec: { ...START_FIRST, ...HOST_PORT } },
  'update of a global service': { action: 'update', spec: { global: {} } },
  drain: { action: 'drain', isSeamless: true },
  'drain with a network volume': { action: 'drain', mounts: [NFS] },
  'drain with a local volume': { action: 'drain', mounts: [LOCAL] },
}

/** Spaces out an agent's reports, so that each state is stored by a separate transaction. */
function slowDown(agent: FakeAgent): void {
  const { clock } = agent.world
  const report = agent.report.bind(agent)
  const queued = new Set<string>()
  let dueMs = 0
  agent.report = (task, state) => {
    if (queued.has(`${task.id} ${state}`)) return
    queued.add(`${task.id} ${state}`)
    dueMs = Math.max(dueMs, clock.now()) + 300
    clock.after(dueMs - clock.now(), () => report(task, state))
  }
}

async function record(name: string, scenario: ChangeScenario): Promise<RecordedChange> {
  const { action, mounts = [], spec = TWO, isSeamless = false } = scenario
  const world = new World()
  const { store, clock, random, log } = world
  // The test uses the same seed, and must not generate the same IDs.
  random.bytes(1_000_000)
  const transactions: RecordedChange['transactions'][number][] = []
  const apply = store.applyTransaction.bind(store)
  store.applyTransaction = (index, bytes) => {
    transactions.push({ atMs: clock.now(), hex: Buffer.from(bytes).toString('hex') })
    return apply(index, bytes)
  }
  await world.start(['n1', 'n2'])
  for (const agent of world.agents.values()) slowDown(agent)
  const deps = { registry: new Registry(), store, clock, random, log, nodeId: () => 'n1' }
  const control = controlHandlers(deps)
  const network = make(v1.NetworkSpec, { annotations: { name: 'blue' }, driver: 'overlay' })
  await control.createNetwork({ spec: network }, caller)
  const specWith = (image: string) =>
    make(v1.ServiceSpec, {
      annotations: { name: 'web' },
      task: { container: { image, mounts }, networks: [{ target: 'blue' }] },
      update: UPDATE,
      ...spec,
    })
  await control.createService({ spec: specWith('web:1') }, caller)
  await world.run(10 * SECOND)
  const setupLength = transactions.length
  const update = { id: 'web', specVersion: 0, spec: specWith('web:2'), rollback: false }
  if (action === 'update') await control.updateService(update, caller)
  else await control.drainNode({ id: 'n1', moveData: false, cancel: false }, caller)
  await world.run(60 * SECOND)
  return { name, setupLength, isExclusive: mounts.length > 0, isSeamless, transactions }
}

const [path] = process.argv.slice(2)
if (!path) throw new Error('usage: record-changes.ts FILE')
const changes: RecordedChange[] = []
for (const [name, scenario] of Object.entries(SCENARIOS)) changes.push(await record(name, scenario))
writeFileSync(path, brotliCompressSync(JSON.stringify(changes)))
