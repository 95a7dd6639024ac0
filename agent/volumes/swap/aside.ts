// The volumes that hold set-aside data. Only their label identifies them, because a user's volume
// may have the same name.
// @see docs/design/volumes.md#set-aside-data
import { StatusError } from '../../../runtime/errors.ts'
import { SET_ASIDE_LABEL } from '../../../services/data/set-aside.ts'
import type { LocalEngineVolume } from '../engine-volumes.ts'
import { hasData, moveData, type VolumeFileDeps } from './files.ts'

/** Maximum number of names to try for data that is set aside more than once. */
const NAMES_MAX = 10

/** @param origin the volume that the data came from */
export async function findAside(
  { volumes }: VolumeFileDeps,
  name: string,
  origin: string,
): Promise<LocalEngineVolume | undefined> {
  const found = name === '' ? undefined : await volumes.inspect(name)
  return found?.labels[SET_ASIDE_LABEL] === origin ? found : undefined
}

/**
 * Returns a set-aside volume, and creates it if necessary.
 * @throws StatusError FailedPrecondition if another volume has the name
 */
export async function openAside(
  { volumes }: VolumeFileDeps,
  name: string,
  origin: string,
): Promise<LocalEngineVolume> {
  const labels = { [SET_ASIDE_LABEL]: origin }
  const aside =
    (await volumes.inspect(name)) ?? (await volumes.create({ name, labels, options: {} }))
  if (aside.labels[SET_ASIDE_LABEL] !== origin) throw nameInUseError(name)
  return aside
}

/**
 * Moves a volume's data, if it has any, to a set-aside volume. If an earlier attempt has already
 * saved data under that name, the name gets a number.
 */
export async function moveAside(
  deps: VolumeFileDeps,
  volume: LocalEngineVolume,
  name: string,
): Promise<void> {
  if (!(await hasData(deps, volume))) return
  for (let number = 1; number <= NAMES_MAX; number++) {
    const aside = await openAside(deps, number === 1 ? name : `${name}-${number}`, volume.name)
    if (!(await hasData(deps, aside))) return moveData(deps, volume, aside)
  }
  throw nameInUseError(name)
}

export function nameInUseError(name: string): StatusError {
  return new StatusError('FailedPrecondition', `volume name ${name} is already in use on the node`)
}
