// Port allocation for standalone containers. As in Docker Engine, only a running container occupies
// its ports, because clients often create a new container before they stop the old one.
import {
  type Port,
  type PortRange,
  PublishMode,
  type StandaloneContainer,
  type StandaloneContainerSpec,
} from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { PortSet } from '../../services/net/port.ts'
import type { ReadTx } from '../state/store/types.ts'
import {
  DYNAMIC_PORT_MAX,
  DYNAMIC_PORT_MIN,
  holdsPorts,
  unavailablePorts,
  portsOfServices,
  resolvePorts,
} from './ports.ts'
import { skeinPorts } from './node-ports.ts'

/**
 * Returns the ports of a new container, with a number chosen for each port range. The container
 * keeps these numbers when it starts, unless another container is using them by then.
 * @throws StatusError InvalidArgument if a range does not refer to a port, ResourceExhausted if the
 * cluster has no free port
 */
export function portsForNewContainer(
  tx: ReadTx,
  { ports }: StandaloneContainerSpec,
  ranges: readonly PortRange[],
): Pick<StandaloneContainerSpec, 'portRanges' | 'ports'> {
  const wrong = ranges.find(({ place }) => !ports[place])
  if (wrong)
    throw new StatusError(
      'InvalidArgument',
      `port range ${wrong.first}-${wrong.last} does not refer to any of the container's published ports`,
    )
  const others = unavailablePorts(tx, '')
  const ranged = resolveRanges(ports, ranges, others.taken)
  const open = ranged.flatMap(({ published, mode }, place) =>
    published === 0 && mode !== PublishMode.HOST
      ? [{ place, first: DYNAMIC_PORT_MIN, last: DYNAMIC_PORT_MAX }]
      : [],
  )
  return { ports: resolvePorts(ranged, [], others), portRanges: [...ranges, ...open] }
}

/**
 * Returns the ports for a container that is starting.
 * @param nowMs wall-clock time
 * @throws StatusError AlreadyExists, with Docker Engine's message, if another container or a
 * service is using one of the ports
 */
export function portsAtStart(
  tx: ReadTx,
  container: StandaloneContainer,
  nowMs: number,
): readonly Port[] {
  const { ports, portRanges } = container.spec ?? { ports: [], portRanges: [] }
  const taken = portsInUse(tx, container, nowMs)
  const chosen = resolveRanges(ports, portRanges, taken)
  requireFreePorts(chosen, taken)
  return chosen
}

function portsInUse(tx: ReadTx, { id }: StandaloneContainer, nowMs: number): PortSet {
  const running = tx
    .list('container')
    .filter(other => other.id !== id && holdsPorts(other, tx.get('task', other.taskId), nowMs))
  return new PortSet([
    ...portsOfServices(tx, ''),
    ...skeinPorts(tx),
    ...running.flatMap(({ spec }) => spec?.ports ?? []),
  ])
}

/**
 * Picks another number for each port that is in use and has a range. Falls back to the first port
 * of the range if the range is exhausted.
 */
function resolveRanges(
  ports: readonly Port[],
  ranges: readonly PortRange[],
  taken: PortSet,
): readonly Port[] {
  const byIndex = new Map(ranges.map(range => [range.place, range]))
  const own = new PortSet(ports.filter((_port, place) => !byIndex.has(place)))
  return ports.map((port, place) => {
    const range = byIndex.get(place)
    if (!range) return port
    const isFree = (published: number): boolean =>
      !taken.has({ ...port, published }) && !own.has({ ...port, published })
    const isKept = port.published !== 0 && isFree(port.published)
    const chosen = { ...port, published: isKept ? port.published : firstFree(range, isFree) }
    own.add(chosen)
    return chosen
  })
}

function firstFree({ first, last }: PortRange, isFree: (port: number) => boolean): number {
  for (let published = first; published <= last; published++)
    if (isFree(published)) return published
  return first
}

/**
 * @throws StatusError AlreadyExists if a port is in use, or if the container publishes the same
 * port twice
 */
function requireFreePorts(ports: readonly Port[], taken: PortSet): void {
  const own = new PortSet()
  for (const port of ports) {
    if (taken.has(port) || own.has(port))
      throw new StatusError(
        'AlreadyExists',
        `Bind for ${port.hostIp || '0.0.0.0'}:${port.published} failed: port is already allocated`,
      )
    own.add(port)
  }
}
