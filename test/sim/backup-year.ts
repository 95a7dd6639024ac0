// A year of daily backups to other nodes, with outages, moves, failovers, drains, leader changes
// and damaged copies. The leader's loops and the retention code are real, and the disks are
// modelled. The clock skips the idle part of each day.
import assert from 'node:assert/strict'
import { beginMove, moveObstacle } from '../../manager/data/volumes/move/request.ts'
import { homeNodeId } from '../../manager/data/volumes/restore/state.ts'
import { beginFailover, planFailover } from '../../manager/relocation/failover/begin.ts'
import { NodeAvailability, NodeState } from '../../proto/index.ts'
import { newId, type Random, randomBelow, seededRandom } from '../../runtime/random.ts'
import { retentionSettings } from '../../services/backup/retention.ts'
import { HolderWorld } from '../manager/data/volumes/holder-world.ts'
import { SECOND } from '../manager/world.ts'

const DAY_MS = 24 * 3_600_000
const WITHIN_MS = 21 * DAY_MS
const NODES = ['n1', 'n2', 'n3', 'n4']

export class BackupYear {
  readonly #counts = { reboots: 0, moves: 0, failovers: 0, drains: 0, leaders: 0 }
  readonly #h = new HolderWorld()
  readonly #random: Random
  /** The backups that the managers recorded, except those whose last intact copy was damaged. */
  readonly #owed = new Set<string>()
  /** The day on which each node that is down or drained returns. */
  readonly #away = new Map<string, number>()
  #day = 0

  constructor(seed: number) {
    this.#random = seededRandom(seed)
  }

