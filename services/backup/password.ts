// Which backup repositories need a password of their own. Managers reject settings that lack one,
// and nodes do not create such a repository.
import { isRemoteLocation } from './repository.ts'

type Environment = Readonly<Record<string, string | undefined>>

/**
 * The default repository password. It is publicly known, so a repository that uses it is protected
 * only by the access controls on its storage.
 */
export const DEFAULT_PASSWORD = 'skein'

/** What a secret needs in order to have its own password, for use in messages. */
export const OWN_PASSWORD = `the line RESTIC_PASSWORD=… (not empty, and not "${DEFAULT_PASSWORD}")`

/** Whether restic gets a password that is not public. It prefers a file or a command. */
export function hasOwnPassword(environment: Environment): boolean {
  const { RESTIC_PASSWORD = '', RESTIC_PASSWORD_FILE, RESTIC_PASSWORD_COMMAND } = environment
  if (RESTIC_PASSWORD_FILE || RESTIC_PASSWORD_COMMAND) return true
  return RESTIC_PASSWORD !== '' && RESTIC_PASSWORD !== DEFAULT_PASSWORD
}

/** Whether the repository is outside the cluster's hosts, and anyone with access could read it. */
export function lacksPassword(repository: string, environment: Environment): boolean {
  return isRemoteLocation(repository) && !hasOwnPassword(environment)
}
