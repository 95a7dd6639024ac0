// Pairs the data in one stack's backup with the data of another stack that it replaces.
// @see docs/design/clones.md#refreshing-a-stack
import type { Stack } from '../../../../proto/index.ts'
import { failedPrecondition } from '../../../../runtime/errors.ts'
import { PATH_LABEL } from '../../../../services/data/bound-volume.ts'
import { claimsOfSpec } from '../../../../services/data/claims.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { containsProject, FILE_LABEL } from '../../../../services/project/project-path.ts'
import {
  type CopyNames,
  nameInCopy,
  objectNameInCopy,
  serviceKeyOf,
} from '../../../../services/seal/names.ts'
import { servicesOf } from '../../../revisions/stacks.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { type BackedUpVolume, backedUpData } from './data.ts'

/** Returns the keys under which a stack's piece of data can be found in the other stack. */
type KeysOf = (stack: string, data: BackedUpVolume) => readonly string[]

/**
 * Pairs by the names that a sealed copy would give. Data that is left over, such as volumes with
 * unrelated `name:` values, is paired by where it is mounted. Ambiguous data stays unpaired, and so
 * does the project's directory, because it has the target's code.
 * @returns the target's data for each of the source's that has a counterpart
 * @throws StatusError FailedPrecondition if nothing can be paired
 */
export function counterparts<Data extends BackedUpVolume>(
  tx: ReadTx,
  source: string,
  originals: readonly Data[],
  target: Stack,
): ReadonlyMap<Data, BackedUpVolume> {
  const names = { source, copy: nameOf(target) }
  const isData = ({ name }: BackedUpVolume): boolean => !containsProject(name)
  const candidates = backedUpData(tx, target, []).volumes.filter(isData)
  const pairs = new Map<Data, BackedUpVolume>()
  for (const keysOf of [byName(names), byMount(tx, names)]) {
    const taken = new Set(pairs.values())
    const unpaired = originals.filter(each => isData(each) && !pairs.has(each))
    const free = candidates
      .filter(each => !taken.has(each))
      .map(data => ({ data, keys: keysOf(names.copy, data) }))
    const matches = unpaired.flatMap(original => {
      const wanted = keysOf(source, original)
      return free
        .filter(({ keys }) => keys.some(key => wanted.includes(key)))
        .filter(({ data }) => fileNameOf(data) === fileNameOf(original))
        .map(({ data }) => ({ original, data }))
    })
    for (const { original, data } of matches)
      if (matches.filter(each => each.original === original || each.data === data).length === 1)
        pairs.set(original, data)
  }
  if (pairs.size > 0) return pairs
  const all = [...new Set(originals.map(({ name }) => name))].join(', ')
  throw failedPrecondition(
    `stack ${names.copy} has no counterpart of the data in the backup of ${source} (${all}); deploy it from a similar file, and let its containers start once`,
  )
}

function byName(names: CopyNames): KeysOf {
  return (stack, { volume, name, location: { service, slot, target } }) => {
    if (service !== '') return [`slot ${serviceKey(names, stack, service)} ${slot} ${target}`]
    const isPath = PATH_LABEL in (volume.spec?.annotations?.labels ?? {})
    return [isPath ? `path ${name}` : `volume ${nameInCopy(names, name)}`]
  }
}

function byMount(tx: ReadTx, names: CopyNames): KeysOf {
  return (stack, { volume }) =>
    servicesOf(tx, stack)
      .filter(({ oneOff }) => !oneOff)
      .flatMap(service =>
        claimsOfSpec(service.spec?.task)
          .filter(({ name }) => name === nameOf(volume))
          .map(({ mount, subpath }) =>
            JSON.stringify([serviceKey(names, stack, nameOf(service)), mount.target, subpath]),
          ),
      )
}

/** A long name is shortened in a sealed copy. */
function serviceKey(names: CopyNames, stack: string, service: string): string {
  return objectNameInCopy(names, `${names.copy}_${serviceKeyOf(stack, service)}`)
}

/** The volume of a single file has that file under its name. */
function fileNameOf({ volume }: BackedUpVolume): string {
  return volume.spec?.annotations?.labels[FILE_LABEL] ?? ''
}
