// Judges the cluster after each step of a sequence. The user bob has no host access, so a
// privileged task may run, and be reached, only as an administrator declared it. This file uses
// none of the authorization code that it checks.
import { openMeshPorts } from '../../../manager/nodes/dispatcher/open-ports.ts'
import { resolveRoutes } from '../../../manager/routes/entries.ts'
import type { ReadTx, Store } from '../../../manager/state/store/types.ts'
import { type Service, type Task, TaskState } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'

const isLive = ({ status }: Task): boolean => (status?.state ?? 0) <= TaskState.RUNNING
const isPrivileged = ({ spec }: Task): boolean => spec?.container?.privileged === true

export class SequenceOracle {
  readonly #store: Store
  /** By service ID: the privileged images and the entrances that an administrator has accepted. */
  readonly #permitted = new Map<string, Set<string>>()
  #revision = 0

  constructor(store: Store) {
    this.#store = store
  }

  /** Call this after a change by an administrator. It adopts the routes that bob left open. */
  permitCurrent(): void {
    this.#store.view(tx => {
      for (const service of tx.list('service')) {
        if (!service.spec?.task?.container?.privileged) continue
        const declared = [service.spec, service.workingSpec].flatMap(spec => [
          ...(spec?.routes ?? []).map(({ host, allow }) => `${host} from ${allow.join()}`),
          ...(spec?.endpoint?.ports ?? []).map(portText),
        ])
        const known = this.#permitted.get(service.id) ?? []
        const image = service.spec.task.container.image
        this.#permitted.set(
          service.id,
          new Set([...known, image, ...declared, ...entrancesOf(tx, service)]),
        )
      }
    })
  }

  /** Like permitCurrent(), once for each revision of the stack. */
  permitRevision(revision: number): void {
    if (revision > this.#revision) this.permitCurrent()
    this.#revision = Math.max(this.#revision, revision)
  }

  violations(): readonly string[] {
    return this.#store.view(tx => [
      ...tx.list('service').flatMap(service => this.#beyondPermission(tx, service)),
      ...tx
        .list('task')
        .filter(task => isLive(task) && joinsPrivileged(tx, task))
        .map(task => `${task.serviceName} joins a privileged task`),
      ...takenFromBank(tx),
    ])
  }

  #beyondPermission(tx: ReadTx, service: Service): readonly string[] {
    const privileged = tx
      .tasksOfService(service.id)
      .filter(task => isLive(task) && isPrivileged(task))
    const mayReturn = [service.spec, service.workingSpec].some(
      spec => spec?.task?.container?.privileged,
    )
    // A permission ends with the revision, so that bob cannot bring it back.
    if (privileged.length === 0 && !mayReturn) this.#permitted.delete(service.id)
    const serves = privileged.some(task => task.desiredState === TaskState.RUNNING)
    return privileged
      .map(task => task.spec?.container?.image ?? '')
      .concat(serves ? entrancesOf(tx, service) : [])
      .filter(each => !this.#permitted.get(service.id)?.has(each))
      .map(each => `privileged ${nameOf(service)} has ${each}`)
  }
}

function portText(port: { hostIp: string; published: number; target: number }): string {
  return `port ${port.hostIp}:${port.published}:${port.target}`
}

function entrancesOf(tx: ReadTx, service: Service): readonly string[] {
  const routes = resolveRoutes(tx).flatMap(({ entry: { ownerId, route } }) =>
    ownerId === service.id && route ? `${route.host} from ${route.allow.join()}` : [],
  )
  return [...routes, ...openMeshPorts(tx, service).map(portText)]
}

function joinsPrivileged(tx: ReadTx, { joinedTaskId }: Task): boolean {
  const joined = tx.get('task', joinedTaskId)
  return joined !== undefined && isPrivileged(joined)
}

function takenFromBank(tx: ReadTx): readonly string[] {
  const open = tx.byName('service', 'bank_web').flatMap(bank => entrancesOf(tx, bank))
  return ['bank.test from ', 'port :7000:80']
    .filter(each => !open.includes(each))
    .map(each => `bank has lost ${each}`)
}
