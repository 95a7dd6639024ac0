// Computes the names, addresses and directories of a lab. All functions are pure, except that the
// root directory comes from the environment.
import { join } from 'node:path'
import type { ClientBuild, EngineBuild } from './engine-build.ts'
import { LabError } from './errors.ts'

export const DEFAULT_LAB = 'skein'
export const CLIENT_HOST = 'hx'
const CLIENT_NUMBER = 100
const MAX_HOSTS = 99
/** Directory names that are already used in the lab root, and so cannot be lab names. */
const RESERVED_NAMES = ['cache', 'debian', 'engines']

export type FileSystem = 'ext4' | 'xfs' | 'btrfs'

/**
 * The options that were passed to `up`. They are stored in lab.json so that later processes can
 * attach to the lab.
 */
export interface LabRecord {
  readonly name: string
  /** First three octets of the lab's /24 subnet, such as `10.77.0`. */
  readonly subnet: string
  readonly hosts: number
  readonly liveRestore: boolean
  /** Engines to assign to the hosts, round-robin. If empty, the hosts run no engine. */
  readonly engines: readonly EngineBuild[]
  /**
   * The Docker CLI used on every host.
   * @default the CLI installed on this machine
   */
  readonly client?: ClientBuild | undefined
  readonly storageDriver: 'overlay2' | 'vfs'
  /** Set if each engine keeps its data on a separate disk of this size. */
  readonly engineDiskMiB?: number | undefined
  readonly engineFileSystem?: FileSystem | undefined
  /** Set if the hosts are virtual machines. The client host is always a namespace. */
  readonly vm?: MachineSettings | undefined
}

export interface MachineSettings {
  /** The directory that the machines boot from. */
  readonly image: string
  readonly accelerator: 'kvm' | 'tcg'
  /** Size of the separate disk for /var/lib/docker. */
  readonly engineDiskMiB: number
}

export interface HostLayout {
  readonly name: string
  readonly address: string
  readonly prefixLength: number
  readonly mac: string
  readonly dir: string
  /** Name of the host's cgroup, below the root of each hierarchy. */
  readonly cgroup: string
  /** The host's engine. Undefined for the client host `hx`. */
  readonly engine: EngineBuild | undefined
  readonly client: ClientBuild | undefined
}

export function labRoot(): string {
  return process.env['SKEIN_LAB_ROOT'] ?? '/var/lib/skein-lab'
}

export function labDir(name: string): string {
  return join(labRoot(), name)
}

export function recordFile(name: string): string {
  return join(labDir(name), 'lab.json')
}

/**
 * @throws {LabError} when a name or number cannot be used for namespaces, cgroups and directories
 */
export function checkRequest(name: string, hosts: number): void {
  if (!/^[a-z][a-z0-9-]{0,19}$/.test(name) || RESERVED_NAMES.includes(name)) {
    throw new LabError(
      `invalid lab name "${name}": must be 1 to 20 characters (a-z, 0-9 and "-"), start with a letter, and not be ${RESERVED_NAMES.join(' or ')}`,
    )
  }
  if (!Number.isInteger(hosts) || hosts < 1 || hosts > MAX_HOSTS) {
    throw new LabError(`invalid number of hosts ${hosts}: must be between 1 and ${MAX_HOSTS}`)
  }
}

/**
 * Returns the first three octets of a lab's default subnet. Labs have separate networks, so a hash
 * collision between two names is harmless.
 */
export function defaultSubnet(name: string): string {
  if (name === DEFAULT_LAB) return '10.77.0'
  return `10.77.${1 + (hash(name) % 254)}`
}

export function hostLayouts(record: LabRecord): readonly HostLayout[] {
  return Array.from({ length: record.hosts }, (_, i) =>
    layout(record, `h${i + 1}`, i + 1, record.engines[i % record.engines.length]),
  )
}

export function clientLayout(record: LabRecord): HostLayout {
  return layout(record, CLIENT_HOST, CLIENT_NUMBER, undefined)
}

/**
 * Returns the layout of the lab's network switch. Like a host, the switch has its own namespace,
 * but it has no IP address.
 */
export function switchLayout(record: LabRecord): HostLayout {
  return layout(record, 'sw', 0, undefined)
}

function layout(
  record: LabRecord,
  name: string,
  number: number,
  engine: EngineBuild | undefined,
): HostLayout {
  return {
    name,
    address: `${record.subnet}.${number}`,
    prefixLength: 24,
    mac: `02:5e:${hex(hash(record.name) % 256)}:00:00:${hex(number)}`,
    dir: join(labDir(record.name), name),
    cgroup: `${record.name}-${name}`,
    engine,
    client: record.client,
  }
}

function hash(text: string): number {
  let value = 2166136261
  for (const char of text) value = Math.imul(value ^ char.charCodeAt(0), 16777619) >>> 0
  return value
}

function hex(byte: number): string {
  return byte.toString(16).padStart(2, '0')
}
