import { Option } from 'commander'
import { PRIORITY_MAX } from '../../../services/service/priority.ts'
import { wholeNumber } from '../../flags/values.ts'

export function maxPriorityOption(): Option {
  return new Option(
    '--max-priority <n>',
    'highest service priority that the role may use, or "default" (0, or no limit if the role applies to all stacks)',
  )
}

/** Returns the part of a role's spec that the flag sets. */
export function maxPriorityOf(
  text: string | undefined,
  current?: number,
): { readonly maxPriority?: number } {
  if (text === 'default') return {}
  const maxPriority =
    text === undefined ? current : wholeNumber('--max-priority', text, 0, PRIORITY_MAX)
  return maxPriority === undefined ? {} : { maxPriority }
}
