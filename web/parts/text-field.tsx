import type { LooseInputHTMLAttributes } from 'preact'
import { useId } from 'preact/hooks'
import type { Binding } from './binding.ts'

type InputOptions = Pick<
  LooseInputHTMLAttributes,
  'type' | 'required' | 'placeholder' | 'min' | 'max' | 'autocomplete'
>

/** A labelled input, with an optional hint below it. */
export function TextField({
  label,
  hint,
  value,
  change,
  ...options
}: InputOptions & Binding<string> & { readonly label: string; readonly hint?: string }) {
  const hintId = useId()
  return (
    <div>
      <label>
        {label}
        <input
          autocomplete="off"
          aria-describedby={hint && hintId}
          value={value}
          onInput={event => change(event.currentTarget.value)}
          {...options}
          type={options.type as 'text'}
        />
      </label>
      {hint && (
        <small id={hintId} class="soft">
          {hint}
        </small>
      )}
    </div>
  )
}
