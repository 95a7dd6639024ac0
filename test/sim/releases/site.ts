// A stack with a routed application and, usually, its database.
import { make } from '../../../proto/codec.ts'
import {
  MountType,
  type Service,
  type ServiceSpecInit,
  type Task,
  UpdateFailureAction,
  type UpdateOrder,
  v1,
} from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/project/compose-project.ts'
import { isDesired } from '../../../services/task/task.ts'
import { isPaused, isRollback, isUpdating } from '../../../services/release/update.ts'
import { MONITOR_MS } from '../../../services/spec/default-monitor.ts'
import { Client } from '../client.ts'
import type { World } from '../cluster.ts'
import { serviceOf } from '../episode.ts'
import { serves } from '../slots.ts'
import { pinned, routeTo } from '../specs.ts'
import type { DatabaseUse, Program, Programs } from './programs.ts'

/** Longer than a crash loop's longest delay, twice. */
const WAIT_LIMIT_MS = 15 * 60_000
const ATTEMPTS = 10

export const SHAPES = ['one replica', 'volume', 'three replicas', 'global'] as const

export interface SiteConfig {
  readonly name: string
  readonly shape: (typeof SHAPES)[number]
  readonly onFailure: 'pause' | 'rollback' | 'atomic'
  readonly order: UpdateOrder
  readonly database?: SiteDatabase | undefined
}

export interface SiteDatabase extends Omit<DatabaseUse, 'service'> {
  /** Whether the application's `depends_on` lists it. */
  readonly isDeclared: boolean
  readonly program: Program
}

export class Site {
  readonly config: SiteConfig
  readonly route: string
  readonly #world: World
  readonly #programs: Programs
  readonly #client: Client
  readonly #database: ServiceSpecInit | undefined
  #image = 0

  constructor(world: World, programs: Programs, config: SiteConfig) {
    this.config = config
    this.route = `${config.name}.test`
    this.#world = world
    this.#programs = programs
    this.#client = new Client(world)
    const { database } = config
    this.#database = database && this.#spec('db', [programs.register(database.program)], true)
  }

  get service(): Service {
    const service = serviceOf(this.#world, `${this.config.name}_web`)
    if (!service) throw new Error(`${this.config.name} is not deployed`)
    return service
  }

  /** The desired tasks of the application or the database. */
  tasks(of: 'web' | 'db' = 'web'): readonly Task[] {
    const name = `${this.config.name}_${of}`
    const all = [...this.#world.invariants.tasks.values()]
    return all.filter(task => task.serviceName === name && isDesired(task))
  }

  /** @returns the release, which is the first variable of its containers */
  async deploy(program: Program, { changesImage = true } = {}): Promise<string> {
    const { name, onFailure, database } = this.config
    if (changesImage) this.#image += 1
    const use = database && { ...database, service: `${name}_db` }
    const release = this.#programs.register({ ...program, database: use })
    const network = `${name}_default`
    const request = make(v1.DeployStackRequest, {
      name,
      atomic: onFailure === 'atomic',
      networks: [{ name: network, spec: { annotations: { name: network }, driver: 'overlay' } }],
      services: [this.#database ?? [], this.#application(release)].flat(),
    })
    this.#world.trace(`user: ${JSON.stringify({ release, ...program, ...this.config })}`)
    for (let attempt = 1; ; attempt++) {
      const outcome = await this.#client.call((api, caller) => api.deployStack(request, caller))
      if (outcome.is === 'done') return release
      if (attempt === ATTEMPTS) throw new Error(`cannot deploy ${name}: ${outcome.why}`)
    }
  }

  /** Whether the release has been paused or rolled back. */
  hasFailed(release: string): boolean {
    const { service } = this
    const stored = service.spec?.task?.container?.env[0]
    return isPaused(service) || isRollback(service) || stored !== release
  }

  /** Whether the update and its watch are over. */
  isIdle(): boolean {
    const { service } = this
    return !service.watch && !isUpdating(service)
  }

  isServedBy(release: string): boolean {
    const tasks = this.tasks().filter(serves)
    const replicas = this.service.spec?.replicated?.replicas ?? this.#world.hosts.length
    return tasks.length === replicas && tasks.every(task => releaseOf(task) === release)
  }

  async until(what: string, isSo: () => boolean, limitMs = WAIT_LIMIT_MS): Promise<void> {
    for (let waitedMs = 0; !isSo(); waitedMs += 1_000) {
      if (waitedMs >= limitMs)
        throw new Error(`waited ${limitMs / 1000} s until ${what}: ${this.describe()}`)
      await new Promise<void>(resolve => this.#world.timeline.after(1_000, resolve))
    }
  }

  describe(): string {
    const { name, shape, onFailure } = this.config
    return `${name} (${shape}, ${onFailure}): ${this.service.updateStatus?.message}`
  }

  #application(release: string): ServiceSpecInit {
    const { name, shape, onFailure, order, database } = this.config
    const { FAILURE_ROLLBACK, FAILURE_PAUSE } = UpdateFailureAction
    const failureAction = onFailure === 'rollback' ? FAILURE_ROLLBACK : FAILURE_PAUSE
    const replicas = shape === 'three replicas' ? 3 : 1
    return {
      ...this.#spec('web', [release], shape === 'volume'),
      ...(shape === 'global' ? { global: {} } : { replicated: { replicas } }),
      ...(database?.isDeclared && {
        rollout: { dependsOn: [{ service: `${name}_db` }] },
      }),
      routes: [routeTo(this.route)],
      update: { parallelism: 1, monitorMs: MONITOR_MS, failureAction, order },
    } as ServiceSpecInit
  }

  #spec(alias: string, env: readonly string[], hasData: boolean): ServiceSpecInit {
    const name = `${this.config.name}_${alias}`
    const volumeLabels = { [STACK_LABEL]: this.config.name }
    const volume = { type: MountType.VOLUME, source: name, target: '/data', volumeLabels }
    const mounts = hasData ? [volume] : []
    return {
      annotations: { name },
      task: {
        container: { image: pinned(alias, this.#image), env, mounts },
        networks: [{ target: `${this.config.name}_default`, aliases: [alias] }],
      },
    }
  }
}

export const releaseOf = ({ spec }: Task): string => spec?.container?.env[0] ?? ''

/** Runs the cluster until all scripts have finished, each of which limits its own waits. */
export async function runScripts(world: World, scripts: readonly Promise<void>[]): Promise<void> {
  let isDone = false
  Promise.all(scripts).then(
    () => (isDone = true),
    (error: unknown) => world.fail(error as Error),
  )
  await world.run(Infinity, () => isDone)
}
