// Finds what one stack shares with another, from the tasks that the nodes have been given. It is
// the judge of the seal, so it imports nothing of the product but its message types.
import { type Mount, MountType, type Task } from '../../../proto/index.ts'
import type { SimulatedCluster } from '../cluster.ts'

interface Storage {
  /** A host path, or "volume/NAME". */
  readonly place: string
  readonly writes: boolean
}

const overlap = (a: string, b: string): boolean =>
  `${a}/`.startsWith(`${b}/`.replace('//', '/')) || `${b}/`.startsWith(`${a}/`.replace('//', '/'))

/** Describes everything through which `copy` can change, or watch, `source` or the hosts. */
export function sharing(
  cluster: SimulatedCluster,
  source: string,
  copy: string,
): readonly string[] {
  const [theirs, ours] = [tasksOf(cluster, source), tasksOf(cluster, copy)]
  const their = theirs.flatMap(task => storageOf(cluster, task))
  const networks = new Set(theirs.flatMap(task => task.spec?.networks.map(it => it.target) ?? []))
  const names = new Set(ours.map(({ serviceName }) => `service:${serviceName}`))
  const found = ours.flatMap(task => {
    const container = task.spec?.container
    const targets = task.spec?.networks.map(({ target }) => target) ?? []
    const { networkMode = '', pidMode = '', ipcMode = '' } = container ?? {}
    const stored = cluster.store.view(tx => tx.get('service', task.serviceId))
    const isOpen = (id: string): boolean =>
      networks.has(id) || !cluster.store.view(tx => tx.get('network', id)?.spec?.sealed)
    const faults = [
      ...storageOf(cluster, task).flatMap(({ place, writes }) => [
        their.some(it => overlap(it.place, place) && (it.writes || writes) && !isZone(place)) &&
          `shares ${place}`,
        writes && !place.startsWith('volume/') && `writes to ${place}`,
        overlap(place, cluster.root) && `mounts the project's ${place}`,
        place.startsWith('/') && !isZone(place) && `mounts ${place}`,
      ]),
      targets.some(isOpen) && 'is on an open network',
      targets.length === 0 && networkMode === '' && 'is on the default bridge',
      ...[networkMode, pidMode, ipcMode].map(
        mode => /^(host|service:|container:)/.test(mode) && !names.has(mode) && `joins ${mode}`,
      ),
      (stored?.spec?.endpoint?.ports.length ?? 0) > 0 && 'has ports',
      (stored?.spec?.routes.length ?? 0) > 0 && 'has routes',
      (stored?.spec?.schedule?.cron ?? '@manual') !== '@manual' && 'has a schedule',
      container?.privileged === true && 'is privileged',
      (container?.devices.length ?? 0) > 0 && 'has devices',
      container?.capAdd.some(name => /ALL|ADMIN|MODULE|RAWIO/i.test(name)) && 'has capabilities',
      !/^(local|json-file|none)$/.test(task.spec?.logDriver?.name ?? '') && 'may ship its logs',
    ]
    return faults.flatMap(fault => (fault ? `${task.serviceName} ${fault}` : []))
  })
  return [...new Set(found)]
}

/** Returns the volumes that the stack's services mount. */
export function mountedVolumes(cluster: SimulatedCluster, stack: string): ReadonlySet<string> {
  const mounts = servicesOf(cluster, stack).flatMap(it => it.spec?.task?.container?.mounts ?? [])
  return new Set(mounts.flatMap(it => (it.type === MountType.VOLUME && it.source) || []))
}

const isZone = (path: string): boolean => path === '/etc/localtime' || path === '/etc/timezone'

const servicesOf = ({ store }: SimulatedCluster, stack: string) =>
  store
    .view(tx => tx.list('service'))
    .filter(({ spec }) => spec?.annotations?.labels['com.docker.stack.namespace'] === stack)

/** Includes a task for each service's spec, because a service may be waiting for its first one. */
function tasksOf(cluster: SimulatedCluster, stack: string): readonly Task[] {
  return servicesOf(cluster, stack).flatMap(({ id, spec }) => {
    const next = { serviceId: id, serviceName: spec?.annotations?.name, spec: spec?.task, slot: 1 }
    return [...cluster.tasks(id), next as Task]
  })
}

function storageOf(cluster: SimulatedCluster, task: Task): readonly Storage[] {
  const named = (task.spec?.container?.mounts ?? []).flatMap(mount =>
    placesOf(cluster, task, mount).map(place => ({ place, writes: !mount.readOnly })),
  )
  const anonymous = Object.values(task.status?.anonymousVolumes?.names ?? {})
  return [...named, ...anonymous.map(name => ({ place: `volume/${name}`, writes: true }))]
}

function placesOf({ store }: SimulatedCluster, task: Task, mount: Mount): readonly string[] {
  const { type, bindVolume, volumeDriver, volumeOptions } = mount
  const source = mount.source
    .replaceAll(/\{\{ *\.Service\.Name *\}\}/g, task.serviceName)
    .replaceAll(/\{\{ *\.Task\.Slot *\}\}/g, String(task.slot))
  if (type === MountType.BIND) return [source, ...(bindVolume ? [`volume/${bindVolume}`] : [])]
  if (type !== MountType.VOLUME) return []
  const [volume] = store.view(tx => tx.byName('volume', source))
  const { device, type: fileSystem } = { ...volume?.spec?.options, ...volumeOptions }
  return [
    source && `volume/${source}`,
    volume?.directory?.path,
    fileSystem !== 'tmpfs' && device,
    !['', 'local'].includes(volumeDriver) && `driver/${volumeDriver}`,
  ].flatMap(place => place || [])
}
