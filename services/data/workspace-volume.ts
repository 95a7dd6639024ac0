/** Name prefix of the temporary engine volumes that hold data while a volume is being moved. */
export const WORKSPACE_PREFIX = 'skein-move-'

/**
 * Whether this is a temporary volume that was created for a volume move. Users cannot see or remove
 * such volumes.
 */
export function isWorkspace(name: string): boolean {
  return name.startsWith(WORKSPACE_PREFIX)
}
