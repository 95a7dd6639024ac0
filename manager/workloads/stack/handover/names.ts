// Finds the services that may still need the names of a service which their stack has pruned.
// @see docs/design/handover.md#names
import {
  type NetworkAlias,
  type Service,
  type ServiceSpec,
  type Wait,
  WaitReason,
} from '../../../../proto/index.ts'
import { addTo } from '../../../../runtime/collections.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isDirty } from '../../../../services/task/outdated.ts'
import { effectiveService } from '../../../../services/release/rollout.ts'
import { holdsResources, isDesired } from '../../../../services/task/task.ts'
import { waitOf } from '../../../../services/wait/wait.ts'
import { replacesTasks } from '../../../../services/spec/diff.ts'
import { SPEC_CHANGED } from '../../../state/store/kinds.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { shouldKeepRunning } from '../data/checks.ts'

/** How long a renamed service's names are kept for clients that do not declare that they use it. */
export const NAME_GRACE_MS = 600_000

interface NameUser {
  readonly client: Service
  /** False if the client has no `depends_on` entry, and is only suspected of using the names. */
  readonly isDeclared: boolean
}

/** Indexes the revisions that services still run, or may return to, but no longer declare. */
export class NameUsers {
  readonly #tx: ReadTx
  readonly #byDependency = new Map<string, Service>()
  readonly #byNetwork = new Map<string, Service[]>()

  constructor(tx: ReadTx, clients: readonly Service[]) {
    this.#tx = tx
    for (const client of clients) this.add(client)
  }

  add(client: Service): void {
    const tx = this.#tx
    const newest = client.retiring ? null : client.spec
    const revisions = [client.workingSpec, effectiveService(client).spec].flatMap(it => it ?? [])
    const declared = new Set(dependencyNames(newest))
    for (const name of revisions.flatMap(dependencyNames))
      if (!declared.has(name)) this.#byDependency.set(name, client)
    const outdated = [
      ...revisions
        .filter(spec => !newest || (spec !== newest && replacesTasks(spec, newest)))
        .map(({ task }) => task),
      ...tx
        .tasksOfService(client.id)
        .filter(task => holdsResources(task) && isDirty(task, client, tx.get('node', task.nodeId)))
        .map(({ spec }) => spec),
    ]
    for (const id of new Set(outdated.flatMap(task => task?.networks.map(it => it.target) ?? [])))
      addTo(this.#byNetwork, id, client)
  }

  /**
   * @param untilMs the end of the grace period. A rename that 0.5 began has none, and giving it one
   * would take a name from clients that still use it
   * @param mayUse selects the clients for which an outdated revision on the network is enough
   */
  find(
    names: readonly NetworkAlias[],
    untilMs: number | undefined,
    nowMs: number,
    mayUse: ((client: Service) => boolean) | undefined,
  ): NameUser | undefined {
    const [dependent] = names.flatMap(({ name }) => this.#byDependency.get(name) ?? [])
    if (dependent) return { client: dependent, isDeclared: true }
    if (!mayUse || (untilMs && nowMs >= untilMs)) return undefined
    const [client] = names.flatMap(it => this.#byNetwork.get(it.networkId)?.find(mayUse) ?? [])
    return client && { client, isDeclared: false }
  }
}

/** Returns the waits of those pruned services that have to keep running for their names. */
export function waitsForClients(
  tx: ReadTx,
  pruned: readonly Service[],
  clients: readonly Service[],
  nowMs: number,
): ReadonlyMap<Service, Wait> {
  const waits = new Map<Service, Wait>()
  if (pruned.length === 0) return waits
  const users = new NameUsers(tx, clients)
  const declared = clients.filter(({ retiring }) => !retiring)
  const adopted = new Set(declared.flatMap(dnsNamesOf).map(aliasKey))
  const addedVersion = declared
    .filter(each => !each.previousSpec && shouldKeepRunning(each))
    .reduce((newest, each) => Math.max(newest, stagedSpecVersion(each)), -1)
  // If a declared service has adopted a name, the pruned one must stop, or both would get clients.
  const open = new Set(pruned.filter(old => !dnsNamesOf(old).some(it => adopted.has(aliasKey(it)))))
  // A service that is kept needs its own dependencies, so this repeats until it keeps no more.
  for (let known = -1; known < waits.size;) {
    known = waits.size
    for (const old of open) {
      const { handedOver, namesUntilMs = 0 } = old.retirement ?? {}
      // If the deploy adds a service, this may be a rename that the client does not know about yet.
      // A worker is not kept, because it has no clients and must not run beside its successor.
      const mayBeRenamed = (handedOver || addedVersion >= 0) && acceptsConnections(tx, old)
      const isUnaware = (client: Service): boolean =>
        (client.previousSpec !== null || client.retiring === true) &&
        (handedOver === true || addedVersion >= stagedSpecVersion(client))
      const user = users.find(
        dnsNamesOf(old),
        namesUntilMs,
        nowMs,
        mayBeRenamed ? isUnaware : undefined,
      )
      if (!user) continue
      waits.set(old, clientWait(old, user.client, user.isDeclared ? 0 : namesUntilMs))
      users.add(old)
      open.delete(old)
    }
  }
  return waits
}

function clientWait(old: Service, client: Service, deadlineMs: number): Wait {
  const detail = deadlineMs ? `at most ${NAME_GRACE_MS / 60_000} minutes without depends_on` : ''
  const facts = { subject: nameOf(client), service: nameOf(old), detail, deadlineMs }
  return waitOf(WaitReason.WAIT_RETIREMENT_CLIENT, facts)
}

/** Whether a task of the service listens on a port, or its node has not reported that. */
export function acceptsConnections(tx: ReadTx, { id }: Service): boolean {
  return tx
    .tasksOfService(id)
    .some(task => isDesired(task) && task.status?.container?.listeners?.ports.length !== 0)
}

export function dnsNamesOf(service: Service): readonly NetworkAlias[] {
  const own = (effectiveService(service).spec?.task?.networks ?? []).flatMap(
    ({ target, aliases }) =>
      [nameOf(service), ...aliases].map(name => ({ networkId: target, name })),
  )
  return [...own, ...service.predecessors.flatMap(({ aliases }) => aliases)]
}

export const aliasKey = ({ networkId, name }: NetworkAlias): string => `${networkId} ${name}`

const stagedSpecVersion = ({ meta }: Service): number =>
  meta?.specVersion === SPEC_CHANGED ? Infinity : (meta?.specVersion ?? 0)

const dependencyNames = (spec: ServiceSpec | null): readonly string[] =>
  spec?.rollout?.dependsOn.map(({ service }) => service) ?? []
