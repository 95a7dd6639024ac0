import { Option } from 'commander'
import type { FieldFlag } from '../../services/container/kind.ts'
import { pairs } from '../flags/values.ts'
import type { Flags } from './flags.ts'
import { listed, mapped } from './lists.ts'
import { fieldsOf, type ScalarTable, type ScalarValues } from '../../services/spec/field-table.ts'

/** Returns accessors for the flag of a field, such as `--hostname <name>`. */
export function fieldFlag(option: string, flags: Flags): FieldFlag {
  const declared = new Option(option)
  const [flag, name] = [declared.long ?? option, declared.attributeName()]
  return {
    value: parse => flags.read(name, parse),
    durationMs: () => flags.durationMs(name),
    choice: words => flags.choice(name, words),
    isOn: () => flags.bool(name),
    list: before => listed(before, flags, name),
    map: before => mapped(before, pairs(flag, flags.added(name)), flags.removed(name)),
  }
}

/** Returns the flags of a table that the user passed, such as `--update-delay`. */
export function givenFlags<V>(table: ScalarTable<V>, flags: Flags): readonly string[] {
  return fieldsOf(table)
    .flatMap(([, { flag }]) => (flag ? [new Option(flag[0])] : []))
    .filter(option => flags.has(option.attributeName()))
    .flatMap(({ long }) => long ?? [])
}

/**
 * Applies the flags of a table to a draft of its message.
 * @returns the values that were set
 * @throws Failure (usage) if a flag's value is invalid
 */
export function applyFieldFlags<V>(
  table: ScalarTable<V>,
  draft: NoInfer<ScalarValues<V>>,
  flags: Flags,
): Partial<V> {
  const message = draft as Partial<V>
  const values: Partial<V> = {}
  for (const [name, { kind, flag }] of fieldsOf(table)) {
    const value = flag && kind.flag?.(fieldFlag(flag[0], flags), message[name])
    if (value === null) delete message[name]
    else if (value !== undefined) Object.assign(values, { [name]: value })
  }
  Object.assign(message, values)
  return values
}
