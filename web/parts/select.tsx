// A drop-down list without a label of its own.
import type { SelectHTMLAttributes } from 'preact'
import type { Binding } from './binding.ts'

export type SelectOptions<T> = readonly (readonly [value: T, text: string])[]

export function Select<T extends string | number>({
  options,
  change,
  ...rest
}: Binding<T> &
  Pick<SelectHTMLAttributes, 'id' | 'aria-label' | 'required'> & {
    readonly options: SelectOptions<T>
  }) {
  const choose = (index: number): void => options[index] && change(options[index][0])
  return (
    <select {...rest} onChange={event => choose(event.currentTarget.selectedIndex)}>
      {options.map(([value, text]) => (
        <option key={value} value={value}>
          {text}
        </option>
      ))}
    </select>
  )
}
