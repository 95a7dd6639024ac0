// The programs inside the containers of the sites: how they start, fail and respond.
import type { Task } from '../../../proto/index.ts'
import type { World } from '../cluster.ts'
import { reaches, type Replica, runningReplicas } from '../promises/observer.ts'

const TICK_MS = 250

export interface Program {
  /** The time until its health check passes. */
  readonly startMs: number
  /** For how long it then returns errors. */
  readonly warmUpMs: number
  /** The share of 5xx responses after that. */
  readonly errorShare: number
  /** The first `times` containers that have run for `afterMs` exit. */
  readonly crash?: { readonly afterMs: number; readonly times: number } | undefined
  readonly database?: DatabaseUse | undefined
}

export interface DatabaseUse {
  readonly service: string
  /** What the program does without its database, besides returning 500. */
  readonly reaction: 'exit' | 'fail health check' | 'retry'
  /** How long it takes to react, and to reconnect afterwards. */
  readonly delayMs: number
}

interface Process {
  disconnectedAtMs?: number | undefined
  reconnectsAtMs: number
  errorShare: number
}

export class Programs {
  readonly stats = { crashes: 0, 'failures without a database': 0 }
  readonly #world: World
  readonly #programs = new Map<string, Program>()
  readonly #crashes = new Map<Program, number>()
  readonly #processes = new Map<string, Process>()

  constructor(world: World) {
    this.#world = world
    for (const { engine } of world.hosts) engine.health = 'starting'
    this.#tick()
  }

  /** @returns the variable that makes a container run the program, if it is its first one */
  register(program: Program): string {
    const variable = `REVISION=${this.#programs.size + 1}`
    this.#programs.set(variable, program)
    return variable
  }

  /** Ends all crash loops, so that the cluster can converge. */
  stopFailing(): void {
    for (const [variable, program] of this.#programs)
      this.#programs.set(variable, { ...program, crash: undefined, database: undefined })
  }

  /** The share of requests to which the task now responds with a 5xx status. */
  errorShare({ id }: Task): number {
    return this.#processes.get(id)?.errorShare ?? 1
  }

  #tick(): void {
    const replicas = runningReplicas(this.#world)
    for (const replica of replicas) {
      const program = this.#programs.get(replica.task.spec?.container?.env[0] ?? '')
      if (program) this.#step(replica, program, replicas)
    }
    this.#world.timeline.after(TICK_MS, () => this.#tick())
  }

  #step(replica: Replica, program: Program, all: readonly Replica[]): void {
    const { host, task } = replica
    const nowMs = this.#world.timeline.monotonic()
    const { health, startedMs = 0 } = host.engine.containers.get(task.id) ?? {}
    const process = this.#processes.get(task.id) ?? { reconnectsAtMs: 0, errorShare: 1 }
    this.#processes.set(task.id, process)
    const { startMs, warmUpMs, crash, database } = program
    const ageMs = nowMs - startedMs
    if (health === 'starting' && ageMs >= startMs) host.engine.setHealth(task.id, 'healthy')
    if (!database || this.#isAvailable(database, replica, all)) process.disconnectedAtMs = undefined
    else if (health !== 'unhealthy') this.#lackDatabase(replica, process, database)
    const isReady = ageMs >= startMs + warmUpMs && nowMs > process.reconnectsAtMs
    process.errorShare = isReady ? program.errorShare : 1
    const crashes = this.#crashes.get(program) ?? 0
    if (!crash || ageMs < crash.afterMs || crashes >= crash.times) return
    this.#crashes.set(program, crashes + 1)
    this.stats.crashes += 1
    this.#world.trace(`program: ${task.serviceName} ${task.id} crashes`)
    host.engine.exit(task.id, 1)
  }

  #isAvailable({ service }: DatabaseUse, client: Replica, all: readonly Replica[]): boolean {
    return all.some(
      ({ host, task }) =>
        task.serviceName === service &&
        this.errorShare(task) === 0 &&
        (host === client.host || reaches(this.#world, client.host, host)),
    )
  }

  #lackDatabase({ host, task }: Replica, process: Process, use: DatabaseUse): void {
    const nowMs = this.#world.timeline.monotonic()
    process.disconnectedAtMs ??= nowMs
    process.reconnectsAtMs = nowMs + use.delayMs
    if (use.reaction === 'retry' || nowMs < process.disconnectedAtMs + use.delayMs) return
    this.stats['failures without a database'] += 1
    this.#world.trace(`program: ${task.serviceName} ${task.id} fails without its database`)
    if (use.reaction === 'exit') host.engine.exit(task.id, 2)
    else host.engine.setHealth(task.id, 'unhealthy')
  }
}
