// What a user does to the cluster. Changes go through the Control API's handlers and admission.
import { drainNode } from '../../manager/api/node/drain.ts'
import { updateNode } from '../../manager/api/node/node.ts'
import { createService, updateService } from '../../manager/api/service/service.ts'
import { beginMoves } from '../../manager/workloads/rebalance/begin.ts'
import { make } from '../../proto/codec.ts'
import { NodeAvailability, type NodeSpec, type ServiceSpec, v1 } from '../../proto/index.ts'
import type { SmallCluster } from './cluster.ts'
import { type SuccessorFault, withFault } from './faults.ts'
import { type ServiceSketch, specOf } from './sketch.ts'

const CALLER = { nodeId: '', role: 'local', address: '' } as const

export class ModelUser {
  /** Called with a description of each action. */
  onAction: (text: string) => void = () => undefined
  readonly #cluster: SmallCluster
  /** What the user means each service to be, without the faults. */
  readonly #intended = new Map<string, ServiceSketch>()
  readonly #peers: readonly string[]

  /** @param peers the services that get every change that "app" gets */
  constructor(cluster: SmallCluster, peers: readonly string[] = []) {
    this.#peers = peers
    this.#cluster = cluster
  }

  /** Creates a service, or changes some of its settings. */
  async deploy(
    name: string,
    change: ServiceSketch,
    fault: SuccessorFault = 'sound',
  ): Promise<void> {
    for (const each of this.#withPeers(name)) await this.#deploy(each, change, fault)
  }

  async #deploy(name: string, change: ServiceSketch, fault: SuccessorFault): Promise<void> {
    this.onAction(`deploy ${name} ${JSON.stringify(change)} ${fault}`)
    const { deps, store } = this.#cluster
    const before = this.#intended.get(name)
    const sketch = { ...before, ...change }
    this.#intended.set(name, sketch)
    const spec = specOf(name, withFault(sketch, fault))
    if (before) return this.#update(name, { spec })
    await createService(deps, { spec }, CALLER, write => store.update(write))
    if (!sketch.keepsVolumes) return
    // A stack deploy sets this field.
    const service = { ...this.#cluster.service(name), keptVolumes: make(v1.KeptVolumes, {}) }
    await store.update(tx => tx.update('service', service))
  }

  async rollBack(name: string, revision = 0): Promise<void> {
    this.onAction(`roll back ${name}`)
    for (const each of this.#withPeers(name)) await this.#update(each, { rollback: true, revision })
  }

  async drainWithoutData(id: string): Promise<void> {
    this.onAction(`DRAIN ${id} and discard its data`)
    const slots = this.#cluster.deps.store.view(tx => tx.list('service').map(each => each.id))
    await drainNode(this.#cluster.deps, make(v1.DrainNodeRequest, { id, discardData: { slots } }))
  }

  setAvailability(id: string, to: 'ACTIVE' | 'PAUSE' | 'DRAIN'): Promise<void> {
    this.onAction(`${to} ${id}`)
    return this.#updateNode(id, { availability: NodeAvailability[to] })
  }

  setLabels(name: string, labels: Record<string, string>): Promise<void> {
    this.onAction(`label ${name} ${JSON.stringify(labels)}`)
    return this.#updateNode(name, { annotations: { name, labels } })
  }

  async rebalance(name: string): Promise<void> {
    const { store, clock } = this.#cluster
    const options = { services: [this.#cluster.service(name)], maxMoves: 2, nowMs: clock.now() }
    const { begun } = await store.update(tx => beginMoves(tx, options))
    this.onAction(`rebalance ${name}: ${begun} moves`)
  }

  #withPeers(name: string): readonly string[] {
    return name === 'app' ? [name, ...this.#peers] : [name]
  }

  async #update(
    name: string,
    change: { spec?: ServiceSpec; rollback?: boolean; revision?: number },
  ): Promise<void> {
    const { id, meta } = this.#cluster.service(name)
    const request = make(v1.UpdateServiceRequest, { id, specVersion: meta?.specVersion ?? 0 })
    await updateService(this.#cluster.deps, { ...request, ...change }, CALLER)
  }

  async #updateNode(id: string, change: Partial<NodeSpec>): Promise<void> {
    const { spec, meta } = this.#cluster.node(id)
    const request = {
      id,
      specVersion: meta?.specVersion ?? 0,
      spec: spec && { ...spec, ...change },
    }
    await updateNode(this.#cluster.deps, request, CALLER)
  }
}
