// The kernel files from which an agent reads the usage of its host and containers.
import type { Clock } from '../../runtime/clock.ts'
import type { KernelFiles } from '../../runtime/kernel-files.ts'

export interface FakeUsage {
  readonly memoryBytes: number
  readonly cpus?: number
  /** Active page cache, in addition to `memoryBytes`. */
  readonly cacheBytes?: number
}

export interface FakeHost {
  readonly bootId: string
  /** The running containers, by ID. They all claim to have process ID 1. */
  containers(): ReadonlyMap<string, FakeUsage>
  outside(): FakeUsage
}

const TOTAL_KIB = 2 ** 30

/** Each read of `/proc/stat` starts a sample, and adds the CPU time used since the previous one. */
export function fakeKernel(clock: Pick<Clock, 'monotonic'>, host: FakeHost): KernelFiles {
  let files = new Map([['/proc/sys/kernel/random/boot_id', `${host.bootId}\n`]])
  let seconds = new Map<string, number>()
  let hostSeconds = 0
  let sampledMs = clock.monotonic()
  const sample = (): void => {
    const elapsed = (clock.monotonic() - sampledMs) / 1_000
    sampledMs = clock.monotonic()
    const [containers, outside, before] = [host.containers(), host.outside(), seconds]
    files = new Map()
    seconds = new Map()
    let usedBytes = outside.memoryBytes
    hostSeconds += (outside.cpus ?? 0) * elapsed
    for (const [id, { memoryBytes, cpus = 0, cacheBytes = 0 }] of containers) {
      const total = (before.get(id) ?? 0) + cpus * elapsed
      seconds.set(id, total)
      hostSeconds += cpus * elapsed
      usedBytes += memoryBytes
      files
        .set(`/sys/fs/cgroup/${id}/cpu.stat`, `usage_usec ${Math.round(total * 1e6)}\n`)
        .set(`/sys/fs/cgroup/${id}/memory.current`, `${Math.round(memoryBytes + cacheBytes)}\n`)
        .set(`/sys/fs/cgroup/${id}/memory.stat`, `inactive_file 0\nactive_file ${cacheBytes}\n`)
    }
    // The agent uses the last line that contains the container's ID, which may be part of another.
    const ids = [...containers.keys()].sort((a, b) => b.length - a.length)
    const availableKib = TOTAL_KIB - Math.round(usedBytes / 1_024)
    files
      .set('/proc/1/cgroup', ids.map(id => `0::/${id}\n`).join(''))
      .set('/proc/stat', `cpu  ${Math.round(hostSeconds * 100)} 0 0 0 0 0 0\n`)
      .set('/proc/meminfo', `MemTotal: ${TOTAL_KIB} kB\nMemAvailable: ${availableKib} kB\n`)
  }
  return {
    read(path) {
      if (path === '/proc/stat') sample()
      return files.get(path)
    },
    link: () => undefined,
  }
}
