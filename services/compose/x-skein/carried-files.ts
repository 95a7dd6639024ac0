// Extension keys for properties of uploaded files that compose syntax cannot express. Exported
// files use these keys so that redeploying them is a no-op.
import type { DirectoryEntryInit, MountInit, ServiceSpecInit } from '../../../proto/index.ts'
import { keys } from '../key-support.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { mountsOf, withContainer } from '../stack.ts'
import { octal } from '../write/values.ts'
import type { ComposeExtension } from './extension.ts'

const KEYS = keys('path uid gid mode link file')
const ID_MAX = 2 ** 32 - 1

/**
 * The directories, symlinks and mount points inside each tmpfs mount, keyed by the mount's target
 * path.
 */
export const directories: ComposeExtension = {
  keys: { 'directories.TARGET[]': KEYS },
  read: (value, spec) =>
    withMountSettings(value, spec, entries => ({ entries: entries.items().map(readEntry) })),
  write: ({ task }) =>
    Object.fromEntries(
      (task?.container?.mounts ?? []).map(({ target, entries }) => [
        target,
        entries.map(({ path, uid, gid, mode, linkTarget, isFile }) => ({
          path,
          uid: uid || undefined,
          gid: gid || undefined,
          mode: octal(mode),
          link: linkTarget,
          file: isFile,
        })),
      ]),
    ),
}

/** The hash of the stored project files that replace each tmpfs mount, keyed by its target path. */
export const bundles: ComposeExtension = {
  read: (value, spec) => withMountSettings(value, spec, hash => ({ bundle: hash.text() })),
  write: ({ task }) =>
    Object.fromEntries(
      (task?.container?.mounts ?? []).map(({ target, bundle }) => [target, bundle]),
    ),
}

/** Target paths of the configs that are mounted as a writable copy in each task. */
export const writableConfigs: ComposeExtension = {
  read(value, spec) {
    const given = spec.task?.container?.configs ?? []
    const targets = value.texts()
    for (const target of targets)
      if (!given.some(({ file }) => file?.name === target))
        value.reportError(`the service has no config with the target ${target}`)
    const configs = given.map(each =>
      targets.includes(each.file?.name ?? '')
        ? { ...each, file: { ...each.file, writable: true } }
        : each,
    )
    return withContainer(spec, { configs })
  },
  write: ({ task }) =>
    task?.container?.configs.flatMap(({ file }) => (file?.writable ? [file.name] : [])),
}

function withMountSettings(
  byTarget: ComposeReader,
  spec: ServiceSpecInit,
  read: (value: ComposeReader) => MountInit,
): ServiceSpecInit {
  const given = mountsOf(spec)
  for (const [target, value] of byTarget.entries())
    if (!given.some(mount => mount.target === target))
      value.reportError(`the service has no mount at ${target}`)
  const mounts = given.map(mount => {
    const value = byTarget.get(mount.target ?? '')
    return value === undefined ? mount : { ...mount, ...read(value) }
  })
  return withContainer(spec, { mounts })
}

function readEntry(entry: ComposeReader): DirectoryEntryInit {
  entry.only(KEYS)
  return {
    path: entry.get('path')?.text() ?? entry.fail('"path" is required'),
    uid: entry.get('uid')?.integer(0, ID_MAX) ?? 0,
    gid: entry.get('gid')?.integer(0, ID_MAX) ?? 0,
    mode: entry.get('mode')?.fileMode() ?? 0,
    linkTarget: entry.get('link')?.text() ?? '',
    isFile: entry.get('file')?.boolean() ?? false,
  }
}
