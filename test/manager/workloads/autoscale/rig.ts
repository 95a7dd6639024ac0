// The leader's loops in virtual time, with agents that report a load that the test chooses.
import type { Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  type ServiceSpecInit,
  type StreamFrame,
  type StreamRequest,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { aSpec, caller } from '../../api/fixture.ts'
import { aDescription } from '../../fake-agent.ts'
import { SECOND, settle } from '../../world.ts'
import { aCluster } from '../rollout/cluster.ts'

export const RANGE = { min: 2, max: 10, requests: 20 }
const ROUTES = [{ host: 'shop.example.com', path: '/', port: 80 }]
const USAGE_MS = 5 * SECOND

export function webSpec(image: string, more: ServiceSpecInit = {}) {
  const task = { ...more.task, container: { ...more.task?.container, image } }
  return aSpec('web', { routes: ROUTES, autoscale: RANGE, ...more, task })
}

export async function aRig(t: Test) {
  const cluster = await aCluster(t)
  const { w, control } = cluster
  const load = {
    /** The requests in flight on all proxies, or the CPUs that all tasks use, at a time. */
    requests: (): number => 0,
    cpus: (_atMs: number): number => 0,
    unresponsive: new Set<string>(),
    queries: 0,
  }
  const web = () => cluster.service('web')
  const running = () => w.running(web().id)

  const responseTo = (request: StreamRequest): object => {
    if (request.kind === 'usage') {
      const lastMs = Math.floor(w.clock.now() / USAGE_MS) * USAGE_MS
      const rows = [lastMs - USAGE_MS, lastMs].flatMap(endMs => {
        const total = [1, 2, 3, 4, 5].reduce(
          (sum, back) => sum + load.cpus(endMs - back * SECOND),
          0,
        )
        return [0, total / 5 / running().length, 0, 0, 0]
      })
      const samples = new Uint8Array(Float32Array.from(rows).buffer)
      const usages = request.usage.taskIds.map(taskId => ({ taskId, samples }))
      return { usage: make(v1.UsageAnswer, { usages }) }
    }
    // Each of the three proxies has two routes to the service.
    const tasks = running().map(({ id }) => ({ taskId: id }))
    const inFlight = Math.round(load.requests() / 3)
    const counters = [inFlight - (inFlight >> 1), inFlight >> 1].map(inFlight => ({
      tasks,
      total: { inFlight },
    }))
    return { proxy: make(v1.ProxyAnswer, { counters }) }
  }

  const equipAgents = async (): Promise<void> => {
    for (const [nodeId, agent] of w.agents) {
      const usual = agent.outcome
      agent.outcome = task =>
        task.spec?.container?.image === 'bad' ? TaskState.FAILED : usual(task)
      agent.onStream = request => {
        if (request.kind !== 'proxy' && request.kind !== 'usage') return
        load.queries++
        if (load.unresponsive.has(nodeId)) return
        const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
        const frame = make(v1.StreamFrame, { streamId: request.id })
        w.dispatcher.attachStream({ nodeId }, frame, theirs)
        ours.send({ ...frame, ...responseTo(request), end: true })
        ours.end()
      }
    }
    await w.run(SECOND)
    await w.store.update(tx => {
      for (const node of tx.list('node')) {
        const proxy = { running: true, version: '3.0.11' }
        const description = make(v1.NodeDescription, { ...aDescription(node.id), proxy })
        tx.update('node', { ...node, description })
      }
    })
  }
  await w.store.update(tx => {
    const ingress = { annotations: { name: 'ingress' }, driver: 'overlay', ingress: true }
    tx.create('network', make(v1.Network, { id: 'ingress', spec: ingress }))
  })
  await equipAgents()

  const changes: string[] = []
  w.store.watch(batch => {
    for (const { kind, before, after } of batch.changes) {
      const last = kind === 'service' ? after?.scaling?.decisions.at(-1) : undefined
      if (last && last.lastVersion === before?.meta?.version)
        changes.push(`${last.from}>${last.to}`)
    }
  })

  /** Advances time in larger steps than World does, which takes less real time. */
  const run = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= SECOND / 2) {
      w.clock.advance(SECOND / 2)
      await settle()
    }
  }
  return {
    ...cluster,
    load,
    web,
    running,
    run,
    /** Every decision so far, such as `2>8`. */
    changes,
    deploy: (image: string, more: ServiceSpecInit = {}, atomic = false) =>
      control.deployStack(
        make(v1.DeployStackRequest, { name: 'shop', services: [webSpec(image, more)], atomic }),
        caller,
      ),
    update: (more: object) =>
      control.updateService(
        make(v1.UpdateServiceRequest, { id: web().id, spec: { ...web().spec, ...more } } as object),
        caller,
      ),
    async changeLeader(): Promise<void> {
      const stopped = w.stop().then(() => true)
      while (!(await Promise.race([stopped, settle().then(() => false)]))) await w.run(1)
      for (const loop of w.parts.loops) loop.start()
      for (const agent of w.agents.values()) agent.connect()
      await equipAgents()
    },
  }
}
