// Decides who would notice that a service has no running task for a while.
// @see docs/design/stacks.md#interruptions
import {
  DependencyCondition,
  type Service,
  type ServiceEffects,
  type StepMark,
  type Task,
  v1,
} from '../../../../proto/index.ts'
import { memoized } from '../../../../runtime/collections.ts'
import { runsDatabase } from '../../../../services/data/databases.ts'
import { groupSettings, NO_GROUP } from '../../../../services/group/settings.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { routeId } from '../../../../services/routes/identity.ts'
import { HOLD_LIMIT_MS } from '../../../../services/routes/route-hold.ts'
import { joinedService } from '../../../../services/service/joined.ts'
import { interruption } from '../../../../services/stack/step-marks.ts'
import { isSandbox, portsText, routedPorts } from '../../../../services/task/listening.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { runningTasks } from './order.ts'

const { Gap } = v1.ServiceEffects

export interface GapOutcome {
  readonly effects: Pick<ServiceEffects, 'interrupts' | 'gap'>
  readonly marks: StepMark[]
}

/** Returns the outcome of a stop during which no proxy can be relied on to hold requests. */
export function stopOutcome(tx: ReadTx, service: Service, text: string): GapOutcome {
  return hasClients(tx, service)
    ? { effects: { interrupts: true }, marks: [interruption(text)] }
    : { effects: { interrupts: false, gap: Gap.UNNOTICED }, marks: [] }
}

/**
 * Returns the outcome of a stop-first replacement. Its successor is prepared before the stop, so
 * the proxies expect that task and hold requests for it.
 * @param before the service as it was before the deploy
 */
export function replacementOutcome(tx: ReadTx, before: Service, text: string): GapOutcome {
  const kept = new Set(tx.get('service', before.id)?.spec?.routes.map(routeId))
  const routes = before.spec?.routes ?? []
  const isHeld =
    runningTasks(tx, before).some(isRouted) && routes.every(it => kept.has(routeId(it)))
  if (!isHeld) return stopOutcome(tx, before, text)
  const reason = directUse(tx, before)
  if (reason === undefined) return { effects: { interrupts: false, gap: Gap.HELD }, marks: [] }
  const held = `its routes hold them for up to ${HOLD_LIMIT_MS / 1_000} s, but ${reason}`
  return stopOutcome(tx, before, `${text}; ${held}`)
}

export function hasClients(tx: ReadTx, service: Service): boolean {
  const hasRoutes = Boolean(service.spec?.routes.length) || runningTasks(tx, service).some(isRouted)
  return hasRoutes || directUse(tx, service) !== undefined
}

/** Says why clients may connect to the service without a proxy, if there is any sign of that. */
function directUse(tx: ReadTx, service: Service): string | undefined {
  const tasks = runningTasks(tx, service)
  const endpoints = [service.spec?.endpoint, ...tasks.map(({ endpoint }) => endpoint?.spec)]
  if (endpoints.some(each => each?.ports.length)) return 'its published ports cannot'
  const specs = [service.spec?.task, ...tasks.map(({ spec }) => spec)]
  if (specs.some(each => each?.networks.some(({ addresses }) => addresses.length > 0)))
    return 'clients may call its static address'
  const client = clientNames(tx.list('service')).get(nameOf(service))
  if (client !== undefined) return `${client} depends on it, and may call it directly`
  const group = service.spec && groupSettings(service.spec).name
  if (group && group !== NO_GROUP) return 'the other members of its group call it directly'
  if (tasks.some(runsDatabase)) return 'a database has other clients'
  const ports = [...new Set(tasks.flatMap(unroutedPorts))]
  if (ports.length > 0) return `it also listens on ${portsText(ports)}`
  const mayListen = (task: Task): boolean =>
    Boolean(task.status?.container?.sockets?.names.length) || hasUnknownSockets(task)
  return tasks.some(mayListen) ? 'it may have other clients' : undefined
}

const isRouted = ({ routePorts }: Task): boolean => routePorts.length > 0

function unroutedPorts({ routePorts, status }: Task): readonly number[] {
  const routed = routedPorts(routePorts, status?.container?.exposedPorts ?? [])
  return status?.container?.listeners?.ports.filter(port => !routed.includes(port)) ?? []
}

/** An agent cannot tell which sockets belong to a container in a shared namespace or a sandbox. */
function hasUnknownSockets({ spec }: Task): boolean {
  const container = spec?.container
  return (
    container?.networkMode === 'host' ||
    joinedService(container) !== undefined ||
    isSandbox(container?.runtime ?? '')
  )
}

/** Maps the name of each service that others need while they run to one of those services. */
const clientNames = memoized((services: readonly Service[]): ReadonlyMap<string, string> => {
  const needed = ({ spec }: Service): readonly string[] =>
    (spec?.rollout?.dependsOn ?? [])
      .filter(({ condition }) => condition !== DependencyCondition.DEPENDENCY_COMPLETED)
      .map(({ service }) => service)
      .concat(joinedService(spec?.task?.container) ?? [])
  return new Map(
    services
      .filter(({ oneOff, rollout }) => !oneOff && !rollout?.hookOf)
      .flatMap(client => needed(client).map(name => [name, nameOf(client)] as const)),
  )
})
