// The input of a dialog, which lasts only while the dialog is open.
import { useEffect, useState } from 'preact/hooks'

/** Dialogs are modal, so only the one that is open has any input. */
const resets = new Set<() => void>()

/**
 * Like useState(), for the input of an Action. The value follows `initial` until it is set, and
 * again once the dialog has closed.
 */
export function useDialogState<T>(initial: T): readonly [T, (value: T) => void] {
  const [edit, setEdit] = useState<{ readonly value: T }>()
  useDialogReset(() => setEdit(undefined))
  return [edit ? edit.value : initial, value => setEdit({ value })]
}

/** Calls `reset` when a dialog closes, whether it was confirmed or cancelled. */
export function useDialogReset(reset: () => void): void {
  useEffect(() => {
    resets.add(reset)
    return () => resets.delete(reset)
  }, [])
}

export function resetDialogState(): void {
  for (const reset of resets) reset()
}
