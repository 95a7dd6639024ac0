// Compares the arguments of builds. They may be secrets, so only their hashes leave the client.
// @see docs/design/delivery.md#promotion
import type { BuildArguments, BuildRecord } from '../../proto/index.ts'
import type { ComposeBuild } from '../compose/stack.ts'
import { ARGUMENT_SETTING, shortHash } from './build-records.ts'

export function declaredArguments({ flags }: ComposeBuild): BuildArguments {
  const pairs = flags
    .filter((_, index) => flags[index - 1] === '--build-arg')
    .map(pair => pair.split('='))
    .map(([name = '', ...value]) => [name, shortHash(value.join('='))])
  return { hashes: Object.fromEntries(pairs) }
}

/** @returns undefined if there is no record, or it has lost its settings */
export function recordedArguments(record: BuildRecord | undefined): BuildArguments | undefined {
  const settings = Object.entries(record?.settings ?? {})
  if (settings.length === 0) return undefined
  const pairs = settings
    .filter(([name]) => name.startsWith(ARGUMENT_SETTING))
    .map(([name, hash]) => [name.slice(ARGUMENT_SETTING.length), hash])
  return { hashes: Object.fromEntries(pairs) }
}

/** Returns the names of the arguments that differ, or that only one of the builds has. */
export function differingArguments(a: BuildArguments, b: BuildArguments): readonly string[] {
  const names = new Set([a, b].flatMap(({ hashes }) => Object.keys(hashes)))
  return [...names].filter(name => a.hashes[name] !== b.hashes[name]).toSorted()
}
