import { byId } from '../../runtime/collections.ts'
import type { Node, Service, Task } from '../../proto/index.ts'
import type { DockerFilters } from '../../services/docker/filters.ts'
import { imageText } from '../../services/format/image.ts'
import { naturalCompare } from '../../services/format/natural.ts'
import { servicePortsText } from '../../services/format/ports.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { modeName } from '../../services/service/service.ts'
import { isDesired, isServing } from '../../services/task/task.ts'
import { hasFailedRevision } from '../../services/release/working-revision.ts'
import { countReplicas } from '../../services/status/replicas.ts'
import { matchExact, matchPrefix, requireValidValues } from '../filters.ts'
import type { ListField } from '../output/list.ts'
import { shortId } from './lookup.ts'
import { autoscaleDetail, replicaDetail, replicasText } from './replicas.ts'
import { humanDuration } from '../../services/format/duration.ts'
import { nextRunMs } from '../../services/schedule/ticks.ts'

const MODES = ['replicated', 'global', 'replicated-job', 'global-job']
export const SERVICE_FILTERS = ['id', 'label', 'mode', 'name'] as const

export interface ServiceListRow {
  readonly service: Service
  readonly replicas: string
  /** Describes the autoscaling range, the tasks that are not running, and a job's next run. */
  readonly detail: string
  /** The images that serve, or else the spec's image. */
  readonly images: string
}

/** Builds the rows of `service ls`, sorted by name. */
export function serviceRows(
  services: readonly Service[],
  tasks: readonly Task[],
  nodes: readonly Node[],
  filters: DockerFilters,
  nowMs: number,
): readonly ServiceListRow[] {
  requireValidValues(filters, 'mode', MODES)
  const byService = Map.groupBy(tasks, task => task.serviceId)
  const nodesById = byId(nodes)
  return services
    .filter(
      service =>
        matchPrefix(filters, 'id', service.id) &&
        matchPrefix(filters, 'name', displayName(service)) &&
        matchExact(filters, 'mode', service.spec === null ? '' : modeName(service.spec)) &&
        filters.labels('label', service.spec?.annotations?.labels),
    )
    .toSorted((a, b) => naturalCompare(displayName(a), displayName(b)))
    .map(service => {
      const own = byService.get(service.id) ?? []
      const count = countReplicas(service, own, nodesById)
      const detail =
        autoscaleDetail(service) +
        replicaDetail(count, own, nodesById, nowMs) +
        (hasFailedRevision(service) ? ' (update failed)' : '') +
        nextRunText(service, nowMs)
      return {
        service,
        replicas: replicasText(service, count),
        detail,
        images: imagesOf(service, own),
      }
    })
}

function imagesOf(service: Service, tasks: readonly Task[]): string {
  const serving = tasks.filter(isDesired).filter(isServing)
  const images = new Set(serving.map(({ spec }) => imageOf(spec)))
  const wanted = imageOf(service.spec?.task)
  if (images.size === 0) return wanted
  const isPending = !images.has(wanted) && !hasFailedRevision(service)
  return [...images].toSorted().join(', ') + (isPending ? ` (${wanted} pending)` : '')
}

function imageOf(spec: Task['spec'] | undefined): string {
  return imageText(spec?.container?.image ?? '')
}

export function serviceFields(noTrunc: boolean): readonly ListField<ServiceListRow>[] {
  return [
    { name: 'ID', value: row => shortId(row.service.id, noTrunc) },
    { name: 'Name', value: row => displayName(row.service) },
    { name: 'Mode', value: row => (row.service.spec === null ? '' : modeName(row.service.spec)) },
    {
      name: 'Replicas',
      value: row => row.replicas,
      // Show the extra detail only in the table. Templates receive the value in Docker's format,
      // because scripts depend on that format.
      inTable: row => `${row.replicas}${row.detail}`,
    },
    { name: 'Image', value: row => imageOf(row.service.spec?.task), inTable: row => row.images },
    { name: 'Ports', value: row => servicePortsText(row.service.endpoint?.ports ?? []) },
  ]
}

/** Formats the next run, e.g. ` · next run in 3 hours`. Empty if there is no schedule. */
function nextRunText(service: Service, nowMs: number): string {
  const nextMs = nextRunMs(service)
  if (nextMs === undefined) return ''
  return ` · next run in ${humanDuration(Math.max(0, nextMs - nowMs)).toLowerCase()}`
}
