// Implements `volumes_from`: resolves the mounts that a service inherits and names the anonymous
// volumes among them.
import { hash } from 'node:crypto'
import { type MountInit, MountType } from '../../../proto/index.ts'
import type { ComposeContext } from '../context.ts'
import { containerPath } from '../reader/path.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { ANONYMOUS_LABEL, serviceName, STACK_LABEL } from '../stack.ts'
import { serviceOf } from './container-name.ts'

/** An entry of `volumes:`. */
export interface VolumeEntry {
  readonly item: ComposeReader
  /** The service that declares the entry. */
  readonly owner: string
  /** Forces a read-only mount, regardless of the volume's own options. */
  readonly readOnly: boolean
}

/**
 * Returns the service's `volumes:` entries, followed by those it inherits directly or indirectly.
 * If two entries have the same target, the service's own entry takes precedence, then the entry
 * from the service that is listed last.
 */
export function volumeEntries(
  name: string,
  service: ComposeReader,
  context: ComposeContext,
): readonly VolumeEntry[] {
  const own = entriesOf(name, service, false)
  if (!service.has('volumes_from')) return own
  const targets = new Set(own.map(({ item }) => targetOf(item)))
  const visited = new Set([name])
  const groups: (readonly VolumeEntry[])[] = []
  const stack = sourcesOf(service, context)
  for (const { from, kind, name: requested, owner } of stack)
    if (owner === undefined) from.reportError(`${kind} "${requested}" not found`)
    else if (!hasVolumes(context.services?.get(owner)))
      from.warn(
        `service "${owner}" has no volumes; to share a VOLUME from its image, list the path in that service's "volumes" section`,
      )
  for (let next = stack.pop(); next; next = stack.pop()) {
    const { owner, readOnly } = next
    if (owner === undefined || visited.has(owner)) continue
    visited.add(owner)
    const other = context.services?.get(owner)
    const entries = entriesOf(owner, other, readOnly).filter(
      ({ item }) => !targets.has(targetOf(item)),
    )
    for (const { item } of entries) targets.add(targetOf(item))
    groups.push(entries)
    for (const each of sourcesOf(other, context))
      stack.push({ ...each, readOnly: readOnly || each.readOnly })
  }
  return [...own, ...groups.reverse().flat()]
}

/** Returns the services whose volumes are inherited by another service through `volumes_from`. */
export function volumesFromSources(services: ComposeReader | undefined): ReadonlySet<string> {
  const sources = (services?.entries() ?? []).flatMap(([, service]) =>
    sourcesOf(service, { services }),
  )
  return new Set(sources.flatMap(({ owner }) => owner ?? []))
}

/**
 * Gives a stack-level name to an anonymous volume that several services share. As in Compose, each
 * replica of the owning service has a separate volume, and the other services mount the first
 * replica's volume.
 * @param name the service that mounts the volume
 */
export function nameSharedVolume(
  mount: MountInit,
  name: string,
  { owner }: VolumeEntry,
  context: ComposeContext,
): MountInit {
  if (mount.type !== MountType.VOLUME || mount.source || !context.volumesFromSources.has(owner))
    return mount
  const { stack, services } = context
  const service = serviceName(stack, owner)
  const digest = hash('sha256', mount.target ?? '').slice(0, 8)
  const slot = name === owner && hasReplicas(services?.get(owner)) ? '{{.Task.Slot}}' : '1'
  return {
    ...mount,
    source: `${service}-${digest}-${slot}`,
    volumeLabels: { [STACK_LABEL]: stack, [ANONYMOUS_LABEL]: service },
    // Only the owning service's image populates the new volume, regardless of which container is
    // created first.
    ...(name !== owner && { volumeNoCopy: true }),
  }
}

interface Source {
  readonly from: ComposeReader
  readonly kind: 'container' | 'service'
  readonly name: string
  /** The service that the entry refers to, or undefined if the file has no such service. */
  readonly owner: string | undefined
  readonly readOnly: boolean
}

/**
 * Parses `volumes_from` entries of the form `[container:]NAME[:ro]`. Malformed entries are reported
 * when their service is read.
 */
function sourcesOf(
  service: ComposeReader | undefined,
  { services }: Pick<ComposeContext, 'services'>,
): Source[] {
  return itemsOf(service, 'volumes_from').map(from => {
    const text = from.isMap || from.isList ? '' : from.text()
    const [, container, name = '', mode] = /^(container:)?([^:]*)(?::(.*))?$/.exec(text) ?? []
    const key = container === undefined ? name : serviceOf(name, services)
    const owner = key !== undefined && services?.has(key) === true ? key : undefined
    return { from, kind: container ? 'container' : 'service', name, owner, readOnly: mode === 'ro' }
  })
}

function entriesOf(
  owner: string,
  service: ComposeReader | undefined,
  readOnly: boolean,
): readonly VolumeEntry[] {
  return (service?.get('volumes')?.items() ?? []).map(item => ({ item, owner, readOnly }))
}

function itemsOf(service: ComposeReader | undefined, key: string): readonly ComposeReader[] {
  const list = service?.peek(key)
  return list?.attempt<readonly ComposeReader[]>([], () => list.items()) ?? []
}

function hasVolumes(service: ComposeReader | undefined): boolean {
  return itemsOf(service, 'volumes').length + itemsOf(service, 'volumes_from').length > 0
}

function targetOf(item: ComposeReader): string {
  if (item.isMap) return containerPath(item.get('target')?.text() ?? '')
  const [first = '', second] = item.text().split(/:(?![^{]*\}\})/)
  return containerPath(second ?? first)
}

function hasReplicas(service: ComposeReader | undefined): boolean {
  const count = service?.get('deploy')?.get('replicas') ?? service?.get('scale')
  return Number(count?.text() ?? 1) > 1
}
