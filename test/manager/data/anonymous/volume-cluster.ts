// A simulated cluster in which every image declares VOLUME /data.
import type { Test } from 'tap'
import { type InitOf, make } from '../../../../proto/codec.ts'
import { type ServiceSpec, type Task, TaskState, v1 } from '../../../../proto/index.ts'
import { drainCluster, LOCAL } from '../../workloads/drain/cluster.ts'
import { aWorld, SECOND } from '../../world.ts'

export async function volumeCluster(
  t: Test,
  nodeIds: readonly string[] = ['n1', 'n2'],
  areEmpty = false,
) {
  const w = await aWorld(t, nodeIds)
  const cluster = drainCluster(w)
  const pruned = new Set<string>()
  const volumeOf = (task: Task): string => {
    const inherited = task.storage?.inheritedVolumes['/data']
    return inherited && !pruned.has(inherited) ? inherited : `of-${task.id}`
  }
  for (const agent of w.agents.values())
    agent.details = (task, state) =>
      task.storage?.keepsVolumes && state >= TaskState.RUNNING
        ? { anonymousVolumes: { names: { '/data': volumeOf(task) }, areEmpty } }
        : {}
  const running = (): readonly Task[] =>
    w.running(w.store.view(tx => tx.resolve('service', 'shop_db').id))
  return {
    ...cluster,
    w,
    pruned,
    volumeOf,
    task: (): Task => running()[0] ?? make(v1.Task, {}),
    /** The node and the volume of each running task. */
    data: (): string =>
      running()
        .map(task => `${task.nodeId} ${volumeOf(task)}`)
        .join(),
    losses: () => w.store.events.filter(({ action }) => action === 'volume-lost'),
    deploy: async (spec: ServiceSpec, more: InitOf<typeof v1.DeployStackRequest> = {}) => {
      const request = make(v1.DeployStackRequest, { name: 'shop', services: [spec], ...more })
      const response = await cluster.control.deployStack(request, LOCAL)
      await w.run(8 * SECOND)
      return response
    },
  }
}
