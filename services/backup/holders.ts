/**
 * How long a node retains a volume's backups after the volume is removed or its backup destination
 * is changed.
 */
export const UNUSED_BACKUP_DAYS = 7

/** The value of `--from` that selects the backups that other nodes keep of a removed volume. */
export const REMOVED_SOURCE = 'removed'

/** Maximum value of `--copies`. */
export const MAX_BACKUP_COPIES = 5
