// Merges the user's edit with a change that someone else has saved in the meantime.
import { equal } from '../../../runtime/equal.ts'
import {
  changedText,
  filledRows,
  type FormEdit,
  type FormListName,
  type FormLists,
  formRowKey,
  type FormRowOf,
  isUntouchedRow,
  LIST_NAMES,
  TEXT_NAMES,
  type WorkloadForm,
} from './fields.ts'

/** Moves an edit onto a newer version. Where both changed the same field, the edit prevails. */
export function rebased(edit: FormEdit, latest: WorkloadForm): WorkloadForm {
  const texts = TEXT_NAMES.map(name => [name, changedText(edit, name) ?? latest[name]])
  const lists = LIST_NAMES.map(list => [list, rebasedRows(edit, latest, list)])
  return Object.fromEntries([...texts, ...lists]) as WorkloadForm
}

function rebasedRows<K extends FormListName>(
  { initial, form }: FormEdit,
  latest: FormLists,
  list: K,
): readonly FormRowOf<K>[] {
  type Row = FormRowOf<K>
  const only = (own: FormLists, other: FormLists): readonly Row[] =>
    filledRows(own, list).filter(row => !isUntouchedRow(other, list, row))
  const match = (rows: readonly Row[], row: Row): Row | undefined =>
    rows.find(other => formRowKey(list, other) === formRowKey(list, row))
  const [replaced, own, theirs] = [only(initial, form), only(form, initial), only(latest, initial)]
  const kept = latest[list].filter(row =>
    theirs.includes(row) ? !match([...replaced, ...own], row) : isUntouchedRow(form, list, row),
  )
  const merged = own.map(row => {
    // A row whose key the user has changed still refers to the entry that it was read from.
    const base =
      replaced.find(other => entryOf(row) !== undefined && equal(entryOf(other), entryOf(row))) ??
      match(replaced, row)
    const other = match(theirs, base ?? row)
    const changed = Object.entries(row).filter(
      ([field, value]) => !base || !equal(value, base[field as keyof Row]),
    )
    return other ? { ...other, ...Object.fromEntries(changed) } : row
  })
  return [...kept, ...merged]
}

function entryOf(row: object): unknown {
  return 'stored' in row ? row.stored : 'docker' in row ? row.docker : undefined
}
