// Samples the load of autoscaled services and stores their replica counts. It sends no queries
// while there are no such services.
import type { Autoscale, Scaling, Service, Task } from '../../../proto/index.ts'
import { byId } from '../../../runtime/collections.ts'
import { DECISIONS_MAX, runningReplicas } from '../../../services/service/autoscale.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { effectiveService } from '../../../services/release/rollout.ts'
import { activeAutoscale } from '../../../services/service/service.ts'
import type { LeaderLoop, LoopDeps } from '../../controller/loop.ts'
import { Reconciler } from '../../controller/reconciler.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import { type GaugeReading, incrementCounter } from '../../metrics/instruments.ts'
import type { NodeQueryDeps } from '../../nodes/query-node.ts'
import { servingNodes } from '../../routes/routed-workloads.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { averageLoad, decideReplicas, type LoadHistory, SAMPLE_MS, withSample } from './decide.ts'
import { countWithoutUnplaced, obstaclesOf } from './obstacles.ts'
import { type SampledService, sampleLoads } from './sample.ts'

/** How long an obstacle must be present or absent before that is stored, to limit writes. */
const SETTLE_MS = 10_000

interface Tracked {
  readonly name: string
  readonly settings: Autoscale
  readonly history: LoadHistory
  blocked: { readonly by: string; readonly sinceMs: number }
}

export function autoscaler(deps: LoopDeps & NodeQueryDeps): LeaderLoop {
  const { store, clock, registry } = deps
  let tracked = new Map<string, Tracked>()
  let dueMs = 0

  const sample = async (services: readonly SampledService[]): Promise<void> => {
    const nodes = store.view(tx => ({
      byId: byId(tx.list('node')),
      proxies: servingNodes(tx).filter(node => node.description?.proxy?.running),
    }))
    const samples = await reconciler.untilStopped(sampleLoads(deps, services, nodes))
    const [earlier, nowMs] = [tracked, clock.monotonic()]
    tracked = new Map()
    for (const { id, name, settings } of services) {
      const [known, latest] = [earlier.get(id), samples.get(id)]
      if (!latest) continue
      const kept = known && hasSameTargets(known.settings, settings) ? known : undefined
      const history = withSample(kept?.history, latest, settings, nowMs)
      const blocked = kept?.blocked ?? { by: '', sinceMs: nowMs }
      tracked.set(id, { name, settings, history, blocked })
    }
  }

  /** Returns the service's new state, or undefined if it is unchanged. */
  const evaluate = (tx: ReadTx, service: Service | undefined): Scaling | undefined => {
    const [known, settings] = [tracked.get(service?.id ?? ''), settingsOf(service)]
    if (!service || !known || !settings || !hasSameTargets(known.settings, settings))
      return undefined
    const [from, atMs] = [runningReplicas(service) ?? 0, clock.now()]
    const obstacles = obstaclesOf(service, liveTasks(tx, service), atMs)
    const result = decideReplicas({ settings, replicas: from, history: known.history, obstacles })
    const placed = countWithoutUnplaced(service, tx.tasksOfService(service.id), atMs)
    const to = placed ?? result.replicas
    const { decisions = [], blockedBy = '' } = service.scaling ?? {}
    if (to !== from) {
      const about = { unplaced: placed !== undefined, lastVersion: service.meta?.version ?? 0 }
      const decision = { atMs, from, to, ...result.load, settings, ...about }
      return {
        replicas: to,
        decisions: [...decisions, decision].slice(-DECISIONS_MAX),
        blockedBy: '',
      }
    }
    if (known.blocked.by !== result.blockedBy)
      known.blocked = { by: result.blockedBy, sinceMs: clock.monotonic() }
    const isSettled = clock.monotonic() - known.blocked.sinceMs >= SETTLE_MS
    if (!isSettled || blockedBy === result.blockedBy) return undefined
    return { replicas: from, decisions, blockedBy: result.blockedBy }
  }

  /** Returns the change of the count. The service may have changed since it was last evaluated. */
  const apply = (tx: Tx, id: string): number => {
    const service = tx.get('service', id)
    const scaling = evaluate(tx, service)
    if (!service || !scaling) return 0
    tx.update('service', { ...service, scaling })
    return scaling.replicas - (runningReplicas(service) ?? 0)
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    const services = store.view(autoscaled)
    if (services.length === 0) {
      tracked.clear()
      return undefined
    }
    if (clock.monotonic() >= dueMs) {
      dueMs = clock.monotonic() + SAMPLE_MS
      await sample(services)
      const changed = store.view(tx =>
        [...tracked.keys()].filter(id => evaluate(tx, tx.get('service', id))),
      )
      const work = { subject: (id: string) => ({ kind: 'service', id }) as const, change: apply }
      for await (const done of writer.write(changed, work))
        for (const { value } of done.filter(each => each.value !== 0))
          incrementCounter(registry, 'skein_autoscale_decisions_total', {
            direction: value > 0 ? 'up' : 'down',
          })
    }
    return clock.now() + Math.max(0, dueMs - clock.monotonic())
  }

  const gauge = (read: (each: Tracked) => number) => (): GaugeReading =>
    [...tracked.values()].map(each => [{ service: each.name }, read(each)] as const)

  const reconciler: Reconciler = new Reconciler(deps, {
    name: 'autoscaler',
    notice: change =>
      change.kind === 'service' && !settingsOf(change.before) && !!settingsOf(change.after),
    pass,
    gauges: {
      skein_autoscale_cpus: gauge(({ history }) => averageLoad(history).cpus),
      skein_autoscale_requests_in_flight: gauge(({ history }) => averageLoad(history).requests),
      skein_autoscale_max_replicas: gauge(({ settings }) => settings.max),
      skein_autoscale_blocked: gauge(({ blocked }) => Number(blocked.by !== '')),
    },
  })
  return {
    name: reconciler.name,
    start: () => reconciler.start(),
    // Another leader may see a peak before this manager leads again.
    stop: () => reconciler.stop().finally(() => tracked.clear()),
  }
}

/** While a rollout holds back a new revision, the settings of the running one apply. */
function settingsOf(service: Service | undefined): Autoscale | undefined {
  if (!service || service.stopped) return undefined
  return activeAutoscale(effectiveService(service).spec)
}

function autoscaled(tx: ReadTx): readonly SampledService[] {
  return tx.list('service').flatMap(service => {
    const settings = settingsOf(service)
    if (!settings) return []
    return { id: service.id, name: nameOf(service), settings, tasks: liveTasks(tx, service) }
  })
}

function liveTasks(tx: ReadTx, { id }: Service): readonly Task[] {
  return tx
    .tasksOfService(id)
    .filter(({ nodeId }) => nodeId === '' || !isLostNode(tx.get('node', nodeId)))
}

function hasSameTargets(a: Autoscale, b: Autoscale): boolean {
  return a.cpus === b.cpus && a.requests === b.requests
}
