// The scheduler and the fence cover only mounts that declare a volume exclusive, so any other
// writer is rejected.
import { MountType, type Service, type StandaloneContainer } from '../../../proto/index.ts'
import { claimsOf } from '../../../services/data/task-claims.ts'
import { labelledExclusive } from '../../../services/data/fencing.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { dataMounts } from '../mount-changes.ts'
import type { DataRisk } from '../risks.ts'
import { StatusError } from '../../../runtime/errors.ts'

interface VolumeWriter {
  readonly workload: Service | StandaloneContainer
  /** In lower case, with `{{slot}}` for the slot's number. */
  readonly volume: string
  readonly isExclusive: boolean
}

/**
 * Checks services that have just been written. Mounts that a service already had are accepted.
 * @param changed each service's earlier version, by ID
 */
export function exclusiveWriterRisks(
  tx: ReadTx,
  changed: ReadonlyMap<string, Service | undefined>,
): readonly DataRisk[] {
  const added = [...changed].flatMap(([id, before]) =>
    serviceWriters(tx.get('service', id)).filter(
      ({ volume, isExclusive }) =>
        !serviceWriters(before).some(
          old => old.volume === volume && old.isExclusive === isExclusive,
        ),
    ),
  )
  return risksOf(tx, added)
}

/** @throws StatusError FailedPrecondition */
export function checkContainerWriters(tx: ReadTx, container: StandaloneContainer): void {
  const [risk] = risksOf(tx, containerWriters(tx, container))
  if (risk) throw new StatusError('FailedPrecondition', risk.text)
}

function risksOf(tx: ReadTx, added: readonly VolumeWriter[]): readonly DataRisk[] {
  if (added.length === 0) return []
  const all = [
    ...tx
      .list('service')
      .filter(({ oneOff, rollout, retiring }) => !oneOff && !rollout?.hookOf && !retiring)
      .flatMap(serviceWriters),
    ...tx.list('container').flatMap(container => containerWriters(tx, container)),
  ]
  const byExclusivity = Map.groupBy(all, ({ isExclusive }) => isExclusive)
  return added.flatMap(({ workload, volume, isExclusive }) => {
    const other = byExclusivity
      .get(!isExclusive)
      ?.find(
        each =>
          each.workload.id !== workload.id &&
          (covers(volume, each.volume) || covers(each.volume, volume)),
      )?.workload
    if (!other) return []
    // The caller may not be allowed to view the other workload.
    const name = other.owner === workload.owner ? nameOf(other) : 'another service or container'
    const [holder, writer] = isExclusive ? [nameOf(workload), name] : [name, nameOf(workload)]
    return {
      service: nameOf(workload),
      kind: 'second-writer',
      text: `${holder} declares volume ${volume} as exclusive, but ${writer} could write to it at the same time; make that mount read-only or exclusive, or remove it`,
    }
  })
}

function covers(template: string, name: string): boolean {
  if (!template.includes('{{slot}}') || template === name) return template === name
  const slot = /^\d+/.exec(name.slice(template.indexOf('{{slot}}')))?.[0]
  return slot !== undefined && template.replaceAll('{{slot}}', slot) === name
}

function serviceWriters(workload: Service | undefined): readonly VolumeWriter[] {
  if (!workload) return []
  return dataMounts(workload.spec).flatMap(({ mount, location }) => {
    const { type, readOnly, volumeExclusive: isExclusive } = mount
    if (type !== MountType.VOLUME || (readOnly && !isExclusive)) return []
    const [volume = ''] = location
      .replace(/\{\{\s*\.Task\.Slot\s*\}\}/g, '{{slot}}')
      .toLowerCase()
      .split('/')
    return { workload, volume, isExclusive }
  })
}

function containerWriters(tx: ReadTx, workload: StandaloneContainer): readonly VolumeWriter[] {
  const task = tx.get('task', workload.taskId)
  if (!task) return []
  return claimsOf(task).flatMap(({ kind, name, writes }) => {
    const isExclusive = labelledExclusive(task).includes(name)
    return kind === 'named' && (isExclusive || writes)
      ? { workload, volume: name.toLowerCase(), isExclusive }
      : []
  })
}
