// Injects faults into hosts, disks, network links, engines and containers. The seed determines the
// faults.
import { Clocks } from './clocks.ts'
import type { World } from './cluster.ts'
import type { Host } from './host.ts'

const MEAN_MS = 900
export const KERNEL_STUCK_MAX_MS = 9_500

type Fault = (nemesis: Nemesis) => void

const FAULTS: readonly (readonly [weight: number, fault: Fault])[] = [
  [4, n => n.crash()],
  [2, n => n.powerLoss()],
  [2, n => n.restart()],
  [3, n => n.partition()],
  [2, n => n.oneWay()],
  [2, n => n.cutLeaderLink()],
  [2, n => n.isolateLeader()],
  [2, n => n.crashLeader()],
  [2, n => n.slowDisk()],
  [2, n => n.stall()],
  [2, n => n.kernelSticks()],
  [4, n => n.containerExits()],
  [1, n => n.containerVanishes()],
  [1, n => n.engineStops()],
  [1, n => n.transfer()],
  [1, n => n.engineHangs()],
  [1, n => n.addressChanges()],
]

export class Nemesis {
  readonly stats: Record<string, number> = {}
  readonly #world: World
  readonly #clocks: Clocks
  #cuts = 0

  constructor(world: World) {
    this.#world = world
    this.#clocks = new Clocks(world, (fault, what) => this.#note(fault, what))
  }

