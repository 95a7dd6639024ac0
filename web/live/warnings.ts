// The warnings that the managers have returned for the user's last action.
import { signal } from '@preact/signals'

/** The fields in which a response carries warnings. */
export interface WarningFields {
  readonly warning?: string | null
  readonly warnings?: readonly string[]
  /** The entries of `warnings` that the previous deploy had too. Its plan lists them. */
  readonly standingWarnings?: readonly string[]
}

export const actionWarnings = signal<readonly string[]>([])

export function addWarnings({ warning, warnings = [], standingWarnings }: WarningFields): void {
  const added = [warning ?? '', ...warnings].filter(
    text => text !== '' && !standingWarnings?.includes(text),
  )
  if (added.length > 0) actionWarnings.value = [...new Set([...actionWarnings.value, ...added])]
}

export function clearWarnings(): void {
  actionWarnings.value = []
}
