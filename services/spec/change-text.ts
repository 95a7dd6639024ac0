// Writes the changes of a spec for a plan, in which no value appears as JSON.
import { isObject } from '../../runtime/json.ts'
import { isEmpty } from '../docker/json.ts'
import { variableName } from '../permissions/hidden-values.ts'
import { humanSize } from '../format/size.ts'
import { formatDuration } from '../resource/parse.ts'
import { describeChange, type SpecChange } from './diff.ts'

/** Fields that follow from others, or that Skein sets for itself. */
const DERIVED = new Set([
  'configId',
  'secretId',
  'volumeLabels',
  'defaultOrder',
  'orderSet',
  'sharesData',
  'sharesDatabase',
])
const NETWORK_PATH = /^task\.networks(?:\[\d+\])?\.target$/

type NetworkNames = (id: string) => string

/** Returns one line for the change, and one for each variable inside an added or removed value. */
export function changeLines(change: SpecChange, networkName: NetworkNames): readonly string[] {
  const { path, before, after } = change
  const show = (value: unknown): string | undefined =>
    value === undefined || value === null ? undefined : valueText(path, value, networkName)
  const variables = [
    ...variablesIn(path, before).map(([at, entry]) => ({ path: at, before: entry, after: null })),
    ...variablesIn(path, after).map(([at, entry]) => ({ path: at, before: null, after: entry })),
  ]
  const whole = path.endsWith('.env') && variables.length > 0
  const own = whole ? [] : [{ path, before: show(before), after: show(after) }]
  return [...own, ...variables].map(describeChange)
}

function variablesIn(path: string, value: unknown): readonly (readonly [string, string])[] {
  if (Array.isArray(value) && path.endsWith('.env'))
    return value.map((entry: string) => [`${path}[${variableName(entry)}]`, entry])
  if (!Array.isArray(value) && !isObject(value)) return []
  return Object.entries(value).flatMap(([key, item]) => variablesIn(`${path}.${key}`, item))
}

function valueText(path: string, value: unknown, networkName: NetworkNames): string {
  const nested = (at: string, item: unknown): string => {
    const text = valueText(at, item, networkName)
    return isObject(item) ? `(${text})` : text
  }
  if (typeof value === 'number') return numberText(path, value)
  if (typeof value === 'string') return NETWORK_PATH.test(path) ? networkName(value) : value || '""'
  if (Array.isArray(value)) return value.map(item => nested(path, item)).join(' ') || 'none'
  if (!isObject(value)) return String(value)
  const fields = Object.entries(value)
    .filter(([key, item]) => !isEmpty(item) && !DERIVED.has(key) && key !== 'env')
    .map(([key, item]) => {
      const name = key.replace(/(?:Ms|Bytes)$/, '')
      return item === true ? name : `${name} ${nested(`${path}.${key}`, item)}`
    })
  return fields.join(', ') || 'defaults'
}

function numberText(path: string, value: number): string {
  if (value > 0 && path.endsWith('Ms')) return formatDuration(value)
  if (value > 0 && path.endsWith('Bytes')) return humanSize(value)
  return /\.(?:tmpfsM|m)ode$/.test(path) ? `0${value.toString(8)}` : String(value)
}
