// Simulated users. Each user sends one request at a time to create, update or remove services and
// networks, or to drain or change nodes, and records which requests were acknowledged.
import { make } from '../../proto/codec.ts'
import { NodeAvailability, type Service, type ServiceSpec, v1 } from '../../proto/index.ts'
import { Client } from './client.ts'
import type { World } from './cluster.ts'
import { drawDrain } from './drains.ts'
import {
  type KnownNetwork,
  drawMode,
  drawSpec,
  joining,
  reconstrained,
  rescaled,
  revisionOf,
} from './specs.ts'

const OWNERS = 3
const SERVICES_EACH = 2
const NETWORKS_MAX = 3
const THINK_MS = 700
const ADDED_SUBNETS = ['10.41.0.0/29', '10.41.0.8/29', '10.41.1.0/28', '10.40.2.0/29']
const LABELS: readonly Record<string, string>[] = [{ zone: 'a' }, { zone: 'b' }, {}]
const SUBNETS = ['', '10.40.0.0/28', '10.40.1.0/28', '10.40.1.0/27', '10.40.2.0/29']

/**
 * The states that a simulated user believes a service could be in, as a set of possible revisions.
 * Revision 0 means that the service does not exist.
 */
export interface Belief {
  readonly name: string
  id: string
  revisions: Set<number>
  /** Previously acknowledged revisions, which a rollback may return to. */
  former: Set<number>
}

export class Workload {
  readonly beliefs: Belief[] = []
  readonly stats = { done: 0, refused: 0, unknown: 0, drains: 0 }
  readonly #world: World
  readonly #networks: KnownNetwork[] = []
  #revision = 0
  #names = 0

  constructor(world: World) {
    this.#world = world
  }

  start(): void {
    for (let owner = 0; owner < OWNERS; owner++) this.#spawn(this.#own(owner))
    this.#spawn(this.#operate())
  }

  /** Makes one change as each user, with a single service for each owner. */
  async round(): Promise<void> {
    const client = new Client(this.#world)
    await (this.#networks.length === 0 ? this.#createNetwork(client) : this.#operateOnce(client))
    for (let owner = 0; owner < OWNERS; owner++)
      await this.#touch(
        client,
        this.beliefs[owner] ?? this.#believe(owner, this.#world.below(SERVICES_EACH)),
      )
  }

  #believe(owner: number, index: number): Belief {
    const name = `s${owner}${index}`
    const belief = { name, id: '', revisions: new Set([0]), former: new Set<number>() }
    this.beliefs.push(belief)
    return belief
  }

  #spawn(work: Promise<void>): void {
    work.catch((error: unknown) => this.#world.fail(error as Error))
  }

  async #own(owner: number): Promise<void> {
    const client = new Client(this.#world)
    const mine = Array.from({ length: SERVICES_EACH }, (_, i) => this.#believe(owner, i))
    while (await this.#think()) await this.#touch(client, this.#world.pick(mine))
  }

  async #touch(client: Client, belief: Belief): Promise<void> {
    const world = this.#world
    if (belief.revisions.has(0)) return this.#create(client, belief)
    const found = await client.call((control, caller) =>
      control.getService({ id: belief.id }, caller),
    )
    if (found.is !== 'done') return
    const service = found.value.service as Service
    const dice = world.random.next()
    if (dice < 0.15) return this.#remove(client, belief)
    const { spec } = service
    if (!spec) return world.fail(`service ${belief.name} has no spec`)
    const revision = ++this.#revision
    const next = this.#joining(
      belief,
      dice < 0.45
        ? rescaled(spec, world.below(7), revision)
        : dice < 0.55
          ? reconstrained(world, spec, revision)
          : drawSpec(world, belief.name, revision, this.#networks, spec.mode ?? 'replicated'),
    )
    const specVersion = service.meta?.specVersion ?? 0
    const request = { id: belief.id, specVersion, spec: next, rollback: false }
    const outcome = await client.call((control, caller) => control.updateService(request, caller))
    this.#judge(outcome.is, `update ${belief.name} to r${revision}`, outcome)
    if (outcome.is === 'unknown') belief.revisions.add(revision)
    if (outcome.is !== 'done') return
    belief.former = new Set([...belief.former, ...belief.revisions])
    belief.revisions = new Set([revision])
    this.#promised(belief, outcome.value.service as Service, revision)
  }

  async #create(client: Client, belief: Belief): Promise<void> {
    const world = this.#world
    // Do not reuse a name that may already exist, so that the outcome for that name can still be
    // checked.
    const fresh = belief.revisions.size > 1 ? this.#renewed(belief) : belief
    const revision = ++this.#revision
    const mode = drawMode(world, fresh.name)
    const spec = this.#joining(fresh, drawSpec(world, fresh.name, revision, this.#networks, mode))
    const outcome = await client.call((control, caller) => control.createService({ spec }, caller))
    this.#judge(outcome.is, `create ${fresh.name} r${revision}`, outcome)
    if (outcome.is === 'unknown') fresh.revisions.add(revision)
    if (outcome.is !== 'done') return
    const service = outcome.value.service as Service
    fresh.id = service.id
    fresh.revisions = new Set([revision])
    this.#promised(fresh, service, revision)
  }

