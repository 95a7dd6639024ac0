// Runs nodes with a virtual clock and in-memory disks, for testing RaftNode's contract.
import { type Member, type Message, RaftNode, type RaftNodeOptions } from '../src/index.ts'
import { MemoryFs, VirtualClock } from '../src/testing.ts'
import { Machine } from './sim/machine.ts'

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

export class Cluster {
  readonly clock = new VirtualClock()
  readonly nodes = new Map<number, RaftNode>()
  readonly machines = new Map<number, Machine>()
  readonly disks = new Map<number, MemoryFs>()
  readonly fatal: Error[] = []
  readonly sent: Message[] = []
  /**
   * Total time that all processes have spent suspended. During that time the clock advanced, but
   * timers and messages were delayed.
   */
  stalledMs = 0
  /** One-way network delay. */
  delayMs = 1
  drop: (m: Message) => boolean = () => false
  /** Hook that lets a test modify messages in transit. */
  alter: (m: Message) => Message = m => m

  async open(
    id: number,
    bootstrap?: readonly Member[],
    options: Partial<RaftNodeOptions> = {},
  ): Promise<RaftNode> {
    const disk = this.disks.get(id) ?? new MemoryFs()
    const machine = new Machine()
    this.disks.set(id, disk)
    this.machines.set(id, machine)
    const node = await RaftNode.open(
      {
        id,
        dir: 'data',
        fs: disk.mount(),
        clock: {
          monotonic: () => this.clock.monotonic() + this.stalledMs,
          after: (delayMs, fn) => this.clock.after(delayMs, fn),
        },
        random: () => 0.1 + id / 10,
        stateMachine: machine,
        send: messages => {
          this.sent.push(...messages)
          for (const m of messages)
            if (!this.drop(m))
              this.clock.after(this.delayMs, () => this.nodes.get(m.to)?.step(this.alter(m)))
        },
        onFatal: error => this.fatal.push(error),
        ...options,
      },
      bootstrap ? { bootstrap } : {},
    )
    this.nodes.set(id, node)
    return node
  }

  async start(ids: readonly number[], options: Partial<RaftNodeOptions> = {}): Promise<RaftNode> {
    const members = ids.map(id => ({ id, address: `host-${id}`, learner: false }))
    for (const id of ids) await this.open(id, members, options)
    await this.pass(20)
    const [first] = this.nodes.values()
    first?.campaign()
    await this.pass(50)
    return first as RaftNode
  }

  pass(ms: number): Promise<void> {
    return this.clock.advance(ms)
  }

  /** Advances the virtual clock by `ms`, so that the promise can settle, and returns its result. */
  async during<T>(promise: Promise<T>, ms = 3000): Promise<T> {
    promise.catch(() => undefined)
    await this.pass(ms)
    return promise
  }
}
