// Describes an edit in the form's own terms, one line per change.
import { maskEntry } from '../../../services/format/masking.ts'
import {
  changedText,
  filledRows,
  type FormEdit,
  type FormListName,
  type FormRowOf,
  isUntouchedRow,
  TEXT_LABELS,
  TEXT_NAMES,
  LIST_NAMES,
  variableEntry,
} from './fields.ts'

type RowTexts = {
  readonly [K in FormListName]: readonly [noun: string, text: (row: FormRowOf<K>) => string]
}

const ROW_TEXTS: RowTexts = {
  env: ['variable', variableEntry],
  ports: ['port', row => `${row.published || 'automatic'}:${row.target}/${row.protocol}`],
  routes: ['route', ({ address, port }) => (port === '' ? address : `${address} to port ${port}`)],
  networks: ['network', row => row.name],
  mounts: ['volume', row => `${row.source}:${row.target}${row.isReadOnly ? ' (read-only)' : ''}`],
  secrets: ['secret', ({ name, file }) => (file === '' ? name : `${name} as ${file}`)],
  constraints: ['constraint', row => row.expression],
}

/** Lists the changes. Environment values are masked unless `isRevealed`. */
export function describeEdit(edit: FormEdit, isRevealed: boolean): readonly string[] {
  const texts = TEXT_NAMES.flatMap(name => {
    const [before, after] = [edit.initial[name], changedText(edit, name)]
    if (after === undefined) return []
    return `${TEXT_LABELS[name]}: ${before && `${before} → `}${after || 'not set'}`
  })
  return [...texts, ...LIST_NAMES.flatMap(list => describeList(edit, list, isRevealed))]
}

function describeList<K extends FormListName>(
  { initial, form }: FormEdit,
  list: K,
  isRevealed: boolean,
): readonly string[] {
  const [noun, textOf]: RowTexts[K] = ROW_TEXTS[list]
  const only = (own: typeof form, other: typeof form): readonly string[] =>
    filledRows(own, list)
      .filter(row => !isUntouchedRow(other, list, row))
      .map(textOf)
  const [removed, added] = [only(initial, form), only(form, initial)]
  const keyOf = (text: string): string => (list === 'env' ? text.replace(/=.*/s, '') : text)
  const [had, has] = [new Set(removed.map(keyOf)), new Set(added.map(keyOf))]
  const shown = (text: string): string => (list === 'env' && !isRevealed ? maskEntry(text) : text)
  const [add, remove] = list === 'networks' ? ['Connect to', 'Disconnect from'] : ['Add', 'Remove']
  return [
    ...[...had].filter(key => !has.has(key)).map(key => `${remove} ${noun} ${key}`),
    ...added.map(text => `${had.has(keyOf(text)) ? 'Change' : add} ${noun} ${shown(text)}`),
  ]
}
