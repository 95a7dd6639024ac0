// The top-level `x-skein.checkpoint` key.
// @see docs/design/checkpoints.md
import { make } from '../../../proto/codec.ts'
import {
  type CheckpointSettings,
  type Mount,
  MountType,
  type ServiceSpec,
  type ServiceSpecInit,
  v1,
  type Volume,
} from '../../../proto/index.ts'
import { PATH_LABEL, volumeOfMount } from '../../data/bound-volume.ts'
import { KEEP_MAX } from '../../data/checkpoint.ts'
import { nameOf, specName } from '../../kinds/object-names.ts'
import { projectPathName } from '../../project/project-path.ts'
import type { ComposeContext } from '../context.ts'
import { keys } from '../key-support.ts'
import { containerPath, projectDirectory, resolvePath } from '../reader/path.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { ANONYMOUS_LABEL, mountsOf, serviceName } from '../stack.ts'
import type { ComposeKeyMap } from '../write/names.ts'
import { explicit, pruned } from '../write/values.ts'
import { volumeName } from './volumes.ts'

export const CHECKPOINT = keys('keep exclude')

/** A file whose services have been read. */
export interface ReadFile {
  readonly context: ComposeContext
  readonly services: ReadonlyMap<string, ServiceSpecInit>
  readonly hasInactiveServices: boolean
}

export function readCheckpoint(
  value: ComposeReader | undefined,
  file: ReadFile,
): CheckpointSettings | undefined {
  return value?.attempt(undefined, () => {
    if (!value.isMap) return make(v1.CheckpointSettings, { enabled: value.boolean() })
    value.only(CHECKPOINT)
    const exclude = readExclude(value, file)
    const keep = value.get('keep')?.integer(1, KEEP_MAX) ?? 0
    return { enabled: true, keep, exclude }
  })
}

/** Reads the `exclude` of a checkpoint or of a stack's backup. */
export function readExclude(section: ComposeReader, file: ReadFile): readonly string[] {
  const entries = section.given('exclude')?.asList() ?? []
  return [...new Set(entries.flatMap(entry => entry.attempt([], () => dataNames(entry, file))))]
}

/** Converts an entry of `exclude` to the name by which the managers identify the data. */
function dataNames(
  entry: ComposeReader,
  { context, services, hasInactiveServices }: ReadFile,
): readonly string[] {
  const { stack, options, volumes, hostPaths } = context
  const text = entry.text()
  // The data may belong to a service whose profile is inactive, and that must not fail a deploy.
  const unmatched = (problem: string): readonly string[] => {
    if (!hasInactiveServices) entry.fail(problem)
    entry.warn(`ignored because, with the active profiles, ${problem}`)
    return []
  }
  if (/^[./~]/.test(text)) {
    const path = resolvePath(text, options, entry)
    const name = projectPathName(projectDirectory(options), path)
    if (hostPaths.some(each => each.name === name)) return [name]
    // An exported file has the host path in place of a relative one.
    const isMounted = [...services.values()].flatMap(mountsOf).some(each => each.source === path)
    return isMounted ? [path] : unmatched(`no service mounts ${text}`)
  }
  const [, key = '', target] = /^([^:]+):(\/.*)$/.exec(text) ?? []
  if (target === undefined)
    return [
      volumes.get(text)?.name ??
        entry.fail(
          `volume "${text}" is not declared in the top-level "volumes" section; specify a volume, a relative path such as ./cache, or SERVICE:/TARGET for an anonymous volume`,
        ),
    ]
  if (!context.services?.has(key)) return unmatched(`the file has no service "${key}"`)
  // A target without a mount may be a VOLUME of the image, which the file does not show.
  const mount = mountsOf(services.get(key)).find(each => each.target === containerPath(target))
  if (mount?.volumeLabels?.[ANONYMOUS_LABEL] && mount.source) return [mount.source]
  if (mount && (mount.type !== MountType.VOLUME || mount.source))
    entry.fail(`${target} is not an anonymous volume of ${key}; specify the mount's source instead`)
  return [`${serviceName(stack, key)}:${containerPath(target)}`]
}

export function writeCheckpoint(
  settings: CheckpointSettings | null | undefined,
  specs: readonly ServiceSpec[],
  volumes: readonly Volume[],
  names: ComposeKeyMap,
): unknown {
  if (!settings?.enabled) return settings ? explicit(false) : undefined
  const exclude = writeExclude(settings.exclude, specs, volumes, names)
  return pruned({ keep: settings.keep || undefined, exclude }) ?? true
}

/** Entries for data that the services no longer mount are left out, because they would be errors. */
export function writeExclude(
  exclude: readonly string[],
  specs: readonly ServiceSpec[],
  volumes: readonly Volume[],
  names: ComposeKeyMap,
): readonly string[] {
  const pathOf = (mount: Mount): string | undefined =>
    volumes.find(each => nameOf(each) === volumeOfMount(mount)?.name)?.spec?.annotations?.labels[
      PATH_LABEL
    ]
  const entries = (name: string): readonly string[] =>
    specs.flatMap(spec => {
      const service = specName(spec)
      if (name.startsWith(`${service}:`)) return names.service(service) + name.slice(service.length)
      return (spec.task?.container?.mounts ?? []).flatMap(mount => {
        if (mount.type === MountType.VOLUME)
          return volumeName(mount) === name ? names.key(name) : []
        return mount.source === name || pathOf(mount) === name ? mount.source : []
      })
    })
  return [...new Set(exclude.flatMap(entries))]
}
