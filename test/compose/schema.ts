// Compares Skein's tables of keys with the JSON schema that is embedded in the Compose program.
import { readFileSync } from 'node:fs'
import { PLACES } from '../manual/compose.ts'
import { object, objects, text } from './compose-config.ts'
import type { Settings } from './model.ts'

/** Returns every key of the schema by its location, such as `services.NAME.ports[].target`. */
export function schemaKeys(program: string): readonly string[] {
  const content = readFileSync(program, 'latin1')
  const id = content.search(/"\$id": "compose_spec\.json"/)
  if (id < 0) throw new Error(`${program} contains no schema`)
  const start = content.lastIndexOf('{', id)
  const schema = object(JSON.parse(content.slice(start, content.indexOf('\n}', id) + 2)))
  return [...new Set(keysBelow(schema, '', object(schema['$defs'])))]
}

function keysBelow(schema: Settings, place: string, definitions: Settings): readonly string[] {
  const below = (inner: unknown, at: string): readonly string[] =>
    inner === undefined ? [] : keysBelow(object(inner), at, definitions)
  const named = Object.entries(object(schema['properties'])).flatMap(([key, inner]) => {
    const at = place === '' ? key : `${place}.${key}`
    return [at, ...below(inner, at)]
  })
  return [
    ...named,
    ...below(definitions[text(schema['$ref']).replace('#/$defs/', '')], place),
    ...['oneOf', 'anyOf', 'allOf'].flatMap(kind =>
      objects(schema[kind]).flatMap(inner => below(inner, place)),
    ),
    ...below(schema['items'], `${place}[]`),
    ...Object.values(object(schema['patternProperties'])).flatMap(inner =>
      below(inner, `${place}.NAME`),
    ),
  ]
}

/** Returns the keys that no table lists. Keys within an ignored or rejected one need no entry. */
export function unknownKeys(keys: readonly string[]): readonly string[] {
  const fates = new Map(
    Object.entries(PLACES).flatMap(([places, table]) =>
      expanded(places).flatMap(place =>
        Object.entries(table).map(([key, { kind }]) => [place ? `${place}.${key}` : key, kind]),
      ),
    ) as [string, string][],
  )
  const unread = [...fates].filter(([, kind]) => kind !== 'honoured').map(([key]) => key)
  const isUnread = (key: string): boolean =>
    unread.some(outer => key.startsWith(`${outer}.`) || key.startsWith(`${outer}[]`))
  return keys.filter(key => !fates.has(key) && !isUnread(key))
}

/** In a list such as `a.b, c`, each later place omits a prefix of the first one. */
function expanded(places: string): readonly string[] {
  if (places.startsWith('*'))
    return ['networks', 'volumes', 'configs', 'secrets'].map(kind => places.replace('*', kind))
  const [first = '', ...others] = places.split(', ')
  const steps = first.split('.')
  const prefixes = steps.map((_, length) => steps.slice(0, length))
  return [first, ...others.flatMap(other => prefixes.map(prefix => [...prefix, other].join('.')))]
}