  /** @throws AssertionError if a backup is dropped */
  async run(): Promise<Readonly<Record<string, number>>> {
    const h = this.#h
    await h.start(NODES.length, ['data'], [])
    try {
      await this.#backUp(retentionSettings({ withinMs: WITHIN_MS, monthly: 24 }))
      for (this.#day = 1; this.#day <= 365; this.#day++) {
        h.world.clock.wrongMs += DAY_MS
        await this.#bringBack(this.#day)
        if (this.#random.next() < 0.3) this.#damage()
        if (this.#random.next() < 0.3) await this.#incident()
        await this.#backUp(this.#random.next() < 0.15 ? { copies: this.#pick([1, 2]) ?? 1 } : {})
        this.#check(NODES)
      }
      await this.#bringBack(Infinity)
      await this.#backUp({ copies: 1 })
      await h.world.run(200 * SECOND)
      this.#check(h.holders())
      assert.equal(h.holders().length, 1, 'one holder ends up with all backups')
      return { ...this.#counts, backups: h.disks.made.size, repairs: h.disks.repairs.length }
    } finally {
      await h.world.stop()
    }
  }

  /** Applies the policy independently of the retention code. */
  #check(nodes: readonly string[]): void {
    const made = [...this.#h.disks.made]
    const monthOf = (atMs = 0): number => new Date(atMs).getUTCMonth()
    const intact = new Set(nodes.flatMap(id => this.#h.intactOn(id)))
    for (const [index, [id, { atMs }]] of made.entries()) {
      const isRecent = atMs >= this.#h.world.clock.now() - WITHIN_MS
      const isRetained = isRecent || monthOf(atMs) !== monthOf(made[index + 1]?.[1].atMs)
      if (isRetained && this.#owed.has(id))
        assert.ok(intact.has(id), `day ${this.#day}: ${id} was dropped`)
    }
  }

  async #backUp(settings: Parameters<HolderWorld['backUp']>[0]): Promise<void> {
    const before = this.#h.backup().snapshot
    await this.#h.backUp(settings)
    const { snapshot } = this.#h.backup()
    if (snapshot !== before) this.#owed.add(snapshot)
  }

  #damage(): void {
    const h = this.#h
    const node = this.#pick(h.stored()) ?? ''
    const id = this.#pick(h.intactOn(node).slice(this.#random.next() < 0.3 ? -1 : 0))
    if (id === undefined) return
    h.damage(node, id)
    if (!NODES.some(each => h.intactOn(each).includes(id))) this.#owed.delete(id)
  }

  async #incident(): Promise<void> {
    const h = this.#h
    const home = homeNodeId(h.volume())
    const holder = this.#pick(h.holders().filter(id => id !== home && !this.#away.has(id)))
    const kind = this.#pick(['reboots', 'moves', 'failovers', 'drains', 'leaders'] as const)
    if (kind === 'leaders') await this.#changeLeader()
    else if (kind === 'moves') await this.#move(home)
    else if (!kind || !holder || this.#away.size > 1 || this.#away.has(home)) return
    else if (kind === 'failovers') await this.#failOver(home)
    else if (kind === 'reboots') await this.#powerOff(holder)
    else {
      this.#away.set(holder, this.#day + 2)
      await this.#setAvailability(holder, NodeAvailability.DRAIN)
    }
    const isRelocation = kind === 'moves' || kind === 'failovers'
    if (!isRelocation || homeNodeId(h.volume()) !== home) this.#counts[kind]++
  }

  async #changeLeader(): Promise<void> {
    const { world } = this.#h
    await world.stop()
    for (const loop of world.parts.loops) loop.start()
    for (const id of NODES) if (!world.agent(id).silent) await this.#h.connect(id, 0)
  }

  async #move(fromNodeId: string): Promise<void> {
    const { store, clock } = this.#h.world
    const toNodeId = this.#pick(NODES.filter(id => id !== fromNodeId)) ?? ''
    const move = { id: newId(this.#random), fromNodeId, toNodeId, keepSource: false }
    await store.update(tx => {
      const volumes = [tx.resolve('volume', 'data')]
      if (!moveObstacle(tx, volumes, tx.resolve('node', fromNodeId), tx.resolve('node', toNodeId)))
        beginMove(tx, volumes, { ...move, startedAtMs: clock.now() })
    })
    await this.#until(() => !this.#h.volume().move)
  }

  async #failOver(home: string): Promise<void> {
    const { store, clock } = this.#h.world
    await this.#powerOff(home)
    const options = { id: newId(this.#random), mode: 'forced', nowMs: clock.now() } as const
    await store.update(tx => {
      const plan = planFailover(tx, tx.resolve('volume', 'data'), options)
      if (plan.do === 'restore') beginFailover(tx, plan, options)
    })
    await this.#until(() => !this.#h.volume().move)
  }

  /** Some outages are longer than the week for which a node keeps an unlisted repository. */
  async #powerOff(id: string): Promise<void> {
    const { world } = this.#h
    this.#away.set(id, this.#day + (this.#pick([1, 1, 2, 9]) ?? 1))
    world.agent(id).silent = true
    await this.#until(
      () => world.store.view(tx => tx.get('node', id)?.status?.state) === NodeState.DOWN,
    )
  }

  async #bringBack(untilDay: number): Promise<void> {
    for (const [id, day] of this.#away) {
      if (day > untilDay) continue
      this.#away.delete(id)
      if (this.#h.world.agent(id).silent) await this.#h.connect(id, 0)
      else await this.#setAvailability(id, NodeAvailability.ACTIVE)
    }
  }

  #setAvailability(id: string, availability: NodeAvailability): Promise<void> {
    return this.#h.changeNode(id, ({ spec }) => ({ spec: { ...spec, availability } }))
  }

  async #until(isDone: () => boolean): Promise<void> {
    for (let seconds = 0; !isDone(); seconds++) {
      assert.ok(seconds < 900, `day ${this.#day}: timed out waiting for ${String(isDone)}`)
      await this.#h.world.run(SECOND)
    }
  }

  #pick<T>(items: readonly T[]): T | undefined {
    return items.length > 0 ? items[randomBelow(this.#random, items.length)] : undefined
  }
}
