// A simulated cluster whose alert channels record what they receive.
import { make } from '../../../proto/codec.ts'
import { type AlertChannelSpecInit, v1 } from '../../../proto/index.ts'
import { DeliveryError, type Notification } from '../../../services/alerts/notification.ts'
import { World } from '../cluster.ts'
import type { Host } from '../host.ts'
import { supervised } from '../run.ts'
import { Stage } from '../scenarios/stage.ts'

export const MINUTE = 60_000

export interface Received {
  readonly channel: string
  readonly atMs: number
  readonly notification: Notification
}

export class Rig {
  readonly world: World
  readonly stage: Stage
  /** The channels whose receivers are down. */
  readonly down = new Set<string>()
  /** The IDs of all attempts, including failed ones. */
  readonly attempts: string[] = []
  #received: Received[] = []

  constructor(seed: number) {
    this.world = new World({
      seed,
      traits: { clocksTick: false, isHeavy: false },
      sendAlert: async ({ url }, notification) => {
        const channel = new URL(url).pathname.slice(1)
        this.attempts.push(notification.id)
        if (this.down.has(channel)) throw new DeliveryError('connection refused')
        this.#received.push({ channel, atMs: this.nowMs, notification })
        return '200 OK'
      },
    })
    this.world.calm = true
    this.stage = new Stage(this.world)
  }

  get nowMs(): number {
    return this.world.timeline.monotonic()
  }

  get leader(): Host {
    const leader = this.world.leader()
    if (!leader) throw new Error('the cluster has no leader')
    return leader
  }

  host(id: string): Host {
    return this.world.hosts.find(each => each.id === id) as Host
  }

  async channel(name: string, init: AlertChannelSpecInit = {}): Promise<void> {
    const url = `https://alerts.test/${name}`
    const spec = make(v1.AlertChannelSpec, { annotations: { name }, type: 'ntfy', url, ...init })
    await this.stage.call((control, caller) =>
      control.createAlertChannel({ spec, replace: false }, caller),
    )
  }

  async alerts(): Promise<unknown> {
    return (await this.stage.call((control, caller) => control.listAlerts({}, caller))).alerts
  }

  /** Returns the messages that a channel has received since the last call for that channel. */
  take(channel: string): readonly Received[] {
    const taken = this.#received.filter(each => each.channel === channel)
    this.#received = this.#received.filter(each => each.channel !== channel)
    return taken
  }

  /** Like take(), with one line for each message. */
  lines(channel: string): readonly string[] {
    return this.take(channel).map(lineOf)
  }
}

export function lineOf({ notification }: Received): string {
  const items = notification.items.map(({ state, code, name }) => `${state} ${code} ${name}`)
  return items.toSorted().join(', ')
}

/** Plays a scenario on a new cluster that has the channel "ops". */
export function withRig(play: (rig: Rig) => Promise<void>): Promise<void> {
  const rig = new Rig(Number(process.env['SIM_SEED'] ?? 1))
  return supervised(rig.world, async () => {
    await rig.world.boot()
    await rig.stage.settle()
    await rig.channel('ops')
    await play(rig)
  })
}
