// A simulated shop whose data is on two nodes, and the API calls that take and restore checkpoints.
import type { Test } from 'tap'
import type { Checkpoint, RollBackStackRequest } from '../../proto/index.ts'
import { isBusy, isCopyName } from '../../services/data/checkpoint.ts'
import { isServing } from '../../services/task/task.ts'
import { aCluster, type SimulatedCluster, STACK } from './cluster.ts'

export const WATCHED_MS = 70_000

export const shopFile = (version: number) => ({
  'compose.yml': `services:
  db:
    image: "store:1"
    volumes: ["db:/db"]
    deploy: { placement: { constraints: [node.hostname == n2] } }
  web:
    image: "site:${version}"
    depends_on: [db]
    volumes: ["./uploads:/uploads", /index]
volumes: { db: {} }`,
})

export class Shop {
  readonly cluster: SimulatedCluster

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  /** Stores a value in the named volume, the relative path and the anonymous volume. */
  write(value: string): void {
    for (const [disk, key] of this.#places()) disk.contents.set(key, value)
  }

  read(): string[] {
    return this.#places().map(([disk, key]) => disk.contents.get(key) ?? '')
  }

  images(): string[] {
    const tasks = this.cluster.store.view(tx => tx.list('task')).filter(isServing)
    return tasks.map(({ spec }) => spec?.container?.image.split('@')[0] ?? '').toSorted()
  }

  copies(): string[] {
    return this.cluster.nodes.flatMap(({ disk }) => [...disk.volumes.keys()].filter(isCopyName))
  }

  list() {
    return this.cluster.during(this.cluster.api.control.listCheckpoints({ name: STACK }))
  }

  async take(): Promise<Checkpoint> {
    const { cluster } = this
    const { checkpoint } = await cluster.during(
      cluster.api.control.checkpointStack({ name: STACK }),
    )
    await this.settle()
    const taken = (await this.list()).checkpoints.find(({ id }) => id === checkpoint?.id)
    if (!taken) throw new Error('the checkpoint has no record')
    return taken
  }

  beginRollback(request: Partial<RollBackStackRequest> = {}) {
    const { cluster } = this
    return cluster.during(
      cluster.api.control.rollBackStack({ name: STACK, withData: true, ...request }),
    )
  }

  async rollBack(request: Partial<RollBackStackRequest> = {}) {
    const response = await this.beginRollback(request)
    await this.settle()
    return response
  }

  async settle(): Promise<void> {
    await this.cluster.until(tx => !tx.list('stack')[0]?.checkpoints.some(isBusy), 120_000)
    await this.cluster.run(10_000)
  }

  #places() {
    const { nodes, project, store } = this.cluster
    const [n1, n2] = nodes.map(({ disk }) => disk)
    const web = store.view(tx => tx.byName('service', `${STACK}_web`)[0])
    const anonymous = web?.keptVolumes?.slots[0]?.volumes['/index'] ?? ''
    if (!n1 || !n2) throw new Error('the shop needs two nodes')
    return [
      [n2, `${STACK}_db`],
      [n1, `${project}/uploads`],
      [n1, anonymous],
    ] as const
  }
}

/** Deploys version 1, which stores "one". */
export async function aShop(t: Test): Promise<Shop> {
  const shop = new Shop(await aCluster(t))
  await shop.cluster.deploy(shopFile(1))
  await shop.cluster.run(20_000)
  shop.write('one')
  return shop
}
