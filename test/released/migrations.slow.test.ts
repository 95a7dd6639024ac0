// Goal: a migration that release 0.6 completed, and would have retried, neither runs again after an
// upgrade nor holds up the services that wait for it.
// Method: replay that release's log (record-migrations.ts), start this build's loops, and deploy.
import { readFileSync } from 'node:fs'
import { brotliDecompressSync } from 'node:zlib'
import { Registry } from 'prom-client'
import t from 'tap'
import { controlHandlers } from '../../manager/api/control.ts'
import { convertState } from '../../manager/upgrade/convert.ts'
import { DeployState, TaskState } from '../../proto/index.ts'
import { failedMigration } from '../../services/release/migrations.ts'
import { observedState } from '../../services/task/task.ts'
import { caller } from '../manager/api/fixture.ts'
import { requestOf } from '../manager/isolation/fixture.ts'
import { SECOND, World } from '../manager/world.ts'
import type { RecordedMigration } from './record-migrations.ts'
import { releaseFile } from './releases.ts'

const RELEASE_0_6 = '67b0da4b'
const recorded = brotliDecompressSync(readFileSync(releaseFile(RELEASE_0_6, 'migrations.json.br')))
const migrations: readonly RecordedMigration[] = JSON.parse(recorded.toString())

async function anUpgradedStack({ transactions }: RecordedMigration) {
  const world = new World()
  const { store, clock, random, log } = world
  for (const { atMs, hex } of transactions) {
    clock.advance(atMs - clock.now())
    store.applyTransaction(store.version + 1, Buffer.from(hex, 'hex'))
  }
  const service = (name: string) => store.view(tx => tx.resolve('service', `shop_${name}`))
  const stored = world.tasks(service('migrate').id)
  const runs = new Set<string>()
  store.watch(() => {
    for (const { id } of world.tasks(service('migrate').id))
      if (!stored.some(task => task.id === id)) runs.add(id)
  })
  await convertState(store, 'n1', clock.now())
  for (const loop of world.parts.loops) loop.start()
  const agent = world.connect('n1')
  agent.outcome = ({ serviceName }) =>
    serviceName === 'shop_migrate' ? TaskState.COMPLETE : TaskState.RUNNING
  const deps = { registry: new Registry(), store, clock, random, log, nodeId: () => 'n1' }
  const control = controlHandlers(deps)

  /** Deploys the file, if one is given, and describes the stack once it has settled. */
  const settled = async (file?: string): Promise<object> => {
    if (file) await control.deployStack(requestOf('shop', file), caller)
    await world.run(90 * SECOND)
    const revisions = store.view(tx => tx.list('revision')).filter(({ stack }) => stack)
    return {
      runs: runs.size,
      failed: failedMigration(service('migrate'), world.tasks(service('migrate').id)),
      app: world.running(service('app').id).map(({ spec }) => spec?.container?.image),
      deploy: revisions.toSorted((a, b) => a.number - b.number).at(-1)?.outcome?.state,
    }
  }
  return { stored, settled }
}

const serving = (image: string, runs: number): object => ({
  runs,
  failed: undefined,
  app: [image],
  deploy: DeployState.DEPLOY_SUCCEEDED,
})

for (const migration of migrations)
  t.test(migration.name, async t => {
    const { name, file } = migration
    const { stored, settled } = await anUpgradedStack(migration)
    t.strictSame(
      stored.map(observedState).toSorted((a, b) => a - b),
      name.endsWith('failure') ? [TaskState.COMPLETE, TaskState.FAILED] : [TaskState.COMPLETE],
    )
    t.strictSame(await settled(), serving('app:1', 0), 'after the upgrade')
    t.strictSame(await settled(file), serving('app:1', 0), 'after a deploy of the same file')
    const newApp = file.replace('app:1', 'app:2')
    t.strictSame(await settled(newApp), serving('app:2', 0), 'after a change of the application')
    const newMigration = file.replace('app:1', 'app:3').replace('migrate:1', 'migrate:2')
    t.strictSame(await settled(newMigration), serving('app:3', 1), 'a new migration runs once')
  })