  /** In one out of nine seeds, makes the last service share the previous service's namespaces. */
  #joining(belief: Belief, spec: ServiceSpec): ServiceSpec {
    const [other, last] = this.beliefs.slice(2 * SERVICES_EACH)
    const joins = this.#world.seed % 9 === 5 && belief === last && other !== undefined
    return joins ? joining(spec, other.name) : spec
  }

  async #remove(client: Client, belief: Belief): Promise<void> {
    const outcome = await client.call((control, caller) =>
      control.removeService({ id: belief.id }, caller),
    )
    this.#judge(outcome.is, `remove ${belief.name}`, outcome)
    if (outcome.is === 'unknown') belief.revisions.add(0)
    if (outcome.is === 'done') belief.revisions = new Set([0])
  }

  /**
   * Switches to a new service name for subsequent requests. The outcome for the old name is checked
   * at the end of the run.
   */
  #renewed(belief: Belief): Belief {
    this.beliefs.push({ ...belief, revisions: new Set(belief.revisions) })
    this.#names += 1
    Object.assign(belief, { name: `${belief.name.split('-')[0]}-${this.#names}`, id: '' })
    belief.revisions = new Set([0])
    belief.former = new Set()
    return belief
  }

  async #operate(): Promise<void> {
    const client = new Client(this.#world)
    await this.#createNetwork(client)
    while (await this.#think()) await this.#operateOnce(client)
  }

  async #operateOnce(client: Client): Promise<void> {
    const dice = this.#world.random.next()
    if (dice < 0.25) await this.#createNetwork(client)
    else if (dice < 0.35) await this.#removeNetwork(client)
    else if (dice < 0.42) await this.#growNetwork(client)
    else if (dice < 0.62) await this.#drain(client)
    else await this.#changeNode(client)
  }

  async #createNetwork(client: Client): Promise<void> {
    if (this.#networks.length >= NETWORKS_MAX) return
    const world = this.#world
    const name = `net${++this.#names}`
    const subnet = world.pick(SUBNETS)
    const spec = make(v1.NetworkSpec, {
      annotations: { name },
      driver: 'overlay',
      ipam: subnet === '' ? [] : [{ subnet }],
    })
    const outcome = await client.call((control, caller) => control.createNetwork({ spec }, caller))
    this.#judge(outcome.is, `create ${name} ${subnet}`, outcome)
    if (outcome.is === 'done') this.#networks.push({ id: outcome.value.network?.id ?? '', subnet })
  }

  async #growNetwork(client: Client): Promise<void> {
    if (this.#networks.length === 0) return
    const { id } = this.#world.pick(this.#networks)
    const subnet = this.#world.pick(ADDED_SUBNETS)
    const request = { network: id, subnets: [make(v1.IpamConfig, { subnet })] }
    const outcome = await client.call((control, caller) => control.addSubnets(request, caller))
    this.#judge(outcome.is, `grow ${id} by ${subnet}`, outcome)
  }

  async #removeNetwork(client: Client): Promise<void> {
    const [network] = this.#networks
    if (!network) return
    const outcome = await client.call((control, caller) =>
      control.removeNetwork({ id: network.id }, caller),
    )
    this.#judge(outcome.is, `remove network ${network.id}`, outcome)
    if (outcome.is !== 'refused') this.#networks.shift()
  }

  async #drain(client: Client): Promise<void> {
    const request = drawDrain(this.#world)
    const outcome = await client.call((control, caller) => control.drainNode(request, caller))
    this.#judge(outcome.is, `drain ${JSON.stringify(request)}`, outcome)
    if (outcome.is === 'done') this.stats.drains += 1
  }

  async #changeNode(client: Client): Promise<void> {
    const world = this.#world
    const { id } = world.pick(world.hosts)
    const found = await client.call((control, caller) => control.getNode({ id }, caller))
    if (found.is !== 'done' || !found.value.node?.spec) return
    const { spec, meta } = found.value.node as NonNullable<ReturnType<typeof make<typeof v1.Node>>>
    if (!spec) return
    const isActive = spec.availability === NodeAvailability.ACTIVE
    const next = world.chance(0.35)
      ? { ...spec, annotations: { name: '', labels: world.pick(LABELS) } }
      : {
          ...spec,
          availability: isActive
            ? world.pick([NodeAvailability.DRAIN, NodeAvailability.PAUSE])
            : NodeAvailability.ACTIVE,
        }
    const request = { id, specVersion: meta?.specVersion ?? 0, spec: next }
    const outcome = await client.call((control, caller) => control.updateNode(request, caller))
    this.#judge(outcome.is, `node ${id} availability ${next.availability}`, outcome)
  }

  /** Checks that an acknowledged write is in the managers' shared history. */
  #promised(belief: Belief, service: Service, revision: number): void {
    const known = this.#world.invariants.services.get(service.id)
    const atLeast = service.meta?.version ?? 0
    if (revisionOf(service.spec) !== revision)
      this.#world.fail(
        `service ${belief.name}: r${revision} was acknowledged with r${revisionOf(service.spec)}`,
      )
    if (this.#world.history.version < atLeast || !known)
      this.#world.fail(`service ${belief.name}: r${revision} was acknowledged, but nobody has it`)
  }

  #judge(is: 'done' | 'refused' | 'unknown', what: string, outcome: object): void {
    this.stats[is] += 1
    if (this.#world.tracing)
      this.#world.trace(`user: ${what}: ${is} ${'why' in outcome ? String(outcome.why) : ''}`)
  }

  /** Pauses between requests. Returns false when the fault period has ended. */
  async #think(): Promise<boolean> {
    const { timeline, random } = this.#world
    const delayMs = THINK_MS * 2 * random.next()
    await new Promise<void>(resolve => timeline.after(delayMs, resolve))
    return !this.#world.calm
  }
}
