// Plans and histories mask environment values in text output. JSON and templates have the values.
import { Option } from 'commander'
import { maskChange } from '../../services/format/masking.ts'

export interface ValueFlags {
  readonly showValues?: boolean
}

export function showValuesOption(): Option {
  return new Option('--show-values', 'do not mask the values of environment variables')
}

export function shownChanges(lines: readonly string[], flags: ValueFlags): readonly string[] {
  return flags.showValues ? lines : lines.map(maskChange)
}
