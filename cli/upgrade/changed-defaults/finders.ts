// Helpers of the table: lists of the objects that pass a test, and the longer tests.
import type { Port, ServiceSpec, TaskSpec, VolumeBackup, WebRoute } from '../../../proto/index.ts'
import { backupsOf } from '../../../services/backup/destinations.ts'
import { isRemoteLocation, parseTargetReference } from '../../../services/backup/repository.ts'
import { holdsDatabase, runsDatabase, storedRecords } from '../../../services/data/databases.ts'
import { isSystemPath } from '../../../services/data/host-path.ts'
import { hasKeptVolumes } from '../../../services/data/kept-volumes.ts'
import { namesText } from '../../../services/format/counted.ts'
import { displayName, findByIdOrName, nameOf } from '../../../services/kinds/object-names.ts'
import { stepsOf } from '../../../services/release/pre-start.ts'
import { writtenVolumes } from '../../../services/task/shutdown.ts'
import type { DeployedService, DeployedStack, UpgradeFacts } from './facts.ts'
import type { HostFacts } from './hosts.ts'

export type Finder = (facts: UpgradeFacts) => readonly string[]
/** An object passes if the result is truthy. */
type ObjectTest<T> = (object: T, facts: UpgradeFacts) => unknown

/** A service or a standalone container. */
interface Workload {
  readonly task: TaskSpec | null
  readonly ports: readonly Port[]
  readonly routes: readonly WebRoute[]
}

export function services(test: ObjectTest<DeployedService>): Finder {
  return facts =>
    facts.services
      .filter(each => test(each, facts))
      .map(each => `service ${nameOf(each)}`)
      .toSorted()
}

export function workloads(test: ObjectTest<Workload>): Finder {
  return facts => [
    ...services(({ spec }) => test({ ...spec, ports: spec.endpoint?.ports ?? [] }, facts))(facts),
    ...facts.containers
      .filter(({ spec }) => spec && test(spec, facts))
      .map(each => `container ${nameOf(each)}`)
      .toSorted(),
  ]
}

export function stacks(test: ObjectTest<DeployedStack>): Finder {
  return facts =>
    facts.stacks
      .filter(each => test(each, facts))
      .map(each => `stack ${nameOf(each)}`)
      .toSorted()
}

/** Finds the volumes that have such a backup destination. */
export function backups(test: ObjectTest<VolumeBackup>): Finder {
  return facts =>
    facts.volumes
      .filter(volume => backupsOf(volume).some(each => test(each, facts)))
      .map(volume => `volume ${displayName(volume)}`)
      .toSorted()
}

/** Lists each value once, with the hosts that have it. */
export function byHost(valuesOf: (host: HostFacts) => readonly string[]): Finder {
  return ({ hosts }) => {
    const names = new Map<string, string[]>()
    for (const host of hosts)
      for (const value of valuesOf(host)) names.getOrInsert(value, []).push(host.name)
    return [...names].map(([value, on]) => `${value} (on ${namesText(on)})`)
  }
}

export const isFileKnown = ({ file, errors }: DeployedStack): boolean => Boolean(file ?? errors)

export const lacksAddress = ({ hostIp }: Port): boolean => hostIp === ''

export function hasOnlyInternalNetworks(task: TaskSpec | null, facts: UpgradeFacts): boolean {
  const used = task?.networks.map(({ target }) => findByIdOrName(facts.networks, target)) ?? []
  return used.length > 0 && used.every(network => network?.spec?.internal)
}

export function hasData(service: DeployedService): boolean {
  const written = writtenVolumes({ spec: service.spec.task })
  return written.some(source => !isSystemPath(source)) || hasKeptVolumes(service)
}

export function isDatabase({ id, spec: { task } }: DeployedService, facts: UpgradeFacts): boolean {
  const reader = {
    byName: (_: unknown, name: string) => facts.volumes.filter(each => nameOf(each) === name),
    get: () => undefined,
    list: () => facts.services,
  }
  const records = storedRecords(reader, id)
  const mounts = task?.container?.mounts ?? []
  return runsDatabase({ spec: task }) || mounts.some(mount => holdsDatabase(task, mount, records))
}

/** Whether a step gets a setting from its service that it did not get in the previous release. */
export function stepsInherit(spec: ServiceSpec): boolean {
  const own = spec.task?.container
  if (!own) return false
  return stepsOf(spec).some(
    step =>
      own.command.length + own.capDrop.length > 0 ||
      own.readOnly ||
      (own.privileged && !step.privileged) ||
      (own.args.length > 0 && step.command.length === 0) ||
      (own.user !== '' && step.user === '' && step.image !== undefined),
  )
}

/** Returns a remote destination's secret, or '' if it has none. Undefined for any other. */
export function remoteSecret(backup: VolumeBackup, { targets }: UpgradeFacts): string | undefined {
  const target = targets.find(
    ({ name }) => name === parseTargetReference(backup.repository)?.target,
  )
  if (!isRemoteLocation((target ?? backup).repository)) return undefined
  return target ? target.secretId : backup.secret
}
