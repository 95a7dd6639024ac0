// Turns a request, or a deploy's declaration, into a volume's backup settings.
import { make } from '../../../../proto/codec.ts'
import { v1, type Volume, type VolumeBackup } from '../../../../proto/index.ts'
import { displayName } from '../../../../services/kinds/object-names.ts'
import type { Principal } from '../../../access/principal.ts'
import { ownerOf } from '../../../state/owner.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { mergeSettings, type SettingsRequest, specifiedSettings } from './settings.ts'
import { CLUSTER_REPOSITORY, parseTargetReference } from '../../../../services/backup/repository.ts'
import { findDestination, narrowedTo } from '../../../../services/backup/destinations.ts'
import { repositoryOf } from './repository.ts'
import { authorizeSettings, authorizeTarget } from './access.ts'
import { commandService } from './command.ts'
import { failedPrecondition } from '../../../../runtime/errors.ts'
import { SHELL_COMMAND } from '../../../../services/permissions/hidden-values.ts'

/**
 * Returns the backup settings that result from a request, after authorizing them.
 * @param user undefined for calls over a local socket
 */
export function authorizedSettings(
  tx: ReadTx,
  user: Principal | undefined,
  volume: Volume,
  stored: VolumeBackup,
  request: SettingsRequest,
): ReturnType<typeof mergeSettings> {
  const given = specifiedSettings(request)
  const specified = {
    ...given,
    ...(given.before && { before: SHELL_COMMAND.restore(given.before, stored.before) }),
  }
  const { repository } = specified
  // If the caller may not choose a repository, the request is denied before the repository is
  // validated.
  if (repository !== undefined)
    authorizeSettings(tx, user, volume, make(v1.VolumeBackup, { repository }))
  const destination = repository !== undefined && {
    repository: storedForm(tx, repository, volume, stored),
  }
  const { settings, isExtra } = mergeSettings(stored, { ...specified, ...destination })
  const name = displayName(volume)
  if (settings.repository === '')
    throw failedPrecondition(
      `volume ${name} has no backup destination; set one with: skein volume backup ${name} --to …`,
    )
  const authorized = request.settings ? authorizeSettings(tx, user, volume, settings) : settings
  authorizeTarget(user, settings.repository)
  // If a `--before` command is restricted to those containers of the stack that have no host
  // access, the restriction remains even when a user with the `host` permission changes another
  // setting.
  const confined = authorized.confined || settings.confined
  const beforeService = commandService(tx, narrowedTo(volume, stored), { ...authorized, confined })
  return { settings: { ...authorized, confined, beforeService }, isExtra }
}

function storedForm(tx: ReadTx, repository: string, volume: Volume, stored: VolumeBackup): string {
  if (repository === CLUSTER_REPOSITORY) return repository
  const isSame = findDestination(volume, repository)?.repository === stored.repository
  const name = (isSame && stored.repositoryName) || displayName(volume)
  const reference = parseTargetReference(repository)
  if (!reference || reference.stack !== '') return repositoryOf(repository, name)
  return `${reference.target}/${ownerOf(tx, 'volume', volume)}`
}