  start(): void {
    const world = this.#world
    const again = (): void => {
      if (world.calm) return
      this.#strike()
      world.timeline.after(MEAN_MS * 2 * world.random.next(), again)
    }
    world.timeline.after(MEAN_MS, again)
    this.#clocks.start({
      off: () => world.hosts.forEach(host => host.cutPower()),
      on: () => world.hosts.forEach(host => this.#up(host)),
    })
  }

  /**
   * Clears all faults and starts any stopped hosts. The exception is a hung kernel, which recovers
   * only when its timer expires, so that the wait for a hung kernel is also tested with no other
   * fault active.
   */
  heal(): void {
    const world = this.#world
    this.#cuts += 1
    world.network.heal()
    this.#clocks.heal()
    for (const host of world.hosts) {
      host.diskFactor = 1
      host.engine.setHanging(false)
      this.#up(host)
    }
  }

  crash(host = this.#anyHost(), downMs = this.#downMs()): void {
    if (!host.life) return
    this.#note('crash', host.id)
    host.kill()
    this.#later(downMs, () => this.#up(host))
  }

  crashLeader(): void {
    const leader = this.#world.leader()
    if (leader) this.crash(leader)
  }

  /** Stops a host's daemon and all its containers immediately, without notifying other hosts. */
  powerLoss(): void {
    const host = this.#anyHost()
    if (!host.life) return
    this.#note('power loss', host.id)
    host.cutPower()
    this.#later(this.#downMs() + 500, () => this.#up(host))
  }

  /** Restarts a daemon gracefully, as a package upgrade does. */
  restart(host = this.#anyHost()): void {
    if (!host.daemon) return
    this.#note('restart', host.id)
    const { life } = host
    host.stop().then(
      () => this.#up(host),
      (error: unknown) => this.#world.fail(error as Error),
    )
    // Like systemd, kill the daemon if it does not exit in time.
    this.#later(15_000, () => {
      if (host.life !== life) return
      host.kill()
      this.#up(host)
    })
  }

  partition(): void {
    const world = this.#world
    const side = world.hosts.filter(() => world.chance(0.4))
    this.#note('partition', side.map(host => host.id).join(' '))
    for (const a of side)
      for (const b of world.hosts) {
        if (side.includes(b)) continue
        world.network.cut(a.id, b.id)
        world.network.cut(b.id, a.id)
      }
    this.#healLater()
  }

  oneWay(): void {
    const world = this.#world
    const cut: string[] = []
    for (const a of world.hosts)
      for (const b of world.hosts)
        if (a !== b && world.chance(0.2)) {
          world.network.cut(a.id, b.id)
          cut.push(`${a.id}>${b.id}`)
        }
    this.#note('one-way cuts', cut.join(' '))
    this.#healLater()
  }

  /**
   * Cuts only the link between one host and the leader, in one or both directions. It lasts long
   * enough for other faults to hit the relayed session.
   */
  cutLeaderLink(): void {
    const world = this.#world
    const [leader, host] = [world.leader(), this.#anyHost()]
    if (!leader || leader === host) return
    const direction = world.pick(['>', '<', '<>'])
    this.#note('leader link cut', `${host.id}${direction}${leader.id}`)
    if (direction !== '<') world.network.cut(host.id, leader.id)
    if (direction !== '>') world.network.cut(leader.id, host.id)
    this.#healLater(3_000)
  }

  isolateLeader(): void {
    const world = this.#world
    const leader = world.leader()
    if (!leader) return
    this.#note('leader isolated', leader.id)
    world.isolate(leader)
    this.#healLater()
  }

  slowDisk(): void {
    const host = this.#anyHost()
    this.#note('slow disk', host.id)
    host.diskFactor = 30
    this.#later(1_000 + this.#world.below(3_000), () => {
      host.diskFactor = 1
    })
  }

  /**
   * Simulates a connected but slow node: the agent responds, but cannot apply endpoint tables to
   * its kernel.
   */
  kernelSticks(
    host = this.#anyHost(),
    ms = 500 + this.#world.below(KERNEL_STUCK_MAX_MS - 500),
  ): void {
    this.#note('kernel sticks', host.id)
    host.isKernelStuck = true
    this.#later(ms, () => {
      host.isKernelStuck = false
    })
  }

  /** Pauses a daemon process for a while, as SIGSTOP or a hypervisor might. */
  stall(): void {
    const world = this.#world
    const host = world.chance(0.5)
      ? (world.leader() ?? world.pick(world.hosts))
      : world.pick(world.hosts)
    const ms = 50 + world.below(world.pick([300, 2_500]))
    this.#note('stall', `${host.id} ${ms} ms`)
    host.life?.stall(ms)
  }

  containerExits(host = this.#anyHost()): void {
    const world = this.#world
    const taskId = this.#container(host)
    if (taskId === undefined) return
    const code = world.pick([0, 1, 137])
    this.#note('container exits', `${taskId} on ${host.id} with ${code}`)
    host.engine.exit(taskId, code)
  }

  containerVanishes(): void {
    const host = this.#anyHost()
    const taskId = this.#container(host)
    if (taskId === undefined) return
    this.#note('container vanishes', `${taskId} on ${host.id}`)
    host.engine.vanish(taskId)
  }

  engineStops(): void {
    const host = this.#anyHost()
    if (!host.life) return
    this.#note('engine stops', host.id)
    host.engine.setUp(false)
    this.#later(500 + this.#world.below(3_000), () => {
      if (host.life) host.engine.setUp(true)
    })
  }

  /** Makes an engine accept requests but never respond to them. */
  engineHangs(host = this.#anyHost()): void {
    this.#note('engine hangs', host.id)
    host.engine.setHanging(true)
    // If fault injection has ended, heal() has already cleared the hang.
    this.#later(500 + this.#world.below(20_000), () => {
      if (!this.#world.calm) host.engine.setHanging(false)
    })
  }

  /**
   * Changes a host's data path address, as DHCP might. Managers remain reachable at their original
   * addresses.
   */
  addressChanges(): void {
    const host = this.#anyHost()
    host.dataPathAddress = `10.${1 + this.#world.below(200)}.0.${host.number}`
    this.#note('address changes', `${host.id} ${host.dataPathAddress}`)
  }

  transfer(): void {
    const leader = this.#world.leader()
    if (!leader?.daemon?.manager) return
    this.#note('transfer', leader.id)
    leader.daemon.manager.member.transferLeadership().catch(() => undefined)
  }

  #strike(): void {
    const total = FAULTS.reduce((sum, [weight]) => sum + weight, 0)
    let drawn = this.#world.random.next() * total
    for (const [weight, fault] of FAULTS) {
      drawn -= weight
      if (drawn >= 0) continue
      fault(this)
      return
    }
  }

  #anyHost(): Host {
    return this.#world.pick(this.#world.hosts)
  }

  #up(host: Host): void {
    const { network } = this.#world
    network.hostUp(host.id)
    host.engine.setUp(true)
    if (!host.life) this.#world.begin(host)
  }

  #container(host: Host): string | undefined {
    const running = [...host.engine.containers.values()].filter(({ phase }) => phase === 'running')
    return running.length > 0 ? this.#world.pick(running).taskId : undefined
  }

  /**
   * Schedules all network partitions to heal at the same time. If another partition is added first,
   * the existing ones last until that one heals.
   */
  #healLater(atLeastMs = 300): void {
    const cuts = ++this.#cuts
    this.#later(atLeastMs + this.#world.below(this.#world.pick([1_500, 7_000])), () => {
      if (this.#cuts === cuts) this.#world.network.heal()
    })
  }

  #downMs(): number {
    return this.#world.chance(0.5) ? this.#world.below(300) : this.#world.below(5_000)
  }

  #later(ms: number, fn: () => void): void {
    this.#world.timeline.after(ms, fn)
  }

  #note(fault: string, what: string): void {
    this.stats[fault] = (this.stats[fault] ?? 0) + 1
    this.#world.trace(`nemesis: ${fault} ${what}`)
  }
}
