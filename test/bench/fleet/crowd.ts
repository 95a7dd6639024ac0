// Runs the fleet's agent processes in the network namespace of the test lab's client host, so that
// their connections cross the lab network.
import { writeFileSync } from 'node:fs'
import { Child } from '../child.ts'
import { daemonLaunch } from '../launcher.ts'
import type { Lab } from '../../lab/lab.ts'
import { until } from '../../support/cluster.ts'
import type { Count, Question } from './agents.ts'
import { isProfiled, profiled } from './profiled.ts'
import { type Size, teamOf } from './size.ts'
import { usageOf } from './usage.ts'

/**
 * Number of agents per process. Each process compiles the code separately, so a few large processes
 * use less CPU time than many small ones.
 */
const AGENTS_OF_A_PROCESS = 500
const AGENTS = 'fleet/agents.ts'
/**
 * The nice value for agent processes. Four processes at this priority together get as much CPU time
 * as a manager (see sched(7)). At a higher priority they delay the leader enough to cause an
 * election, and at a lower priority they miss heartbeats.
 */
const NICENESS = -5
/** Larger heap settings, because the defaults are sized for a single agent. */
const HEAP = [
  '--min-semi-space-size=32',
  '--max-semi-space-size=32',
  '--heap-growing-percent=150',
  '--v8-pool-size=1',
]

export class Crowd {
  readonly #processes: readonly Child[]
  readonly #size: Size

  private constructor(processes: readonly Child[], size: Size) {
    this.#processes = processes
    this.#size = size
  }

  static async start(lab: Lab, size: Size, tree?: string): Promise<Crowd> {
    const node = ['nice', '-n', `${NICENESS}`, 'setsid', ...lab.client.command([process.execPath])]
    const launch = {
      env: { ...daemonLaunch().env, ...profiled() },
      node,
      execArgv: HEAP,
    }
    const count = Math.ceil(size.nodes / AGENTS_OF_A_PROCESS)
    const start = (): Promise<Child> => Child.start(AGENTS, launch, tree)
    const crowd = new Crowd(await Promise.all(Array.from({ length: count }, start)), size)
    await crowd.count()
    // Set the autogroup priority, because the kernel divides CPU time among process sessions first.
    for (const { pid } of crowd.#processes) writeFileSync(`/proc/${pid}/autogroup`, `${NICENESS}`)
    return crowd
  }

  /**
   * Joins all nodes. Resolves when every agent has a session.
   * @param isMeasured whether the agents measure the resource usage of their tasks
   */
  async join(managers: readonly string[], token: string, isMeasured = false): Promise<void> {
    const { nodes: count, teams, keepers } = this.#size
    const plans = Array.from({ length: count }, (_, n) => ({
      hostname: nameOf(n),
      team: teamOf(n, this.#size),
      keepsEndpoints: Math.floor(n / teams) < keepers,
    }))
    await Promise.all(
      this.#processes.map((process, at) => {
        const nodes = plans.filter((_, n) => n % this.#processes.length === at)
        return process.ask({ ask: 'join', managers, token, nodes, isMeasured } satisfies Question)
      }),
    )
    await this.until(({ connected }) => connected === count)
  }

  /** Makes the last `count` hosts unresponsive. */
  async lose(count: number): Promise<void> {
    const { nodes } = this.#size
    const hostnames = Array.from({ length: count }, (_, n) => nameOf(nodes - 1 - n))
    await this.#ask({ ask: 'lose', hostnames })
  }

  /** Resets the count of connected agents, so that only new sessions are counted. */
  async doubtSessions(): Promise<void> {
    await this.#ask({ ask: 'doubt' })
  }

  async count(): Promise<Count> {
    const counts = await this.#ask<Count>({ ask: 'count' })
    return {
      connected: sum(counts.map(count => count.connected)),
      running: summed(counts.map(count => count.running)),
      ends: summed(counts.map(count => count.ends)),
    }
  }

  /** Polls until `isReached` returns true and all status reports are acknowledged. */
  async until(isReached: (count: Count) => boolean): Promise<void> {
    await this.#untilCount(
      async count => isReached(count) && sum(await this.#ask({ ask: 'unreported' })) === 0,
    )
  }

  /**
   * Polls until the given number of agents have a session. It does not wait for status reports to
   * drain, because task changes keep producing new reports.
   */
  async untilConnected(agents: number): Promise<void> {
    await this.#untilCount(async ({ connected }) => connected === agents)
  }

  /**
   * Polls until every agent that stores endpoints has exactly the endpoints of the running tasks.
   */
  async untilTablesAgree(): Promise<void> {
    await this.#untilCount(async count => {
      const ready = (await this.#ask<readonly number[]>({ ask: 'endpoints' })).flat()
      return sum(ready) === runningOf(count) * (ready.length / this.#size.teams)
    })
  }

  async #untilCount(isReached: (count: Count) => Promise<boolean>): Promise<void> {
    let last: Count | undefined
    await until(
      async () => {
        last = await this.count()
        return isReached(last)
      },
      LIMIT_MS,
      () => `the fleet stays at ${JSON.stringify(last)}`,
    )
  }

  #ask<T>(question: Question): Promise<readonly T[]> {
    return Promise.all(this.#processes.map(process => process.ask<T>(question)))
  }

  /** CPU time of all agents since their start, in seconds. */
  cpuSeconds(): number {
    return sum(this.#processes.map(({ pid }) => usageOf(pid).cpuSeconds))
  }

  /** Starts or stops CPU profiling in each process, if SKEIN_PROFILE is set. */
  toggleProfile(): void {
    if (isProfiled()) for (const process of this.#processes) process.signal('SIGUSR2')
  }

  async end(): Promise<void> {
    await Promise.all(this.#processes.map(process => process.end()))
  }
}

/** Long enough for 100,000 tasks on two cores. */
const LIMIT_MS = 300_000
const nameOf = (number: number): string => `node-${number}`

const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0)

function summed(all: readonly Readonly<Record<string, number>>[]): Record<string, number> {
  const sums: Record<string, number> = {}
  for (const one of all)
    for (const [key, value] of Object.entries(one)) sums[key] = (sums[key] ?? 0) + value
  return sums
}

/** Returns the number of running containers across all service versions. */
export function runningOf({ running }: Count): number {
  return sum(Object.values(running))
}
