import type { VolumeSpec } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { isCopyName } from '../data/checkpoint.ts'
import { VOLUME_NAME_MAX } from '../kinds/names.ts'

/**
 * The options of the engine's `local` volume driver, each mapped to the other options that it
 * requires (moby volume/local/local_unix.go).
 */
const OPTIONS: Readonly<Record<string, readonly string[]>> = {
  type: ['device'],
  device: ['type'],
  o: ['device', 'type'],
  size: [],
}

/**
 * Checks for errors that the engine would report only when the volume is first mounted. The
 * messages match the engine's.
 * @throws StatusError InvalidArgument
 */
export function validateVolume({ annotations, driver, options }: VolumeSpec): void {
  const name = annotations?.name ?? ''
  if (name.length < 2)
    throw invalid('volume name is too short, names should be at least two alphanumeric characters')
  if (name.length > VOLUME_NAME_MAX)
    throw invalid(`volume name ${name.slice(0, 40)}… is longer than ${VOLUME_NAME_MAX} characters`)
  if (isCopyName(name)) throw invalid(`volume name ${name} is reserved for checkpoints`)
  if (!/^[a-zA-Z0-9][a-zA-Z0-9_.-]+$/.test(name))
    throw invalid(
      `"${name}" includes invalid characters for a local volume name, only "[a-zA-Z0-9][a-zA-Z0-9_.-]" are allowed. If you intended to pass a host directory, use absolute path`,
    )
  if (driver !== '' && driver !== 'local') return
  for (const option of Object.keys(options)) {
    const needed = Object.hasOwn(OPTIONS, option) ? OPTIONS[option] : undefined
    if (!needed) throw invalid(`invalid option: "${option}"`)
    const missing = needed.find(other => !Object.hasOwn(options, other))
    if (missing !== undefined) throw invalid(`missing required option: "${missing}"`)
  }
}

function invalid(message: string): StatusError {
  return new StatusError('InvalidArgument', message)
}
