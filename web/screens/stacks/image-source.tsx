// Chooses the stack whose images a deploy promotes.
import { nameOf } from '../../../services/kinds/object-names.ts'
import { may } from '../../live/permissions.ts'
import { tables } from '../../live/store.ts'
import { SelectInput } from '../../parts/inputs.tsx'
import type { StackEdit } from './edit.ts'

export function ImageSource({
  edit,
  change,
}: {
  readonly edit: StackEdit
  readonly change: (changes: Partial<StackEdit>) => void
}) {
  const { name, imagesFrom = '' } = edit
  // A choice stays visible even if its stack is removed, because the request still contains it.
  const stacks = [...tables.stack.value.values()]
    .map(nameOf)
    .filter(each => each !== name.trim() && may('deploy', each))
  const choices = [...new Set([...stacks, imagesFrom])].filter(Boolean).toSorted()
  if (choices.length === 0) return null
  return (
    <SelectInput
      label="Images from"
      hint="To promote a tested release, choose the stack that runs it. Databases keep their images."
      value={imagesFrom}
      options={[['', 'This file'], ...choices.map(each => [each, `Stack ${each}`] as const)]}
      change={stack => change({ imagesFrom: stack })}
    />
  )
}
