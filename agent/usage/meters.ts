// Reads the kernel's usage counters for a container's cgroup and network namespace, and for the
// host.
import type { KernelFiles } from '../../runtime/kernel-files.ts'
import { trafficByDevice } from '../network/kernel/traffic.ts'

/** Cumulative resource usage. A value is NaN if it is unknown. */
export interface UsageReading {
  readonly cpuSeconds: number
  /** Memory currently in use. */
  readonly memoryBytes: number
  /** The part of `memoryBytes` that the kernel cannot reclaim by dropping caches. */
  readonly residentBytes: number
  readonly receivedBytes: number
  readonly sentBytes: number
  /**
   * Whether any interface, including loopback, has had traffic since the last reading. Undefined if
   * this is unknown.
   */
  readonly hasTraffic?: boolean
}

/**
 * Reads the counters. Returns undefined if they do not exist, for example because the container has
 * exited.
 */
export type Meter = () => UsageReading | undefined

const CGROUPS = '/sys/fs/cgroup'
/**
 * An idle container's memory usage and traffic counters are refreshed after this many samples (one
 * minute). They can change even while the container is idle, because the kernel may reclaim pages
 * or drop packets without waking the container's processes.
 */
const IDLE_READINGS = 12

/**
 * Creates the meter for a container. Returns undefined if the container's process is not visible to
 * the agent, for example if the engine runs in another PID namespace.
 */
export function containerMeter(
  files: KernelFiles,
  pid: number,
  containerId: string,
): Meter | undefined {
  const groups = groupsOf(files.read(`/proc/${pid}/cgroup`) ?? '', containerId)
  const read =
    groups.unified === undefined ? separate(files, groups) : unified(files, groups.unified)
  if (!read) return undefined
  if (!hasOwnNetwork(files, pid)) {
    return () => {
      const used = read()
      return used && { ...used, ...UNKNOWN_TRAFFIC }
    }
  }
  const traffic = whileRunning(containerTraffic(files, pid))
  let last: Traffic | undefined
  return () => {
    const used = read()
    if (!used) return undefined
    const now = traffic(used.cpuSeconds)
    const hasTraffic = now !== last
    last = now
    return { ...used, ...now, hasTraffic }
  }
}

/**
 * Whether the process has its own network namespace. With host networking, its counters would cover
 * the whole node.
 */
export function hasOwnNetwork(files: KernelFiles, pid: number): boolean {
  return files.link(`/proc/${pid}/ns/net`) !== files.link('/proc/self/ns/net')
}

/**
 * Creates the meter for the whole node.
 * @param device returns the name of the network interface to measure
 */
export function hostMeter(files: KernelFiles, device: () => string): Meter {
  return () => {
    const [, ...times] = (/^cpu .*/.exec(files.read('/proc/stat') ?? '')?.[0] ?? '').split(/ +/)
    // The fields are user, nice, system, idle, iowait, irq and softirq; see proc_stat(5).
    const busy = [0, 1, 2, 5, 6].reduce((sum, at) => sum + Number(times[at] ?? NaN), 0)
    const name = device()
    const memoryBytes = hostMemory(files).usedBytes
    return {
      cpuSeconds: busy / TICKS_PER_SECOND,
      memoryBytes,
      residentBytes: memoryBytes,
      ...trafficOf(name === '' ? undefined : files.read('/proc/self/net/dev'), name),
    }
  }
}

/** A value is NaN if it is unknown. */
export interface HostMemoryReading {
  readonly totalBytes: number
  /** What the kernel cannot reclaim by dropping caches. */
  readonly usedBytes: number
  readonly freeSwapBytes: number
}

export function hostMemory(files: KernelFiles): HostMemoryReading {
  const text = files.read('/proc/meminfo') ?? ''
  const totalBytes = 1_024 * field(text, 'MemTotal:')
  const usedBytes = totalBytes - 1_024 * field(text, 'MemAvailable:')
  // MemAvailable omits ZFS's cache (the ARC), although it shrinks to `c_min` on demand.
  const arc = files.read('/proc/spl/kstat/zfs/arcstats') ?? ''
  const arcBytes = Number(/^size +\d+ +(\d+)/m.exec(arc)?.[1])
  const spareBytes = arcBytes - Number(/^c_min +\d+ +(\d+)/m.exec(arc)?.[1])
  // In LXC, meminfo describes the container, and a larger cache can only be that of its host.
  const cachedBytes = spareBytes > 0 && arcBytes <= usedBytes ? spareBytes : 0
  return {
    totalBytes,
    usedBytes: usedBytes - cachedBytes,
    freeSwapBytes: 1_024 * field(text, 'SwapFree:'),
  }
}

/** Returns undefined if the container's process is not visible to the agent. */
export function memoryCgroupDir(
  files: KernelFiles,
  pid: number,
  containerId: string,
): string | undefined {
  const groups = groupsOf(files.read(`/proc/${pid}/cgroup`) ?? '', containerId)
  if (groups.memory !== undefined) return `${CGROUPS}/memory${groups.memory}`
  return groups.unified && `${CGROUPS}${groups.unified}`
}

/** USER_HZ, which is the same on all architectures that Docker Engine supports. */
const TICKS_PER_SECOND = 100

