// A stack with volumes on three hosts, one of them a manager, and the CLI's calls for it.
import { make } from '../../../proto/codec.ts'
import {
  type Checkpoint,
  type DeployStackRequest,
  MountType,
  type ServiceSpecInit,
  v1,
} from '../../../proto/index.ts'
import { sleep } from '../../../runtime/clock.ts'
import { isBusy } from '../../../services/data/checkpoint.ts'
import { STACK_LABEL } from '../../../services/project/compose-project.ts'
import { Client, type Request } from '../client.ts'
import type { World } from '../cluster.ts'
import type { SimEngine } from '../engine.ts'
import { runningReplicas } from '../promises/observer.ts'
import { releaseOf } from '../releases/site.ts'
import { pinned } from '../specs.ts'

export const STACK = 'shop'
export const DATABASE_NODE = 'n4'
export const VOLUMES = [
  { name: 'shop_uploads', service: 'files', nodeId: 'n5' },
  { name: 'shop_wal', service: 'db', nodeId: DATABASE_NODE },
  { name: 'shop_rows', service: 'db', nodeId: DATABASE_NODE },
  { name: 'shop_index', service: 'search', nodeId: 'n3' },
] as const
/** `web` has no data of its own, depends on `db`, and crashes in a bad release. */
const SERVICES = ['files', 'db', 'search', 'web']
const CRASH_MS = 700
type ReleaseKind = 'good' | 'bad'
const POLL_MS = 250
/** Longer than any outage and the recovery from it. */
const LIMIT_MS = 300_000

export class Shop {
  /** The errors of the checkpoints and rollbacks that had to be tried again. */
  readonly errors: string[] = []
  readonly #world: World
  readonly #client: Client
  readonly #onDeploy: () => void
  #releases = 0

