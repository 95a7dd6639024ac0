import { hasCode } from '../../../runtime/errors.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { SeedState } from '../../../services/project/seed.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { findChanges } from './changes.ts'
import { SeedProgress } from './progress.ts'
import { RemoteVolume } from './remote-volume.ts'
import type { Seed } from './seed-volumes.ts'
import { SourceFiles } from './walk.ts'

/**
 * Compares all local files, tracked or not, with those that deploys copied to a volume.
 * @param isEdited whether the path's mounts have changed, which counts like a changed file
 * @returns 'changed' only if they differ and the node confirms that no container has written to
 * the volume
 * @throws Failure, StatusError
 */
export async function compareSeed(
  context: CommandContext,
  api: Api,
  seed: Seed,
  isEdited = false,
): Promise<'same' | 'changed' | 'written'> {
  const files = SourceFiles.open(seed)
  if (!files) return 'same'
  const progress = new SeedProgress(context, seed.name)
  const volume = new RemoteVolume(context, api, specName(seed.volume), reason =>
    progress.waiting(reason),
  )
  try {
    const { entries, state } = await volume.list()
    if (mayBeWritten(state)) return 'written'
    const { changes, withheld } = await findChanges(
      files,
      entries,
      {},
      {
        nowMs: context.clock.now(),
        onSkipped: () => undefined,
        onProgress: (count, hashedBytes) => progress.reading(count, hashedBytes),
      },
    )
    if (changes.length + withheld.size === 0 && !isEdited) return 'same'
    const searched = await volume.plan({ entries: [], last: false })
    return mayBeWritten(searched.state ?? SeedState.UNKNOWN) ? 'written' : 'changed'
  } catch (error) {
    if (hasCode(error, 'NotFound')) return 'changed'
    throw error
  } finally {
    progress.end()
  }
}

function mayBeWritten(state: SeedState): boolean {
  return state === SeedState.UNKNOWN || state === SeedState.WRITTEN
}
