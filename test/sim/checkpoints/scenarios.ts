// Scenarios in which a stack under load is released, rolled back with its data, and rolled forward
// again. checker.ts has the rules.
import { sleep } from '../../../runtime/clock.ts'
import { KEEP_DEFAULT } from '../../../services/data/checkpoint.ts'
import { ORDER_LIMIT_MS } from '../../../services/stack/order.ts'
import type { World } from '../cluster.ts'
import type { Host } from '../host.ts'
import { runScripts } from '../releases/site.ts'
import type { Scenario, Stage } from '../scenarios/stage.ts'
import { CheckpointChecker } from './checker.ts'
import { DATABASE_NODE, Shop, VOLUMES } from './shop.ts'
import { Steps } from './steps.ts'

const OPERATIONS = ['take', 'cancel', 'roll back', 'roll forward']
const ROUNDS_MAX = 30
const STORM_ROUNDS = 2
/** Longer than the checker's limits, and than the time after which a node is DOWN. */
const LONG_MS = 35_000
const OUTAGES_MS = [200, 200, 3_000, 3_000, 3_000, LONG_MS]
const SWEEP_MS = 5_000

type Fault = (world: World, host: Host) => void

interface FaultPlan {
  readonly fault: Fault
  /** A `node` is the one on which the step happened, or else any that has data. */
  readonly victim: 'leader' | 'node'
}

const killAgent: Fault = (_world, host) => host.kill()
const cutPower: Fault = (_world, host) => host.cutPower()
const isolate: Fault = (world, host) => world.isolate(host)

const PLANS = {
  leaderKilled: { victim: 'leader', fault: killAgent },
  leaderIsolated: { victim: 'leader', fault: isolate },
  agentKilled: { victim: 'node', fault: killAgent },
  powerCut: { victim: 'node', fault: cutPower },
  nodeIsolated: { victim: 'node', fault: isolate },
} satisfies Record<string, FaultPlan>

class Rehearsal {
  readonly stats: Record<string, number> = {}
  readonly checker: CheckpointChecker
  readonly shop: Shop
  readonly steps: Steps
  readonly #stage: Stage
  readonly #plans: readonly FaultPlan[]
  #outage: Promise<void> | undefined
  #victim: Host | undefined

  constructor(stage: Stage, plans: readonly FaultPlan[]) {
    this.#stage = stage
    this.#plans = plans
    this.checker = new CheckpointChecker(stage.world)
    this.shop = new Shop(stage.world, () => this.checker.deploying())
    this.steps = new Steps(stage.world)
  }

  /** Leaves out the rollbacks that have had a fault at every step. */
  async round(): Promise<void> {
    const { shop, steps } = this
    const taken = await this.#run('take', () => shop.release('bad'))
    let setAside = ''
    if (steps.hasLeft('cancel')) {
      const cancel = (): void => void shop.cancelRollback()
      const work = (): Promise<string> => shop.tryRollBack(taken)
      setAside = await this.#run('cancel', () => steps.at('the copy is in place', cancel, work))
    }
    if (!steps.hasLeft('roll back') && !steps.hasLeft('roll forward')) return
    // The cancellation may have come too late.
    setAside ||= await this.#run('roll back', () => shop.rollBack(taken))
    if (steps.hasLeft('roll forward'))
      await this.#run('roll forward', () => shop.rollBack(setAside))
  }

