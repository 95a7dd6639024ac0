// Goal: no task ever starts on a node that lacks the task's data, regardless of the order in which
// volumes are created, written, mounted, unmounted and remounted.
// Method: send random sequences of the requests that docker run, docker compose, docker stack
// deploy and skein deploy make. In-memory agents record where each volume was first written.
// Failures print their seed.
import t from 'tap'
import { createContainer, removeContainer } from '../../../../manager/api/container/container.ts'
import type { ControlDeps } from '../../../../manager/api/deps.ts'
import { createService, removeService } from '../../../../manager/api/service/service.ts'
import { deployStack } from '../../../../manager/api/stack/deploy.ts'
import { removeStack } from '../../../../manager/api/stack/remove.ts'
import { createVolume } from '../../../../manager/api/volume/volume.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, type ServiceSpec, TaskState, v1 } from '../../../../proto/index.ts'
import { randomBelow, seededRandom } from '../../../../runtime/random.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { mountedVolumes } from '../../../../services/data/selections.ts'
import { observedState, taskName } from '../../../../services/task/task.ts'
import { aService, aTaskSpec, SECOND, World } from '../../world.ts'

const ORDERS = Number(process.env['VOLUME_ORDERS'] ?? 30)
const STEPS = 12
const NODES = ['n1', 'n2', 'n3', 'n4']
const VOLUMES = ['pg', 'redis', 'uploads']
const CALLER = { nodeId: 'user', role: 'local', address: '' } as const

class Order {
  readonly #w: World
  readonly #deps: ControlDeps
  readonly #random
  /** Cleanup functions, one for each object that currently exists. */
  readonly #present: (() => Promise<unknown>)[] = []
  /** The node on which each volume was first written. */
  readonly homes = new Map<string, string>()
  readonly #seen = new Set<string>()
  #names = 0

  constructor(w: World, seed: number) {
    this.#w = w
    this.#deps = { ...w.deps, nodeId: () => 'n1' }
    this.#random = seededRandom(seed)
  }

  get starts(): number {
    return this.#seen.size
  }

  async step(): Promise<void> {
    const acts = [
      () => this.#run(),
      () => this.#compose(),
      () => this.#stack(),
      () => this.#deploy(),
      () => this.#remove(),
      () => this.#remove(),
    ]
    await acts[randomBelow(this.#random, acts.length)]?.()
    await this.#w.run(randomBelow(this.#random, 2) === 0 ? 20 : 10 * SECOND)
  }

  /** @returns tasks that are running on a node that does not have their data */
  astray(): readonly string[] {
    return this.#w.store
      .view(tx => tx.list('task'))
      .filter(task => observedState(task) === TaskState.RUNNING && !this.#seen.has(task.id))
      .flatMap(task => {
        this.#seen.add(task.id)
        return mountedVolumes(task).flatMap(({ name }) => {
          const home = this.homes.get(name) ?? task.nodeId
          this.homes.set(name, home)
          return home === task.nodeId
            ? []
            : [`${taskName(task)} finds ${name} empty on ${task.nodeId}: its data is on ${home}`]
        })
      })
  }

  /** Simulates `docker run -v`, sometimes preceded by `docker volume create`. */
  async #run(): Promise<void> {
    const volumes = this.#volumes()
    if (randomBelow(this.#random, 2) === 0) await this.#create(volumes)
    await this.#container({ Binds: volumes.map(name => `${name}:/${name}`) })
  }

  /**
   * Simulates `docker compose up`: creates the volumes first, then a container for each service.
   */
  async #compose(): Promise<void> {
    const volumes = this.#volumes()
    await this.#create(volumes)
    const Mounts = volumes.map(name => ({ Type: 'volume', Source: name, Target: `/${name}` }))
    for (let services = 1 + randomBelow(this.#random, 2); services > 0; services--)
      await this.#container({ Mounts })
  }

  /**
   * Simulates `docker stack deploy`: creates one service at a time. External volumes must already
   * exist.
   */
  async #stack(): Promise<void> {
    const volumes = this.#volumes()
    await this.#create(volumes)
    for (let services = 1 + randomBelow(this.#random, 2); services > 0; services--) {
      const spec = this.#service(volumes, this.#name('stack'))
      const { service } = await createService(this.#deps, { spec }, CALLER, write =>
        this.#deps.store.update(write),
      )
      this.#present.push(() => removeService(this.#deps, { id: service.id }))
    }
  }

  /** Simulates `skein deploy`: creates all services in one request. */
  async #deploy(): Promise<void> {
    const name = this.#name('shop')
    const volumes = this.#volumes()
    await this.#create(volumes)
    const services = ['a', 'b'].map(part => this.#service(volumes, name, `${name}_${part}`))
    const request = make(v1.DeployStackRequest, { name })
    await deployStack(this.#deps, { ...request, services }, CALLER)
    this.#present.push(() => removeStack(this.#deps, { name }))
  }

  async #remove(): Promise<void> {
    const [remove] = this.#present.splice(randomBelow(this.#random, this.#present.length + 1), 1)
    await remove?.()
  }

  #service(volumes: readonly string[], stack: string, name = stack): ServiceSpec {
    const mounts = volumes.map(source => ({ type: MountType.VOLUME, source, target: `/${source}` }))
    const task = aTaskSpec({ container: { image: 'db:1', mounts } })
    const { spec } = aService(name, {
      annotations: { name, labels: { [STACK_LABEL]: stack } },
      task,
    })
    return spec as ServiceSpec
  }

  async #container(HostConfig: object): Promise<void> {
    const name = this.#name('box')
    const engineConfig = new TextEncoder().encode(JSON.stringify({ Image: 'db:1', HostConfig }))
    const spec = make(v1.StandaloneContainerSpec, {
      annotations: { name },
      task: aTaskSpec(),
      engineConfig,
    })
    const { container } = await createContainer(this.#deps, { spec })
    this.#present.push(() => removeContainer(this.#deps, { id: container.id, force: true }))
  }

  async #create(volumes: readonly string[]): Promise<void> {
    for (const name of volumes) {
      const spec = make(v1.VolumeSpec, { annotations: { name } })
      await createVolume(this.#deps, { spec })
    }
  }

  #volumes(): readonly string[] {
    const from = randomBelow(this.#random, VOLUMES.length)
    return VOLUMES.slice(from, from + 1 + randomBelow(this.#random, 2))
  }

  #name(kind: string): string {
    this.#names += 1
    return `${kind}${this.#names}`
  }
}

/** Allow extra time on a heavily loaded machine. */
t.setTimeout(600_000)

t.test(`${ORDERS} random sequences never mount an empty volume`, async t => {
  let starts = 0
  for (let seed = 1; seed <= ORDERS; seed++) {
    const w = new World()
    await w.start(NODES)
    const order = new Order(w, seed)
    for (let step = 0; step < STEPS; step++) {
      await order.step()
      const astray = order.astray()
      if (astray.length > 0) t.fail(`seed ${seed}, step ${step}: ${astray.join('; ')}`)
    }
    starts += order.starts
    await w.stop()
  }
  t.ok(starts > ORDERS * 3, `${starts} tasks and containers started`)
})
