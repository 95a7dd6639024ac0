// The scenario `acknowledged-writes`: random commands and faults, judged by oracle.ts.
// @see docs/design/simulation.md#acknowledged-writes
import { randomBelow, seededRandom } from '../../../runtime/random.ts'
import { SimulatedCluster } from '../../histories/cluster.ts'
import type { Repositories } from '../../histories/node-backups.ts'
import { addBackupSecret } from '../../support/backup-secret.ts'
import type { Report } from '../run.ts'
import { Containers, type DataClaim } from './containers.ts'
import { FAULTS, Faults } from './faults.ts'
import { WriteOracle } from './oracle.ts'
import { User } from './user.ts'

const ROUNDS = 2
const ACTIONS_PER_ROUND = 6
const PAUSES_MS = [0, 0, 1_000, 8_000, 35_000]
/** Long enough for the deletion of a copy that is kept until the tasks have been healthy. */
const QUIET_MS = 70_000
/** Longer than the time after which a task may leave an unimportant anonymous volume behind. */
const NODE_LOSS_MS = 45_000
const DEPLOYS_MAX = 4
/** One for each replica. */
const VOLUMES_MIN = 4
/** Every seed has these, at random positions among the other actions. */
const REQUIRED = ['move', 'volume restore', 'rollback with data'] as const
/** One in this many seeds ends with a sealed copy. */
const CLONING_SEEDS = 3

type ActionName = keyof User['actions']

/** @throws Error if a write is lost, or if the stack cannot run after the faults have ended */
export async function runWrites(seed: number, trace?: (line: string) => void): Promise<Report> {
  const cluster = await SimulatedCluster.start()
  try {
    return await new Episode(cluster, seed, trace).play()
  } finally {
    await cluster.close()
  }
}

class Episode {
  readonly #cluster: SimulatedCluster
  readonly #seed: number
  readonly #random: ReturnType<typeof seededRandom>
  readonly #containers: Containers
  readonly #oracle: WriteOracle
  readonly #faults: Faults
  readonly #user: User
  readonly #counts: Record<string, number> = {}

  constructor(cluster: SimulatedCluster, seed: number, print?: (line: string) => void) {
    const trace = (line: string): void => print?.(`${cluster.clock.now()} ${line}`)
    const record = (fault: string, detail: string): void => {
      trace(`fault: ${fault} ${detail}`)
      this.#count(`fault: ${fault}`)
    }
    const repositories: Repositories = new Map()
    for (const node of cluster.nodes) node.backups.repositories = repositories
    const random = seededRandom(seed)
    const containers = new Containers(cluster, random)
    const oracle = new WriteOracle(cluster, containers)
    this.#cluster = cluster
    this.#seed = seed
    this.#random = random
    this.#containers = containers
    this.#oracle = oracle
    this.#faults = new Faults({ cluster, containers, random, record })
    this.#user = new User({ cluster, containers, oracle, random, trace, hasJobs: seed % 2 === 1 })
  }

  async play(): Promise<Report> {
    const { clock } = this.#cluster
    const startMs = clock.monotonic()
    await this.#cluster.during(addBackupSecret(this.#cluster.store))
    await this.#deploy()
    await this.#user.actions.backup()
    await this.#user.actions.checkpoint()
    const plan = this.#plan()
    for (let round = 0; round < ROUNDS; round++) {
      if (this.#random.next() < 0.2)
        this.#countAction('discarding restore', await this.#user.restoreAndDiscard())
      if (round === ROUNDS - 1) await this.#loseNode()
      for (const name of plan.splice(0, ACTIONS_PER_ROUND)) await this.#step(name)
      await this.#settle()
      await this.#oracle.assertReachable()
    }
    if (this.#seed % CLONING_SEEDS === 0) await this.#cloneRound()
    await this.#step('rename', () => this.#user.renameAndReturn())
    await this.#settle()
    await this.#oracle.assertReachable()
    return {
      seed: this.#seed,
      fingerprint: this.#containers.writes.reduce((sum, { atMs }) => (sum * 31 + atMs) >>> 0, 0),
      virtualMs: clock.monotonic() - startMs,
      counts: { ...this.#counts, ...this.#oracle.stats },
    }
  }

  #plan(): ActionName[] {
    const names = Object.keys(this.#user.actions) as ActionName[]
    const length = ROUNDS * ACTIONS_PER_ROUND - REQUIRED.length
    const plan = Array.from({ length }, () => this.#pick(names))
    for (const name of REQUIRED) plan.splice(randomBelow(this.#random, plan.length + 1), 0, name)
    return plan
  }

  /** The user keeps working on the source while the copy is made, or runs. */
  async #cloneRound(): Promise<void> {
    await this.#step('clone', () => this.#user.clone())
    await this.#step(this.#pick(Object.keys(this.#user.actions) as ActionName[]))
    await this.#settle()
    await this.#user.removeClone()
    await this.#oracle.assertReachable()
  }

  async #step(
    name: ActionName | 'clone' | 'rename',
    act: () => Promise<boolean | undefined> = this.#user.actions[name as ActionName],
  ): Promise<void> {
    const [odds, fault] = [this.#random.next(), this.#pick(FAULTS)]
    if (odds < 0.3) this.#faults.arm(fault)
    else if (odds < 0.5) {
      this.#faults.inject(fault, this.#pick(this.#cluster.nodes))
      await this.#cluster.run(this.#pick(PAUSES_MS))
    }
    this.#countAction(name, await act())
    await this.#cluster.run(this.#pick(PAUSES_MS))
    this.#oracle.assertStored()
  }

  /** Every seed loses a node with an anonymous volume. The next actions often overlap with that. */
  async #loseNode(): Promise<void> {
    const { node } = this.#pick(this.#replicaVolumes().filter(each => each.isAnonymous))
    this.#faults.inject(this.#pick(['partition', 'power cut']), node, NODE_LOSS_MS)
    await this.#cluster.run(this.#pick([10_000, NODE_LOSS_MS - 5_000, NODE_LOSS_MS]))
  }

  async #settle(): Promise<void> {
    this.#faults.disarm()
    while (this.#faults.isActive) await this.#cluster.run(5_000)
    await this.#deploy()
    await this.#cluster.run(QUIET_MS)
  }

  /** An operation that a fault has delayed may still hold the stack at first. */
  async #deploy(): Promise<void> {
    for (let attempt = 0; attempt < DEPLOYS_MAX; attempt++) {
      if ((await this.#user.deploy()) && this.#replicaVolumes().length >= VOLUMES_MIN) return
      await this.#cluster.run(QUIET_MS)
    }
    throw new Error('the stack does not run, although the faults have ended')
  }

  #replicaVolumes(): readonly DataClaim[] {
    return this.#containers.mounted().filter(({ isOutput }) => !isOutput)
  }

  #countAction(name: string, hasSucceeded: boolean | undefined): void {
    if (hasSucceeded !== undefined) this.#count(hasSucceeded ? name : `${name} (failed)`)
  }

  #count(name: string): void {
    this.#counts[name] = (this.#counts[name] ?? 0) + 1
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[randomBelow(this.#random, choices.length)] as T
  }
}
