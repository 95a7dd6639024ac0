// Watches the applications' containers through each host's own engine. Whether a container is alive
// and healthy is read from the kernel, so that it is known even while the engine is not responding.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import Docker from 'dockerode'
import type { Host } from '../../../lab/lab.ts'
import { identify, isRunning } from '../../../lab/processes.ts'
import { waitFor } from '../../../lab/wait.ts'
import { COPY_SUFFIX } from '../plan.ts'
import type { Container } from './episode.ts'

const ENGINE_POLL_MS = 700
const KERNEL_POLL_MS = 100

export const isHealthy = ({ healthy }: Container): boolean => healthy.at(-1)?.toMs === Infinity

/** Returns a file as the container sees it, or '' if it cannot be read. */
export function fileIn({ process }: Container, path: string): string {
  try {
    return readFileSync(`/proc/${process.pid}/root${path}`, 'utf8')
  } catch {
    return ''
  }
}

export class Containers {
  /** Every container that has been seen, oldest first. */
  readonly all: Container[] = []
  readonly #running = new Map<string, Container>()
  readonly #paused = new Set<string>()
  readonly #timer = setInterval(() => this.#sample(), KERNEL_POLL_MS)
  readonly #watchers: readonly Promise<void>[]
  #isStopped = false

  constructor(hosts: readonly Host[]) {
    this.#watchers = hosts.map(host => this.#watch(host))
  }

  running(app?: string): readonly Container[] {
    return [...this.#running.values()].filter(each => app === undefined || each.app === app)
  }

  /** Returns a node that runs the application, or that ran it last. */
  nodeOf(app: string): string {
    const container = this.running(app)[0] ?? this.all.findLast(each => each.app === app)
    if (!container) throw new Error(`${app} has never run`)
    return container.node
  }

  untilStopped(containers: readonly Container[]): Promise<boolean> {
    return waitFor(() => containers.every(({ alive }) => alive.toMs < Infinity), 120_000, 200)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    clearInterval(this.#timer)
    await Promise.all(this.#watchers)
  }

  async #watch(host: Host): Promise<void> {
    const engine = new Docker({ socketPath: host.dockerSocket, timeout: 5_000 })
    while (!this.#isStopped) {
      // Faults stop and freeze engines.
      await this.#list(engine, host.name).catch(() => undefined)
      await sleep(ENGINE_POLL_MS)
    }
  }

  async #list(engine: Docker, node: string): Promise<void> {
    for (const { Id, State } of await engine.listContainers()) {
      if (State === 'paused') this.#paused.add(Id)
      else this.#paused.delete(Id)
      if (this.#running.has(Id)) continue
      const container = containerOf(await engine.getContainer(Id).inspect(), node)
      if (!container) continue
      this.#running.set(Id, container)
      this.all.push(container)
    }
  }

  #sample(): void {
    const nowMs = Date.now()
    for (const [id, container] of this.#running) {
      const isAlive = isRunning(container.process)
      const isReady =
        isAlive && !this.#paused.has(id) && fileIn(container, '/tmp/ready').includes('ready')
      const current = container.healthy.find(({ toMs }) => toMs === Infinity)
      if (isReady && !current) container.healthy.push({ fromMs: nowMs, toMs: Infinity })
      if (!isReady && current) current.toMs = nowMs
      if (isAlive) continue
      container.alive.toMs = nowMs
      this.#running.delete(id)
    }
  }
}

function containerOf(info: Docker.ContainerInspectInfo, node: string): Container | undefined {
  const variable = (name: string): string =>
    info.Config.Env?.find(entry => entry.startsWith(`${name}=`))?.slice(name.length + 1) ?? ''
  const process = identify(info.State.Pid)
  if (!process || variable('APP') === '') return undefined
  // The kernel's list includes any addresses that the engine does not know about.
  const routes = readFileSync(`/proc/${process.pid}/net/fib_trie`, 'utf8')
  const local = routes.match(/[\d.]+(?=\n\s+\/32 host LOCAL)/g) ?? []
  return {
    name: info.Name.slice(1),
    hostname: info.Config.Hostname,
    // A sealed copy has its source's variables.
    app: variable('APP') + (info.Name.split('_')[0]?.endsWith(COPY_SUFFIX) ? COPY_SUFFIX : ''),
    node,
    process,
    addresses: [...new Set(local)].filter(address => !address.startsWith('127.')),
    greeting: variable('GREETING'),
    alive: { fromMs: Date.now(), toMs: Infinity },
    healthy: [],
  }
}
