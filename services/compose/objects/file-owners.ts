// A checkout's owner and umask depend on who made it. They must not reach the spec unless they
// decide who can read a file, because a different spec restarts the tasks.
import type { ContainerSpec, DirectoryEntryInit, FileTargetInit } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import type { FileOwner } from '../../../runtime/private-files.ts'
import type { MountsAndConfigs } from './carried-files.ts'

export type TreeEntryKind = 'file' | 'directory' | 'symlink'

const WORLD_READABLE = { file: 0o4, directory: 0o5 } as const
/** The mode of /tmp. No umask produces it, and a nested tmpfs mount inherits it. */
const SCRATCH_MODE = 0o1777

/** Returns the owner and mode that an entry has in a read-only mount. */
export function readOnlyOwner({ uid, gid, mode }: FileOwner, kind: TreeEntryKind): FileOwner {
  const root = { uid: 0, gid: 0 }
  if (kind === 'symlink') return { ...root, mode }
  if ((~mode & WORLD_READABLE[kind]) !== 0) return { uid, gid, mode }
  if ((~mode & SCRATCH_MODE) === 0) return { ...root, mode: SCRATCH_MODE }
  return { ...root, mode: (mode & 0o200) | ((mode & 0o111) === 0 ? 0o444 : 0o555) }
}

/**
 * Applies readOnlyOwner() to an inline copy. Earlier releases stored the client's values, so a
 * deployed entry keeps its owner and mode if they are equivalent.
 */
export function withReadOnlyOwners(
  { mounts, configs }: MountsAndConfigs,
  deployed: ContainerSpec | null | undefined,
): MountsAndConfigs {
  return {
    mounts: mounts.map(mount => {
      const stored = deployed?.mounts.find(each => each.readOnly && each.target === mount.target)
      const entries = (mount.entries ?? []).map(entry => {
        const before = stored?.entries.find(({ path }) => path === entry.path)
        return { ...entry, ...choose(entry, before, entry.linkTarget ? 'symlink' : 'directory') }
      })
      return { ...mount, entries }
    }),
    configs: configs.map(config => {
      const stored = deployed?.configs.find(
        ({ file }) => file?.name === config.file?.name && !file?.writable,
      )
      const { uid, gid, mode } = choose(config.file ?? {}, stored?.file ?? undefined, 'file')
      return { ...config, file: { ...config.file, uid: String(uid), gid: String(gid), mode } }
    }),
  }
}

type Owned = DirectoryEntryInit | FileTargetInit

function choose(local: Owned, stored: Owned | undefined, kind: TreeEntryKind): FileOwner {
  const wanted = readOnlyOwner(ownerOf(local), kind)
  return stored && equal(readOnlyOwner(ownerOf(stored), kind), wanted) ? ownerOf(stored) : wanted
}

function ownerOf({ uid = 0, gid = 0, mode }: Owned): FileOwner {
  return { uid: Number(uid), gid: Number(gid), mode: mode ?? 0 }
}
