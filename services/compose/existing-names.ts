// Releases that used log format 4 or earlier resolved some names differently from Compose: `name:
// MyApp` was not lowercased, and COMPOSE_PROJECT_NAME differed between files. Redeploying the same
// files must not start a second stack or mount empty volumes, so the old names are preserved if
// data already exists under them.
import {
  type MountInit,
  MountType,
  type Service,
  type ServiceSpecInit,
  type Volume,
} from '../../proto/index.ts'
import { unlessRejected } from './file/diagnostics.ts'
import { type ComposeOptions, type Stack, STACK_LABEL } from './stack.ts'
import { volumeName } from './x-skein/volumes.ts'

/** The services and volumes that exist in the cluster. */
export interface ClusterObjects {
  readonly services: readonly Service[]
  readonly volumes: readonly Volume[]
}

/** Reads the stack's files again with changed options. */
export type ReparseStack = (changes: Partial<ComposeOptions>) => Stack

/**
 * Returns the stack with its names replaced by those under which its data already exists. Adds a
 * warning for each existing name that is preserved.
 */
export function withExistingNames(
  read: Stack,
  cluster: ClusterObjects,
  reread: ReparseStack,
): Stack {
  const name = existingStackName(read, cluster)
  const named = name === read.name ? {} : { projectName: name }
  const stack = name === read.name ? read : reread(named)
  const keptSources = existingSources(stack, cluster, reread)
  const kept = keptSources.size === 0 ? stack : reread({ ...named, keptSources })
  const warnings = [...keptSources].map(
    ([source, existing]) =>
      `still using ${existing} because it holds the stack's data; Compose would use ${source}`,
  )
  if (name !== read.name)
    warnings.unshift(
      `stack ${name} already exists and keeps its name and volumes; Compose would name it ${read.name}`,
    )
  return { ...kept, warnings: [...warnings, ...kept.warnings] }
}

/**
 * Chooses between the stack name as written in the file and its normalized form. The written name
 * is used if that stack has services, or if it has volumes and the stack with the normalized name
 * has no services.
 */
function existingStackName({ name, writtenName }: Stack, cluster: ClusterObjects): string {
  if (writtenName === undefined) return name
  if (servicesOf(writtenName, cluster).length > 0) return writtenName
  if (servicesOf(name, cluster).length > 0) return name
  return hasVolumes(writtenName, cluster) ? writtenName : name
}

/**
 * Maps each mount source, as currently resolved from the compose files, to the existing volume or
 * host path that holds its data.
 */
function existingSources(
  stack: Stack,
  cluster: ClusterObjects,
  reread: ReparseStack,
): ReadonlyMap<string, string> {
  const kept = new Map<string, string>()
  const deployed = servicesOf(stack.name, cluster).flatMap(({ spec }) => mountsOf(spec))
  if (deployed.length === 0 && !hasVolumes(stack.name, cluster)) return kept
  const mounted = new Set(deployed.map(sourceOf))
  const sources = [...stack.services.values()].flatMap(mountsOf).map(sourceOf)
  if (sources.every(source => mounted.has(source))) return kept

  const legacy = legacyStack(reread, stack)
  const legacySources = new Set([...legacy.values()].flatMap(mountsOf).map(sourceOf))
  const stored = new Set(cluster.volumes.map(({ spec }) => spec?.annotations?.name))
  const exists = (source: string): boolean => stored.has(source) || stored.has(`${source}-1`)
  for (const [key, spec] of stack.services) {
    const before = new Map(mountsOf(legacy.get(key)).map(mount => [mount.target, mount]))
    for (const mount of mountsOf(spec)) {
      const earlier = before.get(mount.target)
      const source = sourceOf(mount)
      if (earlier === undefined || earlier.type !== mount.type) continue
      if (mounted.has(source) || legacySources.has(source)) continue
      const existing = sourceOf(earlier)
      if (mounted.has(existing) || (exists(existing) && !exists(source))) kept.set(source, existing)
    }
  }
  return kept
}

/**
 * Parses the services as earlier releases would have.
 * @returns an empty map if earlier releases would have rejected the files
 */
function legacyStack(reread: ReparseStack, { name }: Stack): Stack['services'] {
  const legacy = unlessRejected(() => reread({ legacy: true }))
  return legacy?.name === name ? legacy.services : new Map()
}

function servicesOf(stack: string, { services }: ClusterObjects): readonly Service[] {
  return services.filter(({ spec }) => spec?.annotations?.labels[STACK_LABEL] === stack)
}

function hasVolumes(stack: string, { volumes }: ClusterObjects): boolean {
  return volumes.some(({ spec }) => spec?.annotations?.labels[STACK_LABEL] === stack)
}

/** Returns the service's named-volume and host-path mounts. */
function mountsOf(spec: ServiceSpecInit | null | undefined): readonly MountInit[] {
  return (spec?.task?.container?.mounts ?? []).filter(
    ({ type, source }) => Boolean(source) && type !== MountType.IMAGE,
  )
}

function sourceOf({ source }: MountInit): string {
  return volumeName({ source: source ?? '' })
}
