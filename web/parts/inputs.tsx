// Labelled inputs for the forms in dialogs.
import type { ComponentChildren } from 'preact'
import { useId, useState } from 'preact/hooks'
import { type FieldEdit, merged, type Separator } from '../model/merge.ts'
import type { Binding } from './binding.ts'
import { useDialogReset } from './dialog-state.ts'
import { Select, type SelectOptions } from './select.tsx'
import { TextControl, type TextControlProps } from './text-control.tsx'
import './inputs.css'

export interface Draft<T> {
  readonly form: T
  /** A binding for each field: `<TextInput label="Name" {...fields.name} />`. */
  readonly fields: { readonly [K in keyof T]: Binding<T[K]> }
  readonly reset: () => void
}

interface InputProps<T> extends Binding<T> {
  readonly label: string
  readonly hint?: string | undefined
  readonly required?: boolean
}

/**
 * Holds a dialog's form until the dialog closes. Fields that the user has not edited follow
 * `initial`, so the form reflects changes that are made elsewhere. So do the items of edited lists.
 * @param separators names the fields that hold the text of a list
 */
export function useDraft<T extends object>(
  initial: T,
  separators: { readonly [K in keyof T]?: Separator } = {},
): Draft<T> {
  const [edits, setEdits] = useState<{ readonly [K in keyof T]?: FieldEdit<T[K]> }>({})
  useDialogReset(() => setEdits({}))
  const form = { ...initial }
  const bindings = (Object.keys(initial) as (keyof T)[]).map(name => {
    const [base, edit] = [initial[name], edits[name]]
    if (edit) form[name] = merged(base, edit, separators[name])
    const change = (value: unknown): void =>
      setEdits(before => ({ ...before, [name]: { base, value } }))
    return [name, { value: form[name], change }]
  })
  return { form, fields: Object.fromEntries(bindings), reset: () => setEdits({}) }
}

function Labelled({
  label,
  hint,
  control,
}: Pick<InputProps<unknown>, 'label' | 'hint'> & {
  readonly control: (ids: {
    id: string
    'aria-describedby': string | undefined
  }) => ComponentChildren
}) {
  const id = useId()
  return (
    <div class="input">
      <label for={id}>{label}</label>
      {control({ id, 'aria-describedby': hint && `${id}-hint` })}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  )
}

export function TextInput({
  label,
  hint,
  isSecret,
  ...rest
}: InputProps<string> &
  Pick<TextControlProps, 'placeholder' | 'acceptsLines'> & { readonly isSecret?: boolean }) {
  return (
    <Labelled
      label={label}
      hint={hint}
      control={ids => <TextControl {...ids} {...rest} isMasked={isSecret} />}
    />
  )
}

export function LinesInput({
  label,
  hint,
  change,
  ...rest
}: InputProps<string> & { readonly placeholder?: string }) {
  return (
    <Labelled
      label={label}
      hint={hint}
      control={ids => (
        <textarea
          {...ids}
          {...rest}
          rows={4}
          spellcheck={false}
          onInput={event => change(event.currentTarget.value)}
        />
      )}
    />
  )
}

export function SelectInput<T extends string>({
  label,
  hint,
  ...rest
}: InputProps<T> & { readonly options: SelectOptions<T> }) {
  return <Labelled label={label} hint={hint} control={ids => <Select {...ids} {...rest} />} />
}

export function CheckInput({ label, hint, value, change, required }: InputProps<boolean>) {
  const id = useId()
  return (
    <div class="input toggle">
      <input
        id={id}
        type="checkbox"
        checked={value}
        required={required}
        aria-describedby={hint && `${id}-hint`}
        onChange={event => change(event.currentTarget.checked)}
      />
      <label for={id}>{label}</label>
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  )
}
