// A nested mount normally hides the files beneath it. Files uploaded with a service are configs,
// which a mount cannot hide, so such files are omitted instead.
import type { ContainerSpecInit, DirectoryEntryInit, MountInit } from '../../../proto/index.ts'
import { fileTarget, isBelow } from '../../project/carried-files.ts'
import { isWithin } from '../../data/host-path.ts'
import type { MountsAndConfigs } from './carried-files.ts'

type Others = Pick<ContainerSpecInit, 'mounts' | 'configs' | 'secrets'>

/**
 * Combines a service's mounts.
 * @param references the secrets and configs that the service declares
 */
export function joinMounts(all: readonly MountsAndConfigs[], references: Others): MountsAndConfigs {
  const visible = all.map(own => {
    const target = directoryOf(own)?.target
    if (!target) return own
    // A mount of a parent directory does not hide this directory, even if the parent contains files
    // under the same path.
    const isAbove = (other: MountsAndConfigs): boolean =>
      directoryOf(other) !== undefined && isWithin(target, directoryOf(other)?.target ?? '')
    return withoutShadowedFiles(own, [references, ...all.filter(other => !isAbove(other))])
  })
  return {
    mounts: visible.flatMap(({ mounts }) => mounts),
    configs: visible.flatMap(({ configs }) => configs),
  }
}

/**
 * Removes the entries of an uploaded directory that are hidden by other mounts, secrets or configs.
 */
export function withoutShadowedFiles(
  own: MountsAndConfigs,
  nested: readonly Others[],
): MountsAndConfigs {
  const mount = directoryOf(own)
  if (mount === undefined) return own
  const target = mount.target ?? ''
  const mounted = nested.flatMap(({ mounts }) => (mounts ?? []).map(each => each.target ?? ''))
  const covers = [...mounted, ...nested.flatMap(fileTargets)].filter(path => isBelow(path, target))
  const isVisible = ({ path, linkTarget }: DirectoryEntryInit): boolean => {
    const at = `${target}/${path}`
    return !covers.some(cover => isBelow(at, cover) || (linkTarget !== '' && isWithin(cover, at)))
  }
  const entries = (mount.entries ?? []).filter(isVisible)
  const listed = new Set(entries.map(({ path }) => path))
  // List file mount points explicitly, because the agent cannot determine whether a bind mount
  // needs a file or a directory.
  const mountPoints = own.configs
    .map(({ file }) => file?.name ?? '')
    .filter(name => mounted.includes(name))
    .map(name => ({ path: name.slice(target.length + 1), isFile: true, linkTarget: '' }))
    .filter(({ path }) => listed.has(path.split('/').slice(0, -1).join('/') || '.'))
  return {
    mounts: [{ ...mount, entries: [...entries, ...mountPoints] }],
    configs: own.configs.filter(({ file }) => !covers.some(at => isWithin(file?.name ?? '', at))),
  }
}

function directoryOf({ mounts }: MountsAndConfigs): MountInit | undefined {
  return mounts.find(({ entries }) => (entries?.length ?? 0) > 0)
}

function fileTargets({ configs, secrets }: Others): readonly string[] {
  return [
    ...(configs ?? []).map(({ file }) => fileTarget('config', file)),
    ...(secrets ?? []).map(({ file }) => fileTarget('secret', file)),
  ]
}
