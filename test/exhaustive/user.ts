// What a user does to the cluster. Changes go through the Control API's handlers and admission.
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

  constructor(cluster: SmallCluster) {
    this.#cluster = cluster
  }

  /** Creates a service, or changes some of its settings. */
  async deploy(
    name: string,
    change: ServiceSketch,
    fault: SuccessorFault = 'sound',
  ): Promise<void> {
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

  rollBack(name: string): Promise<void> {
    this.onAction(`roll back ${name}`)
    return this.#update(name, { rollback: true })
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

  async #update(name: string, change: { spec?: ServiceSpec; rollback?: boolean }): Promise<void> {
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
