// Release 0.5 inferred a group's arbiters from their names and commands, and stored nothing. A new
// leader records those groups, so that they keep their members. No spec or task changes.
// @see docs/design/groups.md#arbiters
import type { Service } from '../../proto/index.ts'
import {
  alikeServices,
  byOwner,
  runsSameProgram,
  SERVICES_MIN,
} from '../../services/group/group.ts'
import { groupSettings } from '../../services/group/settings.ts'
import { memberAddresses } from '../../services/task/identity.ts'
import { maxReplicas } from '../../services/service/service.ts'
import { byAge } from '../../services/task/task.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'

const ARBITER_COMMAND = /(?:^|[\s/])(?:mongod|--replSet)(?:[\s=]|$)/
/** Ends a service's name, or the value of a variable that selects its role. */
const ARBITER_NAME = /(?:arbiter|witness|tie-?breaker)[-_\d]*$/i

export function hasUnrecordedArbiters(tx: ReadTx): boolean {
  return recordedServices(tx).length > 0
}

export function recordArbiters(tx: Tx): void {
  for (const service of recordedServices(tx)) tx.update('service', service)
}

function recordedServices(tx: ReadTx): readonly Service[] {
  return byOwner(tx.list('service')).flatMap(services => {
    const candidates = services.filter(each => looksLikeArbiter(each) && wasMember(tx, each))
    if (candidates.length === 0) return []
    const alike = alikeServices(services)
    const grouped = alike.flatMap(each =>
      each.services.length < SERVICES_MIN ? [] : each.services,
    )
    const taken = new Set<Service>()
    return alike.flatMap(({ name, services: all }) => {
      const holders = all.filter(each => !taken.has(each))
      if (holders.length < 2 && !holders.some(hasReplicas)) return []
      const arbiters = candidates.filter(
        each =>
          !(taken.has(each) || grouped.includes(each) || holders.includes(each)) &&
          holders.some(holder => runsSameProgram(holder, each)),
      )
      const members = [...holders, ...arbiters]
      if (holders.length >= SERVICES_MIN || arbiters.length > 0)
        for (const member of members) taken.add(member)
      if (arbiters.length === 0) return []
      const id = holders.find(each => each.keptGroup)?.keptGroup?.id ?? members[0]?.id ?? ''
      return members.map(each => ({
        ...each,
        keptGroup: { id, name, isArbiter: arbiters.includes(each) },
      }))
    })
  })
}

function looksLikeArbiter(service: Service): boolean {
  const { spec, oneOff, retiring, keptGroup } = service
  if (spec?.mode !== 'replicated' || oneOff || retiring || keptGroup) return false
  if (groupSettings(spec).name !== undefined || spec.routes.length > 0 || hasReplicas(service))
    return false
  const { command = [], args = [], env = [] } = spec.task?.container ?? {}
  const roles = env.filter(entry => /^\w*(?:MODE|ROLE|TYPE)=/.test(entry))
  return (
    [...command, ...args].some(word => ARBITER_COMMAND.test(word)) ||
    [spec.annotations?.name ?? '', ...roles].some(name => ARBITER_NAME.test(name))
  )
}

/** Only a group's members are spared or keep an address, so a later arbiter has neither mark. */
function wasMember(tx: ReadTx, service: Service): boolean {
  const placed = tx.tasksOfService(service.id).filter(({ nodeId }) => nodeId !== '')
  const newest = placed.toSorted(byAge).at(-1)
  return newest ? newest.spared === true : memberAddresses(service).length > 0
}

function hasReplicas({ spec }: Service): boolean {
  return ((spec && maxReplicas(spec)) ?? 1) > 1
}
