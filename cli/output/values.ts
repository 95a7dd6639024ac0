// Plans and histories hide values in every format, because their output ends up in CI logs.
import { Option } from 'commander'

export interface ValueFlags {
  readonly showValues?: boolean
}

export function showValuesOption(): Option {
  return new Option('--show-values', 'show the values of variables, commands, labels and options')
}
