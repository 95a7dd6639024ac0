// The input of a dialog, which lasts only while the dialog is open.
import { useEffect, useState } from 'preact/hooks'
import { type FieldEdit, merged, type Separator } from '../model/merge.ts'

/** Dialogs are modal, so only the one that is open has any input. */
const resets = new Set<() => void>()

/**
 * Like useState(), for the input of an Action. The value follows `initial` until it is set, and
 * again once the dialog has closed. An edited list also follows the items that change elsewhere.
 * @param separator is set if the value is the text of a list
 */
export function useDialogState<T>(
  initial: T,
  separator?: Separator,
): readonly [T, (value: T) => void] {
  const [edit, setEdit] = useState<FieldEdit<T>>()
  useDialogReset(() => setEdit(undefined))
  return [
    edit ? merged(initial, edit, separator) : initial,
    value => setEdit({ base: initial, value }),
  ]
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
