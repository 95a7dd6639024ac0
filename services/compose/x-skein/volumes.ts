import { type Mount, type MountInit, MountType, VolumeLocality } from '../../../proto/index.ts'
import { LOCALITIES } from '../../docker/swarm/enum-names.ts'
import { normalPath } from '../../data/host-path.ts'
import { isTemplate } from '../../template/parser.ts'
import { keys } from '../key-support.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { mountsOf, withContainer } from '../stack.ts'
import { explicit, pruned } from '../write/values.ts'
import type { ComposeExtension } from './extension.ts'
import { resolvePath } from '../reader/path.ts'

const KEYS = keys('per_slot locality exclusive shared')
const PATH_KEYS = keys('locality shared')
const ANONYMOUS_KEYS = keys('locality')
const HAS_DATA: ReadonlySet<MountInit['type']> = new Set([MountType.VOLUME, MountType.BIND])
export const SLOT_SUFFIX = '-{{.Task.Slot}}'

/**
 * Settings for named volumes: whether each slot has a separate volume, how strictly tasks are
 * scheduled on the node that holds the data, whether only one task may use the volume at a time,
 * and whether replicas share one copy. Host paths support only `locality` and `shared`. An
 * anonymous volume is identified by its target, and supports only `locality`.
 */
export const volumes: ComposeExtension = {
  keys: { 'volumes.NAME': KEYS },
  read(value, spec, context) {
    const own = new Map(
      value
        .entries()
        .map(([key, settings]) => [
          context.volumes.get(key)?.name ??
            (/^[./~]/.test(key) ? resolvePath(key, context.options, settings) : undefined),
          { key, settings },
        ]),
    )
    const mounted = new Set<string | undefined>()
    const sources = new Set(mountsOf(spec).map(({ source }) => source))
    const keyOf = ({ source, target }: MountInit): string =>
      source || (sources.has(normalPath(target ?? '')) ? '' : normalPath(target ?? ''))
    const mounts = mountsOf(spec).map((mount): MountInit => {
      const found = HAS_DATA.has(mount.type) ? own.get(keyOf(mount)) : undefined
      if (found === undefined) return mount
      mounted.add(found.key)
      const declared = context.volumes.get(found.key)
      if (declared?.external === false && declared.spec.policy && isPerSlot(found.settings))
        found.settings.reportError(
          `a per-slot volume cannot have a top-level x-skein section; configure backups for each slot's volume instead, for example: skein volume backup ${declared.name}-1`,
        )
      return { ...mount, ...changesOf(mount, found.settings) }
    })
    for (const [key, settings] of value.entries())
      if (!mounted.has(key)) settings.reportError(`the service does not mount volume "${key}"`)
    return withContainer(spec, { mounts })
  },
  write({ task }, { names }) {
    const entries = (task?.container?.mounts ?? []).flatMap(mount => {
      const settings = pruned(settingsOf(mount))
      if (settings === undefined) return []
      const isNamed = mount.type === MountType.VOLUME && mount.source !== ''
      return [[isNamed ? names.key(volumeName(mount)) : mount.source || mount.target, settings]]
    })
    return Object.fromEntries(entries)
  },
}

function changesOf({ type, source }: MountInit, settings: ComposeReader): MountInit {
  settings.only(type === MountType.BIND ? PATH_KEYS : source ? KEYS : ANONYMOUS_KEYS)
  const locality = settings.get('locality')
  const volumeShared = settings.get('shared')?.boolean()
  return {
    ...(isPerSlot(settings) && !isTemplate(source ?? '') && { source: `${source}${SLOT_SUFFIX}` }),
    volumeLocality:
      locality?.attempt(undefined, () => locality.word(LOCALITIES)) ?? VolumeLocality.REQUIRED,
    volumeExclusive: settings.get('exclusive')?.boolean() ?? false,
    ...(volumeShared !== undefined && { volumeShared }),
  }
}

const isPerSlot = (settings: ComposeReader): boolean => settings.get('per_slot')?.boolean() === true

function settingsOf(mount: Mount): object {
  const { type, source, volumeLocality, volumeExclusive, volumeShared } = mount
  if (!HAS_DATA.has(type)) return {}
  return {
    per_slot: type === MountType.VOLUME && source.endsWith(SLOT_SUFFIX),
    locality: volumeLocality === VolumeLocality.PREFERRED ? 'preferred' : undefined,
    exclusive: volumeExclusive,
    shared: volumeShared === undefined || source === '' ? undefined : explicit(volumeShared),
  }
}

/** Returns a volume's name in the cluster without the slot suffix. */
export function volumeName({ source }: Pick<Mount, 'source'>): string {
  return source.endsWith(SLOT_SUFFIX) ? source.slice(0, -SLOT_SUFFIX.length) : source
}
