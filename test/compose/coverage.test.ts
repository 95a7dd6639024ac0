// Goal: `npm run compare` detects a change in every key that Skein honors, unless intended.ts lists
// the key with a reason.
// Method: remove or change each key in every-key/compose.yaml, and compare Skein's parsed result
// before and after.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { parse } from 'yaml'
import { findPath } from '../../cli/find-path.ts'
import { parseCompose } from '../../services/compose/parse.ts'
import { object } from './compose-config.ts'
import { isIntended, NOT_COMPARED } from './intended.ts'
import { keysWithFate, occurrences, type Path } from './keys.ts'
import { compareModels, type Model, type Settings } from './model.ts'
import { skeinModel } from './skein-model.ts'

const fileName = join(import.meta.dirname, 'every-key/compose.yaml')
const sample = parse(readFileSync(fileName, 'utf8')) as Settings

/**
 * Replacement values for settings that refer to other objects and must stay valid. Every other
 * value is changed by appending `1`.
 */
const SUBSTITUTES: Readonly<Record<string, string>> = {
  'lib/part.yaml': 'lib/other.yaml',
  'values.txt': 'lib/other.yaml',
  HOME: 'OTHER',
  volume: 'image',
  site: 'home',
  password: 'key',
}

function read(document: unknown): Model {
  const stack = parseCompose(JSON.stringify(document), {
    fileName,
    defaultName: 'other',
    env: { HOME: '/home/user', OTHER: 'other' },
    readFile: readFileSync,
    findPath,
  })
  return skeinModel(stack)
}

/** The other services and sections that each service or section in the sample file depends on. */
const NEEDS: Readonly<Record<string, readonly string[]>> = {
  networked: ['throttled', 'networks'],
  networks: ['networked', 'throttled'],
  stored: ['volumes', 'configs', 'secrets'],
  configs: ['stored', 'volumes', 'secrets'],
  secrets: ['stored', 'volumes', 'configs'],
  source: ['volumes'],
  dump: ['source', 'volumes'],
  built: ['secrets'],
}

/**
 * Returns the subset of the sample file that is needed to evaluate the value at the given path. The
 * subset is faster to parse than the whole file.
 */
function around([section, name]: Path): Settings {
  const part = String(section === 'services' ? (name ?? 'throttled') : section)
  const kept = [part, 'name', 'throttled', ...(NEEDS[part] ?? [])]
  const only = (all: Settings): Settings =>
    Object.fromEntries(Object.entries(all).filter(([key]) => kept.includes(key)))
  return { ...only(sample), services: only(object(sample['services'])) }
}

function changed(
  value: unknown,
  [step, ...rest]: Path,
  change: (old: unknown) => unknown,
): unknown {
  if (step === undefined) return change(value)
  if (Array.isArray(value))
    return value.map((item: unknown, i) => (i === step ? changed(item, rest, change) : item))
  return { ...object(value), [step]: changed(object(value)[step], rest, change) }
}

/** Returns a different value of the same type. For a list or mapping, changes the first value. */
function other(value: unknown): unknown {
  if (typeof value === 'string') return SUBSTITUTES[value] ?? `${value}1`
  if (typeof value === 'number') return value + 1
  if (typeof value === 'boolean') return !value
  return changed(value, [Array.isArray(value) ? 0 : (Object.keys(object(value))[0] ?? '')], other)
}

const originals = new Map<string, Model>()

function isNoticed(path: Path): boolean {
  const document = around(path)
  const id = path.slice(0, 2).join()
  const before = originals.get(id) ?? read(document)
  originals.set(id, before)
  return [() => undefined, other].some(change => {
    let after: Model
    try {
      after = read(changed(document, path, change))
    } catch {
      return false
    }
    return compareModels(before, after).some(each => !isIntended(each, document, []))
  })
}

const matches = (pattern: string, key: string): boolean =>
  pattern === key || (['x-skein', 'jobs'].includes(pattern) && key.split('.').includes(pattern))

t.test('every honored key is compared or listed', async t => {
  const listed = Object.keys(NOT_COMPARED)
  const keys = keysWithFate('honoured')
  t.ok(keys.length > 200, `${keys.length} keys`)
  const unnoticed = keys.filter(key => !occurrences(sample, key).some(isNoticed))
  t.strictSame(
    unnoticed.filter(key => !listed.some(pattern => matches(pattern, key))),
    [],
    'add these to every-key/compose.yaml and the Model of Skein, or to NOT_COMPARED',
  )
  t.strictSame(
    listed.filter(pattern => !unnoticed.some(key => matches(pattern, key))),
    [],
    'NOT_COMPARED lists no other keys',
  )
})