  constructor(world: World, onDeploy: () => void) {
    this.#world = world
    this.#client = new Client(world)
    this.#onDeploy = onDeploy
    for (const { engine } of world.hosts) engine.watch((id = '') => this.#simulate(engine, id))
  }

  /** Deploys a new image. @returns the checkpoint that was taken first, or '' */
  async release(kind: ReleaseKind): Promise<string> {
    const request = deployRequest(++this.#releases, kind)
    let checkpointId = ''
    await this.until(`release ${this.#releases} is deployed`, async () => {
      const dryRun = { ...request, dryRun: true }
      const plan = await this.#call((api, caller) => api.deployStack(dryRun, caller))
      if (!plan) return false
      const volumes = plan.checkpoint?.covered?.map(({ volume }) => volume ?? '') ?? []
      if (volumes.length > 0) {
        checkpointId = await this.#take(request, volumes)
        if (checkpointId === '') return false
      }
      this.#onDeploy()
      const deploy = { ...request, checkpointId }
      return (await this.#call((api, caller) => api.deployStack(deploy, caller))) !== undefined
    })
    return checkpointId
  }

  /** @returns the set-aside checkpoint, or '' if the rollback was rejected or abandoned */
  async tryRollBack(checkpointId: string): Promise<string> {
    const request = make(v1.RollBackStackRequest, { name: STACK, withData: true, checkpointId })
    await this.#call((api, caller) => api.rollBackStack(request, caller))
    const all = await this.#await(checkpointId)
    const error = all.find(({ id }) => id === checkpointId)?.error
    if (error) this.errors.push(error)
    return all.find(({ replacedBy }) => replacedBy === checkpointId)?.id ?? ''
  }

  /** @returns the set-aside checkpoint */
  async rollBack(checkpointId: string): Promise<string> {
    let setAsideId = ''
    await this.until('the stack is rolled back', async () => {
      setAsideId = await this.tryRollBack(checkpointId)
      return setAsideId !== ''
    })
    return setAsideId
  }

  async cancelRollback(): Promise<void> {
    await this.#client.call((api, caller) => api.cancelRollback({ name: STACK }, caller))
  }

  /** Waits until all services that have data run the stored release, and have written to it. */
  async running(): Promise<void> {
    const { services } = this.#world.invariants
    await this.until('the stack runs', () => {
      const current = runningReplicas(this.#world).filter(({ task }) => {
        const service = services.get(task.serviceId)
        return !service?.stopped && releaseOf(task) === service?.spec?.task?.container?.env[0]
      })
      return VOLUMES.every(({ service }) =>
        current.some(({ task }) => task.serviceName === `${STACK}_${service}`),
      )
    })
    await sleep(this.#world.timeline, 2 * CRASH_MS)
  }

  async until(what: string, isSo: () => boolean | Promise<boolean>): Promise<void> {
    const { timeline } = this.#world
    const endMs = timeline.monotonic() + LIMIT_MS
    while (!(await isSo())) {
      if (timeline.monotonic() > endMs)
        throw new Error(`timed out waiting until ${what}; last error: ${this.errors.at(-1)}`)
      await sleep(timeline, POLL_MS)
    }
  }

  #simulate(engine: SimEngine, id: string): void {
    const [task, container] = [engine.preparedTasks.get(id), engine.containers.get(id)]
    if (!task || container?.phase !== 'running' || container.health !== '') return
    const { timeline } = this.#world
    const crashes = task.serviceName === `${STACK}_web` && releaseOf(task).endsWith('bad')
    if (crashes) timeline.after(CRASH_MS, () => engine.exit(id, 1))
  }

  async #take(deploy: DeployStackRequest, volumes: readonly string[]): Promise<string> {
    const settings = deploy.checkpointSettings ?? null
    const request = { name: STACK, settings, volumes, forDeploy: true }
    const begun = await this.#call((api, caller) => api.checkpointStack(request, caller))
    const id = begun?.checkpoint?.id
    if (!id) return ''
    const taken = (await this.#await(id)).find(each => each.id === id)
    if (taken?.state === v1.Checkpoint.State.READY) return id
    this.errors.push(taken?.error ?? 'the checkpoint is gone')
    return ''
  }

  async #await(waitForId: string): Promise<readonly Checkpoint[]> {
    let all: readonly Checkpoint[] = []
    await this.until(`checkpoint ${waitForId} is idle`, async () => {
      const request = { name: STACK, waitForId }
      const outcome = await this.#client.call((api, caller) => api.listCheckpoints(request, caller))
      if (outcome.is !== 'done') return false
      all = make(v1.ListCheckpointsResponse, outcome.value).checkpoints
      return !all.some(each => each.id === waitForId && isBusy(each))
    })
    return all
  }

  async #call<T>(work: Request<T>): Promise<T | undefined> {
    const outcome = await this.#client.call(work)
    if (outcome.is === 'done') return outcome.value
    this.#world.trace(`user: ${outcome.is}: ${outcome.why}`)
    this.errors.push(`a call failed: ${outcome.why}`)
    return undefined
  }
}

function deployRequest(release: number, kind: string): DeployStackRequest {
  const specOf = (service: string): ServiceSpecInit => {
    const own = VOLUMES.filter(volume => volume.service === service)
    const mounts = own.map(({ name }) => ({
      type: MountType.VOLUME,
      source: name,
      target: `/${name}`,
      volumeLabels: { [STACK_LABEL]: STACK },
    }))
    const env = [`RELEASE=${release}-${kind}`]
    return {
      annotations: { name: `${STACK}_${service}` },
      replicated: { replicas: 1 },
      task: {
        container: { image: pinned(service, release), env, mounts, stopGraceMs: 1_000 },
        placement: { constraints: own.slice(0, 1).map(({ nodeId }) => `node.id==${nodeId}`) },
      },
      ...(service === 'web' && { rollout: { dependsOn: [{ service: `${STACK}_db` }] } }),
    }
  }
  const [services, checkpointSettings] = [SERVICES.map(specOf), { enabled: true }]
  return make(v1.DeployStackRequest, { name: STACK, services, checkpointSettings })
}