  async #run(operation: string, work: () => Promise<string>): Promise<string> {
    const { shop } = this
    this.#stage.world.trace(`user: ${operation}`)
    shop.errors.length = 0
    this.#victim = undefined
    const result = await this.steps.run(operation, (...at) => this.#strike(...at), work)
    await this.#outage
    await shop.running()
    const error = shop.errors.find(each => !/^a call failed|was cancelled$/.test(each))
    if (error) this.#count('operations that were repeated')
    if (
      error &&
      this.#plans.length > 0 &&
      !VOLUMES.some(({ nodeId }) => nodeId === this.#victim?.id)
    )
      throw new Error(`${operation} failed although all nodes with data were well: ${error}`)
    return result
  }

  #strike(step: string, host?: Host): void {
    if (this.#plans.length === 0) return
    const { world, nemesis } = this.#stage
    const { nodeId } = world.pick(VOLUMES)
    const node = host ?? (world.hosts.find(({ id }) => id === nodeId) as Host)
    const { victim, fault } = world.pick(this.#plans)
    this.#victim = (victim === 'leader' && world.leader()) || node
    fault(world, this.#victim)
    const outageMs = world.pick(OUTAGES_MS)
    world.trace(`nemesis: ${this.#victim.id} fails for ${outageMs} ms after ${step}`)
    this.#count('faults')
    this.#count(step)
    this.#outage = sleep(world.timeline, outageMs).then(() => nemesis.heal())
  }

  #count(what: string): void {
    this.stats[what] = (this.stats[what] ?? 0) + 1
  }
}

function scenario(
  script: (rehearsal: Rehearsal, stage: Stage) => Promise<void>,
  plans: readonly FaultPlan[] = [],
): Scenario {
  return {
    traits: { hasCheckpoints: true, hasSmallSpecs: true },
    async play(stage) {
      const { world, nemesis } = stage
      const rehearsal = new Rehearsal(stage, plans)
      const { shop, checker, stats } = rehearsal
      const play = async (): Promise<void> => {
        await shop.release('good')
        await shop.running()
        await script(rehearsal, stage)
        await shop.release('good')
      }
      await runScripts(world, [play()])
      await stage.settle()
      // A deletion that has failed is repeated after an inventory, with which a leader begins.
      if (checker.leak()) nemesis.transfer()
      await world.run(SWEEP_MS, () => !checker.leak())
      const leak = checker.leak()
      if (leak) throw new Error(leak)
      return { ...checker.stats, ...stats }
    },
  }
}

async function untilAllSteps(
  { steps }: Rehearsal,
  operations: readonly string[],
  round: () => Promise<void>,
): Promise<void> {
  for (let rounds = 0; operations.some(operation => steps.hasLeft(operation)); rounds++) {
    if (rounds === ROUNDS_MAX) throw new Error('scenario: some steps were not reached again')
    await round()
  }
}

function atEachStep(plan: FaultPlan): Scenario {
  return scenario(each => untilAllSteps(each, OPERATIONS, () => each.round()), [plan])
}

/** Scenario: the faults that a time limit or a restart has to deal with. */
async function outages({ shop, steps }: Rehearsal, { world, nemesis }: Stage): Promise<void> {
  const during = async (step: string, fault: Fault, ms: number, work: () => Promise<string>) => {
    let outage: Promise<void> | undefined
    const strike = (host = world.hosts.find(({ id }) => id === DATABASE_NODE) as Host): void => {
      fault(world, host)
      outage = sleep(world.timeline, ms).then(() => nemesis.heal())
    }
    const result = await steps.at(step, strike, work)
    await outage
    await shop.running()
    return result
  }
  // The leader's next attempt would resume the containers too.
  const restartAlone: Fault = (_world, host) => {
    nemesis.crash(host, 200)
    world.isolate(host)
  }
  await during('a container is paused', restartAlone, LONG_MS, () => shop.release('good'))
  const taken = await during('barrier 3 is reached', isolate, LONG_MS, () => shop.release('bad'))
  const aside = await during('the data is set aside', cutPower, LONG_MS, () => shop.rollBack(taken))
  // After this time, `web` starts without its dependency.
  await during('SET_ASIDE is READY', cutPower, ORDER_LIMIT_MS + 5_000, () => shop.rollBack(aside))
}

export const CHECKPOINTS = {
  /** Scenario: each operation runs once, without faults, and a checkpoint then expires. */
  checkpoints: scenario(async rehearsal => {
    await rehearsal.round()
    for (let count = 0; count < KEEP_DEFAULT + 1; count++) await rehearsal.shop.release('good')
  }),
  'checkpoints-leader-killed': atEachStep(PLANS.leaderKilled),
  'checkpoints-leader-isolated': atEachStep(PLANS.leaderIsolated),
  'checkpoints-agent-killed': atEachStep(PLANS.agentKilled),
  'checkpoints-power-cut': atEachStep(PLANS.powerCut),
  'checkpoints-node-isolated': atEachStep(PLANS.nodeIsolated),
  'checkpoints-outages': scenario(outages),
  /** Scenario: the operations run during the storm's random faults. */
  'checkpoints-storm': scenario(async (rehearsal, { world, nemesis }) => {
    world.calm = false
    nemesis.start()
    for (let round = 0; round < STORM_ROUNDS; round++) await rehearsal.round()
    world.calm = true
    nemesis.heal()
  }),
} satisfies Record<string, Scenario>
