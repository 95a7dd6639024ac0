import { Command } from 'commander'
import type { StackSummary } from '../../../proto/index.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { CommandContext } from '../../context.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

const FIELDS: readonly ListField<StackSummary>[] = [
  { name: 'Name', value: stackName },
  { name: 'Services', value: row => String(row.services) },
  { name: 'Networks', value: row => String(row.networks), hidden: true },
  { name: 'Secrets', value: row => String(row.secrets), hidden: true },
  { name: 'Configs', value: row => String(row.configs), hidden: true },
  {
    name: 'State',
    value: stateOf,
    hidden: true,
  },
  { name: 'CopyOf', value: ({ stack }) => stack?.clone?.source ?? '', hidden: true },
]

/** `stack ls` lists the stacks, sorted by name. */
export function command(context: CommandContext): Command {
  return addListOptions(new Command('ls'))
    .description('List stacks')
    .action(async (flags: ListFlags) => {
      const api = await context.connect()
      const { stacks } = await api.control.listStacks({})
      const rows = stacks.toSorted((a, b) => naturalCompare(stackName(a), stackName(b)))
      // The table has Docker's columns, unless it would hide that a stack is stopped or sealed.
      const showsState = rows.some(row => row.stopped || row.stack?.clone)
      const fields = FIELDS.map(field =>
        field.name === 'State' ? { ...field, hidden: !showsState } : field,
      )
      context.stdout.write(renderList(rows, fields, flags))
    })
}

function stateOf({ stack, stopped }: StackSummary): string {
  const state = stack?.removing ? 'removing' : stopped ? 'stopped' : 'deployed'
  if (!stack?.clone) return state
  if (stack.clone.preparation) return 'sealed, copying'
  return state === 'deployed' ? 'sealed' : `sealed, ${state}`
}

export function stackName({ stack }: StackSummary): string {
  return nameOf(stack)
}
