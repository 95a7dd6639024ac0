// A stack on a cluster of in-memory agents, and what its routes and ports lead to.
import type { Test } from 'tap'
import { meshPorts } from '../../../../agent/network/plan/balance.ts'
import { make } from '../../../../proto/codec.ts'
import { resolveRoutes } from '../../../../manager/routes/entries.ts'
import { EndpointState, type ServiceSpecInit, TaskState, v1 } from '../../../../proto/index.ts'
import { meshMembers } from '../../../../services/net/ingress.ts'
import { serverPort } from '../../../../services/routes/servers.ts'
import { aSpec, caller } from '../../api/fixture.ts'
import { tablesAt } from '../../fake-agent.ts'
import { SECOND, settle } from '../../world.ts'
import { aCluster } from '../rollout/cluster.ts'

const STEP_MS = 250
const OUTCOMES: Record<string, TaskState> = { bad: TaskState.FAILED, slow: TaskState.STARTING }

/** Tasks of the image `bad` crash, and those of `slow` never become ready. */
export const spec = (name: string, image: string, more: ServiceSpecInit = {}) =>
  aSpec(name, {
    ...more,
    annotations: { ...more.annotations, name },
    task: { ...more.task, container: { ...more.task?.container, image } },
  })

export async function aSite(t: Test) {
  const cluster = await aCluster(t, ['n1'])
  const { w, control } = cluster
  const agent = w.agent('n1')
  agent.outcome = task => OUTCOMES[task.spec?.container?.image ?? ''] ?? TaskState.RUNNING
  const run = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= STEP_MS) {
      w.clock.advance(STEP_MS)
      await settle()
    }
  }
  const deploy = async (...services: ServiceSpecInit[]) => {
    const request = make(v1.DeployStackRequest, { name: 'shop', services, prune: true })
    const response = await control.deployStack(request, caller)
    await run(15 * SECOND)
    return response
  }
  const members = () => meshMembers(tablesAt(agent).networks, 'n1')
  const entries = () => w.store.view(resolveRoutes).map(({ entry }) => entry)
  const imageAt = (address: string) => {
    const id = members().endpoints.find(each => each.address === address)?.taskId ?? ''
    return agent.tasks.get(id)?.spec?.container?.image
  }
  /** Returns the `image:port` of the backends of each route and published port. */
  const served = (): Record<string, string> => {
    const ready = members().endpoints.filter(each => each.state === EndpointState.ENDPOINT_READY)
    const routes = entries().map(({ id, ownerId, route }) => {
      const own = ready.filter(each => each.serviceId === ownerId)
      return [id, own.map(it => `${imageAt(it.address)}:${route && serverPort(route, it)}`).join()]
    })
    const ports = meshPorts(members(), 'n1').map(({ published, backends }) => [
      published,
      backends.map(({ address, target }) => `${imageAt(address)}:${target}`).join(),
    ])
    return Object.fromEntries([...routes, ...ports])
  }
  return { ...cluster, agent, run, deploy, entries, served, members }
}
