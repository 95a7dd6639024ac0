// Declares the free-form fields, into which a Compose file can substitute a password. A spec does
// not record what was substituted, because other clients substitute too, and guessing from names or
// values would miss some. Every value of these fields is therefore hidden, and only names are not.
// @see docs/design/access.md#hidden-values
import { StatusError } from '../../runtime/errors.ts'
import { optionSupport } from '../net/driver-options.ts'
import { type FieldPolicy, HIDDEN, list, storedValue } from './field.ts'

type Strings = Readonly<Record<string, string>>
type Words = readonly string[]
type HidingPolicy<T> = Required<Pick<FieldPolicy<T>, 'hide' | 'restore'>>

/** The labels with which Docker and Skein identify objects. Routes can contain credentials. */
const SYSTEM_LABEL =
  /^(?:com\.docker\.(?:compose|stack|swarm|volume)\.|io\.skein\.|skein\.(?!route(?:\.|$)))/
/** Such an option can only be a switch, a number or an address, on which Skein itself acts. */
const isNetworkSetting = (name: string, value: string): boolean =>
  optionSupport(name, value, true).kind === 'honoured'

export const variableName = (variable: string): string => variable.split('=', 1)[0] ?? ''

export const ENVIRONMENT: FieldPolicy<Words> = list<string>(
  {
    hide: variable => (variable.includes('=') ? `${variableName(variable)}=${HIDDEN}` : variable),
    restore(variable, stored) {
      const name = variableName(variable)
      return variable === `${name}=${HIDDEN}` ? storedValue(stored, `variable ${name}`) : variable
    },
  },
  variableName,
)

/** A command is hidden as a whole, because its words cannot be matched after one is inserted. */
export const COMMAND: HidingPolicy<Words> = {
  hide: words => (words.length > 0 ? [HIDDEN] : words),
  restore(words, stored) {
    if (!words.includes(HIDDEN)) return words
    if (words.length === 1) return storedValue(stored?.length ? stored : undefined, 'a command')
    throw new StatusError(
      'InvalidArgument',
      `the placeholder ${HIDDEN} stands for a whole command, and cannot be combined with other arguments; set the complete command`,
    )
  },
}

export const SHELL_COMMAND: HidingPolicy<string> = {
  hide: line => line && HIDDEN,
  restore: (line, stored) =>
    line === HIDDEN ? storedValue(stored || undefined, 'a command') : line,
}

/** The first word is not part of the command. It selects a shell, or disables the check. */
export const HEALTH_TEST: HidingPolicy<Words> = {
  hide: test => [...test.slice(0, 1), ...COMMAND.hide(test.slice(1))],
  restore(test, stored) {
    if (!test.includes(HIDDEN)) return test
    const sameKind = stored?.[0] === test[0] ? stored : undefined
    return [...test.slice(0, 1), ...COMMAND.restore(test.slice(1), sameKind?.slice(1))]
  },
}

export const DRIVER_OPTIONS: HidingPolicy<Strings> = hiddenMap('option')
export const NETWORK_OPTIONS: HidingPolicy<Strings> = hiddenMap('option', isNetworkSetting)
export const HEADER_VALUES: HidingPolicy<Strings> = hiddenMap('header')
export const LABEL_VALUES: HidingPolicy<Strings> = hiddenMap('label', name =>
  SYSTEM_LABEL.test(name),
)

/** Empty values stay visible. They contain no secret, and may mean "remove" or "off". */
function hiddenMap(
  noun: string,
  isPublic?: (name: string, value: string) => boolean,
): HidingPolicy<Strings> {
  return {
    hide: map =>
      withValues(map, (value, name) => (!value || isPublic?.(name, value) ? value : HIDDEN)),
    restore: (map, stored = {}) =>
      withValues(map, (value, name) => {
        const kept = Object.hasOwn(stored, name) ? stored[name] : undefined
        if (value === HIDDEN) return storedValue(kept, `${noun} ${name}`)
        // `USER:(hidden)` is how a route shows a password, but a whole value is hidden here.
        if (value === kept || !value.includes(`:${HIDDEN}`)) return value
        return storedValue<string>(undefined, `a part of ${noun} ${name}`)
      }),
  }
}

/** Returns the same object if no value changes. */
function withValues(map: Strings, change: (value: string, name: string) => string): Strings {
  const entries = Object.entries(map).map(([name, value]) => [name, change(value, name)] as const)
  return entries.every(([name, value]) => value === map[name]) ? map : Object.fromEntries(entries)
}
