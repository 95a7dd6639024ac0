// Records every transaction that a release writes while it deploys a stack with a migration, for
// migrations.slow.test.ts. Copy this file into a checkout of the release, and run it there:
//   node --conditions=development test/released/record-migrations.ts PATH/COMMIT/migrations.json.br
import { writeFileSync } from 'node:fs'
import { brotliCompressSync } from 'node:zlib'
import { Registry } from 'prom-client'
import { controlHandlers } from '../../manager/api/control.ts'
import { TaskState } from '../../proto/index.ts'
import { parseCompose } from '../../services/compose/parse.ts'
import { deployRequest } from '../../services/compose/request/request.ts'
import { caller } from '../manager/api/fixture.ts'
import { SECOND, World } from '../manager/world.ts'

export interface RecordedMigration {
  readonly name: string
  /** The Compose file of the stack `shop`. */
  readonly file: string
  readonly transactions: readonly { readonly atMs: number; readonly hex: string }[]
}

const MODES = { service: 'restart: "no"', job: 'deploy: { mode: replicated-job }' }

function fileWith(mode: string): string {
  return `services:
  migrate: { image: "migrate:1", ${mode} }
  app:
    image: "app:1"
    depends_on: { migrate: { condition: service_completed_successfully } }
`
}

/** @param failures the number of attempts that exit with an error before one completes */
async function record(name: string, file: string, failures: number): Promise<RecordedMigration> {
  const world = new World()
  const { store, clock, random, log } = world
  // The test uses the same seed, and must not generate the same IDs.
  random.bytes(1_000_000)
  const transactions: RecordedMigration['transactions'][number][] = []
  const apply = store.applyTransaction.bind(store)
  store.applyTransaction = (index, bytes) => {
    transactions.push({ atMs: clock.now(), hex: Buffer.from(bytes).toString('hex') })
    return apply(index, bytes)
  }
  await world.start(['n1'])
  const agent = world.agent('n1')
  const attempts: string[] = []
  agent.outcome = ({ id, serviceName }) => {
    if (serviceName !== 'shop_migrate') return TaskState.RUNNING
    if (!attempts.includes(id)) attempts.push(id)
    return attempts.indexOf(id) < failures ? TaskState.FAILED : TaskState.COMPLETE
  }
  agent.details = (_, state) =>
    state === TaskState.FAILED ? { reason: 'exit', container: { exitCode: 1 } } : {}
  const deps = { registry: new Registry(), store, clock, random, log, nodeId: () => 'n1' }
  const project = parseCompose(file, { fileName: 'compose.yml', env: {}, projectName: 'shop' })
  const request = deployRequest(project, { prune: true, dryRun: false })
  await controlHandlers(deps).deployStack(request, caller)
  await world.run(120 * SECOND)
  return { name, file, transactions }
}

const [path] = process.argv.slice(2)
if (!path) throw new Error('usage: record-migrations.ts FILE')
const migrations: RecordedMigration[] = []
for (const [kind, mode] of Object.entries(MODES)) {
  migrations.push(await record(`a ${kind} that completed`, fileWith(mode), 0))
  migrations.push(await record(`a ${kind} that completed after a failure`, fileWith(mode), 1))
}
writeFileSync(path, brotliCompressSync(JSON.stringify(migrations)))
