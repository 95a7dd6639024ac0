// Finds the options that the engine's settings give to its networks. The API does not report
// `default-network-opts`, and the engine may have them from any file or flag. It does add them to
// a config-only network, which changes nothing on the host, so the agent creates one to read them.
import pLimit from 'p-limit'
import type { NetworkDefaults } from '../../../proto/index.ts'
import { DEFAULT_BRIDGE } from '../../network/containers/default-bridge.ts'
import { del, type Engine, type EngineApiRequest, get, post } from './engine.ts'

const PROBE_NETWORK = 'skein-default-options'

interface NetworkOptions {
  readonly Options?: Readonly<Record<string, string>> | null
}

export class EngineNetworkDefaults {
  readonly #engine: Pick<Engine, 'call' | 'find'>
  /** Two probes must not overlap, because they use the same name. */
  readonly #mutex = pLimit(1)
  #cached: Promise<NetworkDefaults> | undefined

  constructor(engine: Pick<Engine, 'call' | 'find'>) {
    this.#engine = engine
  }

  /** These settings change only when the engine restarts. */
  invalidate(): void {
    this.#cached = undefined
  }

  read(): Promise<NetworkDefaults> {
    const request = (this.#cached ??= this.#mutex(() => this.#probe()))
    request.catch(() => {
      if (this.#cached === request) this.#cached = undefined
    })
    return request
  }

  async #probe(): Promise<NetworkDefaults> {
    const remove = del('remove network', `/networks/${PROBE_NETWORK}`)
    // An earlier agent may have exited before it removed the network.
    await this.#engine.find(remove)
    const body = { Name: PROBE_NETWORK, Driver: 'bridge', ConfigOnly: true, CheckDuplicate: true }
    await this.#engine.call(post('create network', '/networks/create', { body }))
    try {
      const probe = await this.#engine.call<NetworkOptions>(inspect(PROBE_NETWORK))
      // An engine that runs with `--bridge none` has no default bridge.
      const bridge = await this.#engine.find<NetworkOptions>(inspect(DEFAULT_BRIDGE))
      return { newNetworks: probe.Options ?? {}, defaultBridge: bridge?.Options ?? {} }
    } finally {
      await this.#engine.find(remove)
    }
  }
}

function inspect(name: string): EngineApiRequest {
  return get('inspect network', `/networks/${name}`)
}
