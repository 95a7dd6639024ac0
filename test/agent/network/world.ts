// Runs a node's network layer against a model kernel and engine, in virtual time.
import { Registry } from 'prom-client'
import { NetworkStamp } from '../../../agent/executor/docker/network-stamp.ts'
import { Forwarder } from '../../../agent/network/dns/forward.ts'
import { DnsServer } from '../../../agent/network/dns/server.ts'
import type { DnsSockets } from '../../../agent/network/dns/sockets.ts'
import { HostFirewall } from '../../../agent/network/host-firewall/host-firewall.ts'
import { IngressRecord } from '../../../agent/network/ingress-record.ts'
import { Firewall } from '../../../agent/network/nft/firewall.ts'
import type { PortSockets } from '../../../agent/network/ports/sockets.ts'
import { PortHolder } from '../../../agent/network/ports/hold.ts'
import { Relay } from '../../../agent/network/ports/relay.ts'
import { OverlayNetworks } from '../../../agent/network/overlay-networks.ts'
import { NetworkMetrics } from '../../../agent/network/metrics.ts'
import { CommandOutputCache } from '../../../agent/network/readings.ts'
import { make } from '../../../proto/codec.ts'
import { v1, type Task } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { MemoryFs } from '../../../runtime/fs.ts'
import { MemoryLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { newPrivateKey } from '../../../agent/network/wireguard/key.ts'
import { WireguardKeys } from '../../../agent/network/wireguard/keys.ts'
import { Tunnel } from '../../../agent/network/wireguard/tunnel.ts'
import { EngineModel } from './engine-model.ts'
import { KernelModel } from './kernel-model.ts'
import { RulesetModel } from './host-firewall/ruleset-model.ts'

export class World {
  readonly clock = new SimClock()
  readonly kernel = new KernelModel()
  /** The host's firewall, which has no rules unless a test adds them. */
  readonly hostRules = new RulesetModel()
  readonly engine = new EngineModel()
  readonly engineStamp = new NetworkStamp(this.clock)
  readonly registry = new Registry()
  readonly log = new MemoryLog()
  readonly bound = new Set<string>()
  portTaken = false
  /** Ports in use by other programs on the host. */
  readonly listening = new Set<string>()
  readonly held = new Set<string>()
  readonly keys: WireguardKeys
  /** DNS servers of other nodes, by address. Queries to any other address time out. */
  readonly dnsServers = new Map<string, (query: Uint8Array) => Promise<Uint8Array>>()
  readonly networks: OverlayNetworks

  constructor(fs = new MemoryFs()) {
    const { clock, log, engine } = this
    const commands = new CommandOutputCache(this.kernel)
    const random = seededRandom(1)
    const sockets: DnsSockets = {
      listen: async address => {
        if (this.portTaken)
          throw new StatusError(
            'Unavailable',
            `DNS socket error on ${address}:53/udp: the port is in use by another process`,
          )
        this.bound.add(address)
        return { close: async () => void this.bound.delete(address) }
      },
      exchange: async (_transport, server, query) => {
        const reply = await this.dnsServers.get(server)?.(query)
        if (reply === undefined) throw new Error(`DNS server ${server} is silent`)
        return reply
      },
    }
    const metrics = new NetworkMetrics(this.registry, { read: () => this.#traffic() })
    const forwarder = new Forwarder({
      registry: new Registry(),
      clock,
      random,
      fs: new MemoryFs(),
      sockets,
      own: () => new Set(),
    })
    const dns = new DnsServer({ clock, random, log, sockets, forwarder, metrics })
    this.keys = new WireguardKeys({
      fs: new MemoryFs(),
      clock,
      log,
      path: '/keys',
      maxAgeMs: 3_600_000,
      newPrivateKey,
    })
    const ports: PortSockets = {
      hold: async (protocol, address, port) => {
        if (this.listening.has(`${port}/${protocol}`))
          throw new Error('the port is in use by another process')
        const key = `${address}:${port}/${protocol}`
        this.held.add(key)
        return { release: async () => void this.held.delete(key) }
      },
    }
    this.networks = new OverlayNetworks({
      clock,
      random,
      log,
      engine,
      engineStamp: () => this.engineStamp.value,
      dns,
      metrics,
      commands,
      firewall: new Firewall(commands),
      hostFirewall: new HostFirewall({ clock, log, commands: this.hostRules }),
      holder: new PortHolder(
        ports,
        new Relay({
          sockets: ports,
          registry: new Registry(),
          clock,
          relayed: result => metrics.relayed(result),
        }),
      ),
      ingressRecord: new IngressRecord(fs, '/ingress'),
      sendSyn: () => () => undefined,
      tunnel: new Tunnel(commands, this.keys),
      nodeName: 'h1',
    })
  }

  /** Returns the contents of /proc/net/dev, with three errors per device. */
  #traffic(): string {
    const lines = [...this.kernel.links.keys()].map(
      name => `${name}: 9 1 0 0 0 0 0 0 9 1 1 2 0 0 0 0`,
    )
    return lines.join('\n')
  }

  /** Advances the virtual time and runs all timers and promises that are due. */
  async pass(ms: number): Promise<void> {
    const untilMs = this.clock.monotonic() + ms
    for (;;) {
      for (let i = 0; i < 20; i++) await new Promise(resolve => setImmediate(resolve))
      if (!this.clock.step(untilMs)) break
    }
    this.clock.advance(untilMs - this.clock.monotonic())
  }

  /** Advances the clock while a promise is pending. @returns the promise's result or error */
  async during<T>(ms: number, work: Promise<T>): Promise<T | StatusError> {
    const outcome = work.catch((error: StatusError) => error)
    await this.pass(ms)
    return outcome
  }

  async metric(name: string): Promise<number> {
    const values = await this.registry.getSingleMetric(name)?.get()
    return values?.values.reduce((sum, { value }) => sum + value, 0) ?? 0
  }
}

/** A task with one address on each of the networks. */
export const task = (id: string, ...networks: readonly (readonly [string, string])[]): Task =>
  make(v1.Task, { id, networks: networks.map(([networkId, address]) => ({ networkId, address })) })
export const onN5 = task('a', ['network-5', '10.5.0.2'])
