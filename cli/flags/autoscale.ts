import { make } from '../../proto/codec.ts'
import { type Autoscale, v1 } from '../../proto/index.ts'
import { parseNanoCpus } from '../../services/resource/parse.ts'
import { usage } from '../failure.ts'
import type { Flags } from '../spec/flags.ts'
import { csvFields, read, wholeNumber } from './values.ts'

const FLAG = '--autoscale'
const EXAMPLE = `for example: ${FLAG} min=2,max=10,requests=20`

/**
 * Applies `--autoscale` and `--no-autoscale`. Keys that are not given keep their values, and any
 * `--autoscale` ends a suspension.
 * @returns empty settings for `--no-autoscale`, because an update without any keeps the stored ones
 * @throws Failure (usage) if the value is invalid
 */
export function autoscaleOf(before: Autoscale | null, flags: Flags): Autoscale | null {
  if (flags.bool('autoscale') === false) return before && make(v1.Autoscale, {})
  const text = flags.text('autoscale')?.trim()
  if (text === undefined) return before
  const settings = { min: 1, max: 0, cpus: 0, requests: 0, ...before, suspended: false }
  if (text === 'resume') {
    if (!before) throw usage(`${FLAG} resume: the service has no autoscaling settings`, EXAMPLE)
    return settings
  }
  for (const { key, value = '' } of csvFields(FLAG, text)) {
    const [name, given] = [`${FLAG} ${key}`, value.trim()]
    if (key === 'min' || key === 'max') settings[key] = wholeNumber(name, given, 1)
    else if (key === 'requests') settings.requests = wholeNumber(name, given)
    else if (key === 'cpus') settings.cpus = read(name, given, parseNanoCpus) / 1e9
    else throw usage(`${FLAG}: unknown key "${key}"; use min, max, cpus or requests`, EXAMPLE)
  }
  if (settings.max === 0) throw usage(`${FLAG}: max is required`, EXAMPLE)
  return settings
}
