// Checks that replacing one stack's data cannot change another's.
// @see docs/design/clones.md#refreshing-a-stack
import { failedPrecondition } from '../../../../runtime/errors.ts'
import { boundDirectory, PATH_LABEL } from '../../../../services/data/bound-volume.ts'
import { claimsOfSpec, isLocalVolume } from '../../../../services/data/claims.ts'
import { isSystemPath, isWithin, pathsOverlap } from '../../../../services/data/host-path.ts'
import { isTemplate } from '../../../../services/template/parser.ts'
import { servicesOf } from '../../../revisions/stacks.ts'
import { storedOwner } from '../../../state/owner.ts'
import type { ReadTx } from '../../../state/store/types.ts'

/** Where one mount has its data. Fields that do not apply, or are unknown, are empty. */
interface DataPlace {
  readonly volume: string
  readonly owner: string
  readonly path: string
  readonly nodeId: string
  /** A restore never replaces an absolute path. */
  readonly isRelative: boolean
  readonly writes: boolean
}

/** @throws StatusError FailedPrecondition if the target writes to the source's volume or directory */
export function requireSeparateData(tx: ReadTx, source: string, target: string): void {
  const originals = placesOf(tx, source)
  const shared = placesOf(tx, target)
    .filter(({ writes }) => writes)
    .filter(place => place.owner === source || originals.some(each => isShared(place, each)))
    .map(({ volume, path }) => (path ? `directory ${path}` : `volume ${volume}`))
  if (shared.length === 0) return
  throw failedPrecondition(
    `cannot restore into stack ${target}, because it shares data with ${source}: ${[...new Set(shared)].join(', ')}; deploy ${target} with its own volume names and from its own directory, or make a copy with: skein stack clone ${source} NAME`,
  )
}

function isShared(written: DataPlace, original: DataPlace): boolean {
  if (written.volume !== '' && written.volume === original.volume) return true
  if (!written.path || !original.path || !(written.isRelative || original.isRelative)) return false
  if (written.nodeId && original.nodeId && written.nodeId !== original.nodeId) return false
  // Like a monitoring agent, a reader of a parent directory does not depend on the data.
  return original.writes
    ? pathsOverlap(written.path, original.path)
    : isWithin(original.path, written.path)
}

function placesOf(tx: ReadTx, stack: string): readonly DataPlace[] {
  return servicesOf(tx, stack)
    .flatMap(({ spec }) => claimsOfSpec(spec?.task))
    .map(claim => {
      const [stored] = tx.byName('volume', claim.name)
      const isVolume =
        isLocalVolume(claim) && !isTemplate(claim.name) && !stored?.directory?.backupOnly
      // After a move or restore, the spec still has the path, but the data has left it.
      const hasLeft = Boolean(stored?.directory) && !boundDirectory(stored)
      return {
        volume: isVolume ? claim.name : '',
        owner: isVolume && stored ? storedOwner(stored) : '',
        path: hasLeft || !claim.path || isSystemPath(claim.path) ? '' : claim.path,
        nodeId: stored?.directory?.nodeId ?? '',
        isRelative: isVolume && PATH_LABEL in (stored?.spec?.annotations?.labels ?? {}),
        writes: claim.writes,
      }
    })
}
