// Bounds the memory of a lab host. The limit is set on the host's cgroup, which contains its
// engine, daemon and containers, so the kernel picks OOM victims among them as on a small machine.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cgroupMembers, memoryHierarchy, writeIfPresent } from './cgroups.ts'
import { LabError, messageOf } from './errors.ts'
import type { HostLayout } from './layout.ts'

const MIB = 2 ** 20

export interface HostMemory {
  /** Memory that is charged to the host and that the kernel cannot reclaim by dropping caches. */
  readonly residentBytes: number
  /** The number of OOM kills among the host's processes outside containers. */
  readonly systemKills: number
}

/**
 * Returns a command for the test images that leaks memory. It stops growing at `maxMiB`, so that it
 * cannot exhaust the real machine if it runs on a host without a limit.
 */
export function leakCommand({ maxMiB = 1024, mibPerSecond = 100 } = {}): string[] {
  const chunk = 's = "x"; for (i = 0; i < 20; i++) s = s s'
  const pause = `if (i % 10 == 0) system("sleep ${10 / mibPerSecond}")`
  const grow = `for (i = 1; i <= ${maxMiB}; i++) { kept[i] = s i; ${pause} }`
  return ['awk', `BEGIN { ${chunk}; ${grow}; system("sleep 1000000") }`]
}

/** @throws {LabError} if the kernel rejects the limit */
export function limitMemory(host: HostLayout, mib: number): void {
  applyLimit(host, mib)
  mkdirSync(host.dir, { recursive: true })
  writeFileSync(limitFile(host), String(mib))
  for (const file of memoryCgroupFiles(host))
    for (const pid of cgroupMembers(join(host.cgroup, 'system'))) writeIfPresent(file, String(pid))
}

/** Sets the host's limit again, because powering a host off removes its cgroup. */
export function restoreMemoryLimit(host: HostLayout): void {
  if (existsSync(limitFile(host))) applyLimit(host, Number(readFileSync(limitFile(host), 'utf8')))
}

/** Returns the files to write a PID to, so that the process counts towards the limit, if any. */
export function memoryCgroupFiles(host: HostLayout): readonly string[] {
  if (!existsSync(limitFile(host))) return []
  return [join(memoryHierarchy().mountPoint, host.cgroup, 'system/cgroup.procs')]
}

export function readMemory(host: HostLayout): HostMemory {
  const { mountPoint, version } = memoryHierarchy()
  const read = (file: string): string => readFileSync(join(mountPoint, host.cgroup, file), 'utf8')
  const field = (file: string, name: string): number =>
    Number(new RegExp(`^${name} (\\d+)`, 'm').exec(read(file))?.[1])
  const [usage, events, prefix] =
    version === 1 ? ['usage_in_bytes', 'oom_control', 'total_'] : ['current', 'events', '']
  const cached = (list: string): number => field('memory.stat', `${prefix}${list}_file`)
  return {
    residentBytes: Number(read(`memory.${usage}`)) - cached('active') - cached('inactive'),
    systemKills: field(`system/memory.${events}`, 'oom_kill'),
  }
}

function applyLimit(host: HostLayout, mib: number): void {
  const { mountPoint, version } = memoryHierarchy()
  const dir = join(mountPoint, host.cgroup)
  try {
    mkdirSync(join(dir, 'system'), { recursive: true })
    if (version === 2) writeFileSync(join(dir, 'cgroup.subtree_control'), '+memory')
    writeFileSync(join(dir, version === 1 ? 'memory.limit_in_bytes' : 'memory.max'), `${mib * MIB}`)
  } catch (error) {
    throw new LabError(`cannot limit ${host.name} to ${mib} MiB: ${messageOf(error)}`)
  }
  // Otherwise the host would use this machine's swap instead of running out of memory.
  for (const group of [dir, join(dir, 'system')])
    writeIfPresent(join(group, version === 1 ? 'memory.swappiness' : 'memory.swap.max'), '0')
}

function limitFile(host: HostLayout): string {
  return join(host.dir, 'memory-mib')
}
