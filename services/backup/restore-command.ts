// The command lines that repeat a restore request with a specific backup.
import type { RestoreStackRequest, RestoreVolumeRequest } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'

type Flags = Readonly<Record<string, string | boolean | undefined>>

export function volumeRestoreCommand(request: Partial<RestoreVolumeRequest>, id: string): string {
  const { name, repository: from, secret, node: to, stack, force, discard } = request
  const target = { [request.replace ? 'into' : 'as']: name }
  const flags = { ...target, from, secret, to, stack, force, 'discard-replaced': discard }
  return restoreCommand('volume', request.id ?? '', id, flags)
}

export function stackRestoreCommand(request: Partial<RestoreStackRequest>, id: string): string {
  const { name = '', source, repository: from, secret, node, force, discard } = request
  const flags = { into: source && name, from, secret, node, force, 'discard-replaced': discard }
  return restoreCommand('stack', source || name, id, flags)
}

function restoreCommand(kind: string, name: string, id: string, flags: Flags): string {
  const words = Object.entries(flags).flatMap(([flag, value]) =>
    value === true ? [`--${flag}`] : value ? [`--${flag}`, shellQuote(value)] : [],
  )
  return `skein ${kind} restore --snapshot ${[id.slice(0, 8), ...words, shellQuote(name)].join(' ')}`
}
