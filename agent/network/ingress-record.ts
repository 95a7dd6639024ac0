import { decodeUtf8 } from '../../runtime/decode.ts'
import type { Fs } from '../../runtime/fs.ts'
import { contains, parseCidr, tryIpToNumber } from '../../services/net/ip.ts'
import type { NetworkPlan } from './plan/plan.ts'

/**
 * Records the ingress networks that this host has set up, so that a route which appeared later does
 * not close its ports after a reboot. The engine restores the bridges of all other networks, but
 * has an ingress network only if a local container uses it.
 */
export class IngressRecord {
  readonly #fs: Fs
  readonly #path: string
  #ids: string | undefined

  constructor(fs: Fs, path: string) {
    this.#fs = fs
    this.#path = path
  }

  /** @param nodes the addresses of this host and its peers, which must stay reachable */
  async mayRestore({ id, main }: NetworkPlan, nodes: readonly string[]): Promise<boolean> {
    const cidr = parseCidr(main.subnet)
    if (nodes.some(each => tryIpToNumber(each) !== undefined && contains(cidr, each))) return false
    return (await this.#read()).split('\n').includes(id)
  }

  /** Never throws. A failed write is repeated by the next call. */
  async save(networks: readonly NetworkPlan[]): Promise<void> {
    const ids = networks.flatMap(({ id, ingress }) => (ingress ? id : [])).join('\n')
    if (ids === '' || ids === (await this.#read())) return
    this.#ids = ids
    await this.#fs.write(this.#path, ids).catch(() => (this.#ids = undefined))
  }

  async #read(): Promise<string> {
    this.#ids ??= decodeUtf8(await this.#fs.read(this.#path).catch(() => undefined))
    return this.#ids
  }
}
