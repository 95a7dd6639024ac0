// Sealed copies of a stack, as managers, agents and clients see them.
// @see docs/design/clones.md#the-data
import type {
  CheckpointData,
  ClonePreparation,
  CloneStackRequest,
  Stack,
} from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'

/** Label on the engine volumes that a copy starts with. Its value is StackClone.id. */
export const CLONE_LABEL = 'io.skein.clone'

/** Returns the data that a copy is being made from, with the names of its staging volumes. */
export function stagedData(stack: Stack | undefined): readonly CheckpointData[] {
  return originsOf(stack?.clone?.preparation?.data ?? [])
}

export function originsOf(data: ClonePreparation['data']): readonly CheckpointData[] {
  return data.flatMap(({ origin }) => origin ?? [])
}

/** Returns the command that repeats a request for the backup with an ID. */
export function cloneCommand(request: CloneStackRequest, id: string): string {
  const { source, name, without, repository, secret, node, force } = request
  const options = [
    ...without.map(service => ['--without', service] as const),
    ...Object.entries({ '--from': repository, '--secret': secret, '--node': node }),
  ].flatMap(([flag, value]) => (value ? [flag, value] : []))
  const flags = [...options, ...(force ? ['--force'] : [])].map(word => ` ${shellQuote(word)}`)
  const command = `skein stack clone --snapshot ${id.slice(0, 8)} ${shellQuote(source)} ${shellQuote(name)}`
  return command + flags.join('')
}
