// A cluster of in-memory agents for testing service rollouts.
import type { Test } from 'tap'
import { Registry } from 'prom-client'
import { controlHandlers } from '../../../../manager/api/control.ts'
import type { Service, ServiceSpecInit } from '../../../../proto/index.ts'
import { aSpec, caller } from '../../api/fixture.ts'
import { aWorld, SECOND } from '../../world.ts'

export const MINUTE = 60 * SECOND
export const CANARY = { waitLimitMs: MINUTE, canary: { tasks: 1, bakeMs: MINUTE } }
export const THREE = { replicated: { replicas: 3 } }

export async function aCluster(t: Test, nodes: readonly string[] = ['n1', 'n2', 'n3']) {
  const w = await aWorld(t, nodes)
  const { store, clock, random, log } = w
  const control = controlHandlers({
    registry: new Registry(),
    store,
    clock,
    random,
    log,
    nodeId: () => 'n1',
  })
  const service = (name: string): Service =>
    w.store.view(tx => tx.byName('service', name)[0]) as Service
  /** Creates or updates the service. */
  const deploy = async (
    name: string,
    image: string,
    rollout: ServiceSpecInit['rollout'],
    more: ServiceSpecInit = {},
  ): Promise<void> => {
    const spec = aSpec(name, { task: { container: { image } }, ...more, rollout })
    const known = service(name)
    if (known)
      await control.updateService({ id: known.id, specVersion: 0, spec, rollback: false }, caller)
    else await control.createService({ spec }, caller)
    await w.run(SECOND)
  }
  const images = (name: string): readonly string[] =>
    w
      .running(service(name).id)
      .map(task => task.spec?.container?.image ?? '')
      .toSorted()
  return { w, control, service, deploy, images }
}
