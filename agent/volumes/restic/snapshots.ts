// Snapshot tags that store metadata which restic does not record.

/**
 * Tag that marks a snapshot as unverified. It is removed after verification. Earlier releases did
 * not set it, so their snapshots are treated as verified.
 */
export const UNVERIFIED_TAG = 'unverified'
/**
 * Tag for the snapshot of an empty directory. restic rejects empty directories, so the snapshot
 * contains only a placeholder file.
 */
export const EMPTY_TAG = 'empty'
/** Tag for a snapshot that may be inconsistent. See VolumeReport.torn. */
export const TORN_TAG = 'torn'
/** Tag that stores BackupOrder.root_ids. */
export const ROOT_IDS_TAG = 'root-ids='
/** Prefix of the tag that stores BackupOrder.revision. */
export const REVISION_TAG = 'revision='
/** Tag for a snapshot that contains no sparse files. */
export const SOLID_TAG = 'solid'
/** Tag that stores the owner and mode of the top-level directory. */
export const ROOT_TAG = 'root='
/**
 * Tag that stores the ACL and extended attributes of the top-level directory, as a base64-encoded
 * compressed tar archive.
 */
export const ATTRIBUTES_TAG = 'root-attributes='
/**
 * Tag that stores when the flush began that preceded the backup, in Unix seconds. Only a snapshot
 * with this tag can be a parent. Those with the tag `flushed=`, which 0.6 set, may have missed a
 * write that was in progress, or have inherited such a file.
 */
export const FLUSHED_TAG = 'flushed-at='
/** Tag that stores the ID of the cluster that made the snapshot. Not set before 0.5. */
export const CLUSTER_TAG = 'cluster='

export interface ResticSnapshot {
  readonly id: string
  /** Creation time in RFC 3339 format. */
  readonly time: string
  readonly tags: readonly string[]
  /** The snapshot's ID before its tags were changed. */
  readonly original?: string
}

/** Parses the output of `restic snapshots --json`. @returns the snapshots, oldest first */
export function parseSnapshots(json: string): readonly ResticSnapshot[] {
  const listed = JSON.parse(json) as
    | readonly (Omit<ResticSnapshot, 'tags'> & Partial<ResticSnapshot>)[]
    | null
  return (listed ?? [])
    .map(({ id, time, tags = [], original = id }) => ({ id, time, tags, original }))
    .sort((a, b) => Date.parse(a.time) - Date.parse(b.time))
}

export function isVerified({ tags }: ResticSnapshot): boolean {
  return !tags.includes(UNVERIFIED_TAG)
}

export function tagValue(tags: readonly string[], prefix: string): string | undefined {
  return tags.find(tag => tag.startsWith(prefix))?.slice(prefix.length)
}

export function isOfOtherCluster(tags: readonly string[], clusterId: string | undefined): boolean {
  return clusterId !== undefined && (tagValue(tags, CLUSTER_TAG) ?? clusterId) !== clusterId
}