/** Paths of a container's control groups. */
interface Groups {
  /** The path in cgroup v2, which has only a single hierarchy. */
  readonly unified?: string
  readonly cpuacct?: string
  readonly memory?: string
}
type Used = Pick<UsageReading, 'cpuSeconds' | 'memoryBytes' | 'residentBytes'>

/**
 * Parses /proc/PID/cgroup. Paths are truncated after the container ID, because the process may be
 * in a child of the container's cgroup.
 */
function groupsOf(text: string, containerId: string): Groups {
  const groups: Record<string, string> = {}
  for (const [, controllers = '', path = ''] of text.matchAll(/^\d+:([^:]*):(.*)$/gm)) {
    const at = path.indexOf(containerId)
    if (at < 0) continue
    const end = path.indexOf('/', at)
    const group = end < 0 ? path : path.slice(0, end)
    for (const controller of controllers.split(',')) groups[controller || 'unified'] = group
  }
  // In cgroup hybrid mode, the controllers are in the v1 hierarchies and the unified (v2) hierarchy
  // has none.
  if (groups['memory'] !== undefined) delete groups['unified']
  return groups as Groups
}

function unified(files: KernelFiles, group: string): () => Used | undefined {
  const dir = `${CGROUPS}${group}`
  const memoryUsed = whileRunning(() =>
    withoutCache(files.read(`${dir}/memory.current`), files.read(`${dir}/memory.stat`), ''),
  )
  return () => {
    const cpu = files.read(`${dir}/cpu.stat`)
    if (cpu === undefined) return undefined
    return { cpuSeconds: field(cpu, 'usage_usec') / 1e6, ...memoryUsed(cpu) }
  }
}

function separate(
  files: KernelFiles,
  { cpuacct, memory }: Groups,
): (() => Used | undefined) | undefined {
  if (cpuacct === undefined || memory === undefined) return undefined
  const [cpuFile, dir] = [
    `${CGROUPS}/cpuacct${cpuacct}/cpuacct.usage`,
    `${CGROUPS}/memory${memory}`,
  ]
  const memoryUsed = whileRunning(() =>
    withoutCache(
      files.read(`${dir}/memory.usage_in_bytes`),
      files.read(`${dir}/memory.stat`),
      'total_',
    ),
  )
  return () => {
    const cpu = files.read(cpuFile)
    return cpu === undefined ? undefined : { cpuSeconds: Number(cpu) / 1e9, ...memoryUsed(cpu) }
  }
}

/**
 * Wraps `read` so that it is called again only if the container's CPU time has changed. Sleeping
 * processes neither allocate memory nor send data, and most containers on a node are idle.
 */
function whileRunning<T>(read: () => T): (cpu: string | number) => T {
  let last: { readonly cpu: string | number; readonly value: T } | undefined
  let left = 0
  return cpu => {
    left -= 1
    if (last?.cpu === cpu && left > 0) return last.value
    left = IDLE_READINGS
    last = { cpu, value: read() }
    return last.value
  }
}

/**
 * Subtracts the inactive page cache from memory usage, as `docker stats` does, and all other
 * reclaimable memory for `residentBytes`.
 * @param prefix the prefix of the fields in `stat` that include child cgroups
 */
function withoutCache(usage = 'NaN', stat = '', prefix: string): Omit<Used, 'cpuSeconds'> {
  const memoryBytes = Number(usage) - field(stat, `${prefix}inactive_file`)
  const cached = (field(stat, `${prefix}active_file`) || 0) + (field(stat, 'slab_reclaimable') || 0)
  return { memoryBytes, residentBytes: memoryBytes - cached }
}

/** Returns the number that follows `name` at the start of a line. */
function field(text: string, name: string): number {
  const at = text.startsWith(name) ? 0 : text.indexOf(`\n${name}`)
  return at < 0 ? NaN : Number.parseInt(text.slice(text.indexOf(' ', at)), 10)
}

type Traffic = Pick<UsageReading, 'receivedBytes' | 'sentBytes'>
const UNKNOWN_TRAFFIC: Traffic = { receivedBytes: NaN, sentBytes: NaN }

/**
 * Returns a function that reads a container's traffic counters. It returns the same object each
 * time until a counter changes.
 */
function containerTraffic(files: KernelFiles, pid: number): () => Traffic {
  let last: string | undefined
  let traffic = UNKNOWN_TRAFFIC
  return () => {
    const text = files.read(`/proc/${pid}/net/dev`)
    if (text === undefined || text !== last) traffic = trafficOf(text)
    last = text
    return traffic
  }
}

/**
 * Parses /proc/net/dev and returns the byte counts of the interface `only`, or by default the
 * totals of all interfaces except loopback.
 */
function trafficOf(text: string | undefined, only = ''): Traffic {
  if (text === undefined) return UNKNOWN_TRAFFIC
  const traffic = { receivedBytes: 0, sentBytes: 0 }
  for (const [name, { receiveBytes, transmitBytes }] of trafficByDevice(text)) {
    if (only === '' ? name === 'lo' : name !== only) continue
    traffic.receivedBytes += receiveBytes
    traffic.sentBytes += transmitBytes
  }
  return traffic
}
