// Helpers for reading JSON whose structure is unknown.

export type JsonObject = Readonly<Record<string, unknown>>

/** Parses JSON. Returns undefined if the string is not valid JSON. */
export function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Returns the value if it is an object, or an empty object otherwise. */
export function asObject(value: unknown): JsonObject {
  return isObject(value) ? value : {}
}

/** Returns the value if it is a string, or an empty string otherwise. */
export function asString(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

/** Returns the value if it is an array, or an empty array otherwise. */
export function asList(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : []
}
