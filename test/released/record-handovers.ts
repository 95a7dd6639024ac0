// Records every transaction that a release writes while a deploy passes something to another
// service, for handovers.test.ts. Copy this file into a checkout of the release, and run it there:
//   node --conditions=development test/released/record-handovers.ts PATH/COMMIT/handovers.json.br
import { writeFileSync } from 'node:fs'
import { brotliCompressSync } from 'node:zlib'
import { Registry } from 'prom-client'
import { controlHandlers } from '../../manager/api/control.ts'
import { make } from '../../proto/codec.ts'
import { MountType, PublishMode, type ServiceSpecInit, v1 } from '../../proto/index.ts'
import { caller } from '../manager/api/fixture.ts'
import { SECOND, World } from '../manager/world.ts'

export interface RecordedHandover {
  readonly name: string
  /** The number of transactions up to and including the deploy. */
  readonly setupLength: number
  /** Whether the two services must never run at the same time. */
  readonly isExclusive: boolean
  readonly transactions: readonly { readonly atMs: number; readonly hex: string }[]
}

interface HandoverScenario {
  readonly held: ServiceSpecInit
  /** Whether the previous service stays in the stack. */
  readonly stays?: boolean
  readonly isExclusive?: boolean
}

const routes = [{ host: 'a.test', port: 80 }]
const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
const port = (mode: PublishMode) => ({ ports: [{ target: 80, published: 81, mode }] })

const SCENARIOS: Readonly<Record<string, HandoverScenario>> = {
  'rename with a route and a port': { held: { routes, endpoint: port(PublishMode.INGRESS) } },
  'rename with a volume': { held: { task: { container: { mounts } } }, isExclusive: true },
  'rename with a host port': { held: { endpoint: port(PublishMode.HOST) }, isExclusive: true },
  'moved route': { held: { routes }, stays: true },
}

function specOf(name: string, { task, ...more }: ServiceSpecInit = {}): ServiceSpecInit {
  return {
    annotations: { name },
    task: { container: { image: 'app:1', ...task?.container } },
    ...more,
  }
}

async function record(name: string, scenario: HandoverScenario): Promise<RecordedHandover> {
  const { held, stays, isExclusive = false } = scenario
  const world = new World()
  const { store, clock, random, log } = world
  // The test uses the same seed, and must not generate the same IDs.
  random.bytes(1_000_000)
  const transactions: RecordedHandover['transactions'][number][] = []
  let setupLength = 0
  const apply = store.applyTransaction.bind(store)
  store.applyTransaction = (index, bytes) => {
    transactions.push({ atMs: clock.now(), hex: Buffer.from(bytes).toString('hex') })
    const result = apply(index, bytes)
    if (store.view(tx => tx.byName('service', 'new')).length > 0)
      setupLength ||= transactions.length
    return result
  }
  await world.start(['n1'])
  const deps = { registry: new Registry(), store, clock, random, log, nodeId: () => 'n1' }
  const control = controlHandlers(deps)
  const volume = make(v1.CreateVolumeRequest, { spec: { annotations: { name: 'data' } } })
  await control.createVolume(volume, caller)
  const files = [[specOf('old', held)], [specOf('new', held), ...(stays ? [specOf('old')] : [])]]
  for (const services of files) {
    const request = make(v1.DeployStackRequest, { name: 'shop', services, prune: true })
    await control.deployStack(request, caller)
    await world.run(90 * SECOND)
  }
  return { name, setupLength, isExclusive, transactions }
}

const [path] = process.argv.slice(2)
if (!path) throw new Error('usage: record-handovers.ts FILE')
const handovers: RecordedHandover[] = []
for (const [name, scenario] of Object.entries(SCENARIOS))
  handovers.push(await record(name, scenario))
writeFileSync(path, brotliCompressSync(JSON.stringify(handovers)))
