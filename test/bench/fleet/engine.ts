// Fakes for Docker and kernel networking, in which every request succeeds immediately. The rest of
// each agent is production code.
import {
  ABSENT,
  type ContainerSummary,
  type Controller,
  type Executor,
  type LogLines,
  type Observation,
} from '../../../agent/executor/types.ts'
import type { NetworkState, NodeNetworks, TaskNetworking } from '../../../agent/network/types.ts'
import { make } from '../../../proto/codec.ts'
import { EndpointState, type NodeDescription, type Task, v1 } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { systemRandom } from '../../../runtime/random.ts'
import { TEAM_LABEL, VERSION_LABEL } from './size.ts'

const GIB = 1024 ** 3

type Container = Observation & { readonly phase: 'created' | 'running' | 'exited' }

export class InstantEngine implements Executor {
  readonly #containers = new Map<string, Container>()
  readonly #description: NodeDescription
  /** Number of running containers, keyed by service version. */
  readonly running = new Map<string, number>()

  constructor(hostname: string, team: string) {
    this.#description = make(v1.NodeDescription, {
      hostname,
      platform: { architecture: 'x86_64', os: 'linux' },
      resources: { nanoCpus: 64e9, memoryBytes: 256 * GIB },
      engine: { version: '28.5.0', apiVersion: '1.51', labels: { [TEAM_LABEL]: team } },
    })
  }

  controller({ id, spec }: Task): Controller {
    const version = spec?.container?.labels[VERSION_LABEL] ?? ''
    const become = (phase: Container['phase'] | 'absent'): void => {
      const before = this.#containers.get(id)
      const change = Number(phase === 'running') - Number(before?.phase === 'running')
      this.running.set(version, (this.running.get(version) ?? 0) + change)
      if (phase === 'absent') this.#containers.delete(id)
      else this.#containers.set(id, { ...(before ?? aContainer()), phase })
    }
    return {
      observe: async () => this.#containers.get(id) ?? ABSENT,
      missing: () => [],
      prepare: async () => {
        if (!this.#containers.has(id)) become('created')
      },
      start: async () => become('running'),
      stop: async () => {
        if (this.#containers.get(id)?.phase === 'running') become('exited')
      },
      release: async () => undefined,
      remove: async () => become('absent'),
    }
  }

  async list(): Promise<readonly ContainerSummary[]> {
    return [...this.#containers].map(([taskId, { phase, container }]) => ({
      containerId: container?.containerId ?? '',
      taskId,
      phase,
    }))
  }

  async discard(): Promise<void> {}

  async setAside(): Promise<void> {}

  watch(): () => void {
    return () => undefined
  }

  async cleanUp(): Promise<void> {}

  async isGone(): Promise<boolean> {
    return false
  }

  async checkResponsive(): Promise<void> {}

  async describe(): Promise<NodeDescription> {
    return this.#description
  }

  // oxlint-disable-next-line require-yield
  async *logs(): LogLines {
    throw new StatusError('Unimplemented', 'this engine has no logs')
  }
}

function aContainer(): Container {
  const container = make(v1.ContainerStatus, {
    containerId: Buffer.from(systemRandom.bytes(32)).toString('hex'),
    pid: 1,
  })
  return { ...ABSENT, phase: 'created', container }
}

/** A fake network implementation that applies every desired state immediately. */
export class InstantNetworks implements NodeNetworks {
  #state: NetworkState | undefined

  update(state: NetworkState): void {
    this.#state = state
  }

  /** Number of endpoints that would get new connections. */
  ready(): number {
    const endpoints = [...(this.#state?.networks.values() ?? [])].flatMap(table => table.endpoints)
    return endpoints.filter(({ state }) => state === EndpointState.ENDPOINT_READY).length
  }

  async prepare(): Promise<TaskNetworking> {
    return { attachments: [], dns: [], resolvConf: undefined }
  }

  async started(): Promise<void> {}

  observed(): void {}

  async settled(): Promise<void> {}

  lastingProblems(): readonly never[] {
    return []
  }

  encryptionSteps(): Record<string, never> {
    return {}
  }

  applied(): { readonly revision: number; readonly problems: readonly string[] } {
    return { revision: this.#state?.revision ?? 0, problems: [] }
  }

  async answer(): ReturnType<NodeNetworks['answer']> {
    throw new StatusError('Unavailable', 'there is no kernel to examine')
  }

  async stop(): Promise<void> {}
}
