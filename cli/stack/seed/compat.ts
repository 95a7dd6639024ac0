// Seeds a volume whose node or manager runs 0.3. That release applies whatever the client sends, so
// the client alone must keep the data safe.
import type { VolumeSpec } from '../../../proto/index.ts'
import { specName } from '../../../services/model/object-names.ts'
import { SeedKind, SeedState, pathKey, withExecutableBit } from '../../../services/model/seed.ts'
import type { Api } from '../../connection.ts'
import { Failure } from '../../failure.ts'
import { type SeedChange, type SeedChanges, lineage } from './changes.ts'
import { type SeedPolicy, reasonToKeep } from './policy.ts'
import type { RecordedFiles } from './remote-volume.ts'

const NEEDS_UPGRADE = "the volume's node or a manager must be upgraded to update data safely"

export function isOldRelease({ state }: RecordedFiles): boolean {
  return state === SeedState.UNKNOWN
}

/** @throws Failure if a path is to be synced */
export async function oldReleasePolicy(
  api: Api,
  policy: SeedPolicy & { readonly volume: VolumeSpec; readonly isReadOnly?: boolean },
  { entries, isUnfinished }: RecordedFiles,
): Promise<SeedPolicy> {
  if ((entries.size === 0 || isUnfinished) && !(await isMounted(api, specName(policy.volume))))
    return { ...policy, isFirstCopy: true }
  if (policy.synced?.length)
    throw new Failure("syncing requires Skein 0.4 on the managers and on the volume's node", {
      next: ['upgrade these nodes, or deploy without syncing this path'],
    })
  return policy.isReadOnly ? policy : { ...policy, requiresGit: NEEDS_UPGRADE }
}

/** Withholds removals and changes of type, and keeps the recorded owners and modes. */
export function forOldRelease(
  found: SeedChanges,
  { entries }: RecordedFiles,
  policy: SeedPolicy,
): SeedChanges {
  const withheld = new Map(found.withheld)
  const changes: SeedChange[] = []
  for (const change of found.changes) {
    const { entry, isDirectory } = change
    const key = pathKey(entry.path)
    const before = entries.get(key) ?? entry
    if (entry.kind === SeedKind.REMOVED) {
      const reason = reasonToKeep(policy, key, before)
      if (!isDirectory && reason !== undefined) withheld.set(key, reason)
    } else if (policy.isFirstCopy) changes.push(change)
    else if (before.kind === entry.kind) {
      const { uid, gid } = lineage(key).flatMap(at => entries.get(at) ?? [])[0] ?? entry
      const mode = withExecutableBit(before.mode, entry.mode)
      changes.push({
        ...change,
        entry: { ...entry, uid, gid, mode },
        updatesRecord: before.pending,
      })
    } else withheld.set(key, NEEDS_UPGRADE)
  }
  return { ...found, changes, withheld }
}

async function isMounted(api: Api, volume: string): Promise<boolean> {
  const { services } = await api.control.listServices({})
  return services.some(({ spec }) =>
    spec?.task?.container?.mounts.some(({ source }) => source === volume),
  )
}
