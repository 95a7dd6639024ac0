// Assigns a new volume, network, secret or config to a stack.
import { STACK_LABEL } from '../../services/project/compose-project.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { may } from '../live/permissions.ts'
import { tables } from '../live/store.ts'
import type { Binding } from './binding.ts'
import { SelectInput } from './inputs.tsx'

export const stackLabels = (stack: string): Record<string, string> =>
  stack === '' ? {} : { [STACK_LABEL]: stack }

/** Returns the value of the `--label` flag, or an empty string if there is no stack. */
export const stackLabel = (stack: string): string => stack && `${STACK_LABEL}=${stack}`

/** Shown only to users who are limited to some stacks, because they cannot use other objects. */
export function StackChoice({ value, change }: Binding<string>) {
  const stacks = [...tables.stack.value.values()].map(nameOf).filter(name => may('deploy', name))
  if (may('deploy') || stacks.length === 0) return null
  return (
    <SelectInput
      label="Stack"
      hint="Without a stack, the name must match one of your role’s stack patterns."
      value={value}
      options={[['', 'None'], ...stacks.toSorted().map(name => [name, name] as const)]}
      change={change}
    />
  )
}
