// The form's controls. Each shows its own error, once the user has left it or has tried to save.
import { Plus, X } from 'lucide-preact'
import { type ComponentChildren, createContext } from 'preact'
import { useContext, useState } from 'preact/hooks'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { Button } from '../../parts/button.tsx'
import { TextControl, type TextControlProps } from '../../parts/text-control.tsx'
import {
  BLANK_ROWS,
  type FormListName,
  type FormLists,
  type FormRowOf,
  type FormTextName,
  TEXT_LABELS,
  type WorkloadForm,
} from './fields.ts'
import type { FormErrors } from './validate.ts'

export interface FormControls {
  readonly form: WorkloadForm
  readonly errors: FormErrors
  /** Whether the user has tried to save, after which all errors are shown. */
  readonly isSubmitted: boolean
  readonly change: (fields: Partial<WorkloadForm>) => void
}

export const Controls = createContext<FormControls>(undefined as never)

export const fieldId = (path: string): string => `field-${path}`

/** Focuses a field after the next render, which may be the render that adds the field. */
export function focusField(path: string): void {
  requestAnimationFrame(() => {
    const field = document.getElementById(fieldId(path))
    field?.focus({ preventScroll: true })
    field?.scrollIntoView({ block: 'center' })
  })
}

type FieldProps = Pick<
  TextControlProps,
  'placeholder' | 'inputMode' | 'list' | 'isMasked' | 'acceptsLines' | 'onPaste'
> & {
  readonly path: string
  readonly label: string
  readonly value: string
  readonly set: (value: string) => void
  readonly hint?: string | undefined
  /** Makes the field a drop-down list. */
  readonly choices?: readonly (readonly [value: string, text: string])[]
  readonly isCode?: boolean
}

export function Field(props: FieldProps) {
  const { path, label, value, set, hint, choices, isCode, ...input } = props
  const { errors, isSubmitted } = useContext(Controls)
  const [isVisited, setVisited] = useState(false)
  const error = isSubmitted || (isVisited && value !== '') ? errors.get(path) : undefined
  const note = error === undefined ? hint : capitalize(error)
  const id = fieldId(path)
  const shared = {
    id,
    value,
    class: isCode ? 'code' : '',
    'aria-invalid': error !== undefined,
    'aria-describedby': note === undefined ? undefined : `${id}-note`,
    onBlur: () => setVisited(true),
  }
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {choices ? (
        <select {...shared} onInput={event => set(event.currentTarget.value)}>
          {choices.map(([choice, text]) => (
            <option key={choice} value={choice}>
              {text}
            </option>
          ))}
        </select>
      ) : (
        <TextControl {...shared} {...input} change={set} />
      )}
      {note !== undefined && (
        <small id={`${id}-note`} class={error === undefined ? 'soft' : 'error'}>
          {note}
        </small>
      )}
    </div>
  )
}

export function TextField({
  name,
  ...rest
}: { readonly name: FormTextName } & Partial<FieldProps>) {
  const { form, change } = useContext(Controls)
  const set = (value: string): void => change({ [name]: value })
  return <Field path={name} label={TEXT_LABELS[name]} value={form[name]} set={set} {...rest} />
}

export interface FormRowControls<R> {
  readonly row: R
  readonly at: number
  readonly update: (fields: Partial<R>) => void
  /** Returns the properties that connect a Field to a text of the row. */
  readonly bind: (field: keyof R & string) => Pick<FieldProps, 'path' | 'value' | 'set'>
}

/** An editable list, with a button that adds a row and a button that removes each row. */
export function Rows<K extends FormListName>({
  list,
  noun,
  buttons,
  children,
}: {
  readonly list: K
  readonly noun: string
  readonly buttons?: ComponentChildren
  readonly children: (controls: FormRowControls<FormRowOf<K>>) => ComponentChildren
}) {
  const { form, change } = useContext(Controls)
  const rows = (form as FormLists)[list] as readonly FormRowOf<K>[]
  const add = (): void => {
    change({ [list]: [...rows, BLANK_ROWS[list]] })
    focusField(`${list}.${rows.length}.${Object.keys(BLANK_ROWS[list])[0]}`)
  }
  return (
    <>
      {rows.map((row, at) => {
        const update = (fields: Partial<FormRowOf<K>>): void =>
          change({ [list]: rows.with(at, { ...row, ...fields }) })
        const bind: FormRowControls<FormRowOf<K>>['bind'] = field => ({
          path: `${list}.${at}.${field}`,
          value: String(row[field]),
          set: value => update({ [field]: value } as Partial<FormRowOf<K>>),
        })
        return (
          <fieldset key={at} class={`entry ${list}`} aria-label={`${capitalize(noun)} ${at + 1}`}>
            {children({ row, at, update, bind })}
            <button
              type="button"
              class="quiet"
              aria-label={`Remove ${noun} ${at + 1}`}
              onClick={() => change({ [list]: rows.toSpliced(at, 1) })}
            >
              <X />
            </button>
          </fieldset>
        )
      })}
      <div class="buttons">
        <Button icon={Plus} onClick={add}>
          Add {noun}
        </Button>
        {buttons}
      </div>
    </>
  )
}

/** Suggestions for the fields whose `list` is `id`. */
export function Suggestions({
  id,
  values,
}: {
  readonly id: string
  readonly values: Iterable<string>
}) {
  return (
    <datalist id={id}>
      {[...new Set(values)].map(value => (
        <option key={value} value={value} />
      ))}
    </datalist>
  )
}
