// Parses cron expressions by the rules of crontab(5) and Vixie cron. The croner package computes
// the times. This module rewrites syntax that croner rejects and overrides croner's defaults where
// they differ from those rules.
import { Cron, CronPattern } from 'croner'
import { messageOf } from '../../runtime/errors.ts'

const MODE = '5-or-6-parts'
const WEEKDAYS = 'sunday monday tuesday wednesday thursday friday saturday'.split(' ')
const MONTHS =
  'january february march april may june july august september october november december'.split(' ')

/**
 * The cron fields in order, starting with the optional seconds field. `last` is the upper bound for
 * the `N/STEP` syntax.
 */
const FIELDS = [
  { last: '59', names: [] },
  { last: '59', names: [] },
  { last: '23', names: [] },
  { last: '31', names: [] },
  { last: '12', names: MONTHS },
  { last: '6', names: WEEKDAYS },
] as const

/**
 * Parses a cron expression. The returned Cron has no callback, so it does not start a timer.
 * @param timeZone an empty string means UTC
 * @throws Error that describes the invalid field
 */
export function parseCron(expression: string, timeZone: string): Cron {
  const options = { timezone: timeZone || 'UTC', mode: MODE } as const
  const given = expression.trim().split(/\s+/)
  try {
    if (given.length === 1) return new Cron(expression.trim(), options)
    const fields = (given.length === 5 ? ['0', ...given] : given).map(normalizeField)
    return new Cron(withFixedTimesListed(fields).join(' '), {
      ...options,
      // A day matches if either the day-of-month or the day-of-week field matches. If one of them
      // begins with `*`, as in `*/2`, both must match.
      domAndDow: [fields[3], fields[5]].some(field => field?.startsWith('*')),
      fixedTimeRule: 'no-wildcard',
    })
  } catch (error) {
    throw new Error(messageOf(error).replace(/^Cron\w+: /, ''), { cause: error })
  }
}

function normalizeField(field: string, index: number): string {
  const { last, names } = FIELDS[index] ?? FIELDS[0]
  const items = field.split(',').map(item => {
    const short = item.replace(/[a-z]{4,}/gi, word => abbreviate(word, names))
    // Sunday can be written as 0 or 7. Normalize it to 0 at the start of a step expression (`7/2`)
    // and to 7 at the end of a range (`5-0`).
    const ordered =
      names === WEEKDAYS ? short.replace(/^7\//, '0/').replace(/(?<=^[1-7]-)0\b/, '7') : short
    return ordered.replace(/^(\w+)\//, `$1-${last}/`)
  })
  return items.join(',')
}

/**
 * Abbreviates day and month names: `Monday` becomes `Mon` and `tues` becomes `tue`. Preserves the
 * suffix L (last in the month).
 */
function abbreviate(word: string, names: readonly string[]): string {
  const isName = (text: string): boolean => names.some(name => name.startsWith(text.toLowerCase()))
  if (isName(word)) return word.slice(0, 3)
  return /l$/i.test(word) && isName(word.slice(0, -1)) ? `${word.slice(0, 3)}L` : word
}

/**
 * When no time field begins with `*`, the schedule has fixed times of day, each of which runs once
 * across a daylight-saving change. croner applies that rule only to fields without steps.
 */
function withFixedTimesListed(fields: readonly string[]): readonly string[] {
  const times = fields.slice(0, 3)
  if (times.some(field => field.startsWith('*')) || !/[*/]/.test(times.join())) return fields
  const { second, minute, hour } = new CronPattern(fields.join(' '), undefined, { mode: MODE })
  const lists = [second, minute, hour].map(set => set.flatMap((on, value) => (on ? [value] : [])))
  return [...lists.map(list => list.join(',')), ...fields.slice(3)]
}
