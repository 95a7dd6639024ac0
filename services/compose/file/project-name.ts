// Determines the name of a Compose project, which becomes the stack's name.
import { isScalar } from 'yaml'
import { isObjectName } from '../../kinds/names.ts'
import type { ComposeOptions } from '../stack.ts'
import type { YamlDocument } from './document.ts'
import { interpolate, type ComposeVariables } from './interpolate.ts'

const VARIABLE = 'COMPOSE_PROJECT_NAME'

/**
 * Normalizes a name as Compose does. Trailing separators are also removed, because the cluster
 * rejects them. Returns an empty string if the input has no valid character.
 */
export function normalizeProjectName(text: string): string {
  const name = text.toLowerCase().replace(/[^a-z0-9_-]/g, '')
  return /[a-z0-9](?:.*[a-z0-9])?/.exec(name)?.[0] ?? ''
}

/**
 * Returns the project name specified by the caller or the environment, which takes precedence over
 * the name in the compose files.
 */
export function explicitProjectName({ projectName, env }: ComposeOptions): string | undefined {
  return projectName ?? (env[VARIABLE] || undefined)
}

/**
 * Returns the project name: the name from the caller or the environment, otherwise the last `name:`
 * in the files, otherwise the default. The name is determined before interpolation, because every
 * file can use it as a variable.
 */
export function projectName(
  documents: readonly YamlDocument[],
  options: ComposeOptions,
): string | undefined {
  const given = explicitProjectName(options)
  if (given !== undefined) return given
  const written = documents.map(writtenName).findLast(name => name !== '')
  if (written === undefined) return options.defaultName
  const name = interpolated(written, options.env)
  return options.legacy === true && isObjectName(name) ? name : normalizeProjectName(name)
}

/** Returns the variables for a file, including COMPOSE_PROJECT_NAME. */
export function withProjectName(document: YamlDocument, options: ComposeOptions): ComposeVariables {
  const { env } = options
  const name = projectName([document], options)
  return name === undefined || env[VARIABLE] === name ? env : { ...env, [VARIABLE]: name }
}

function writtenName(document: YamlDocument): string {
  const node: unknown = document.has('name') ? document.get('name', true) : undefined
  if (!isScalar(node) || node.value === null || node.tag === '!reset') return ''
  return node.source ?? ''
}

/**
 * Substitutes the variables in a string.
 * @returns '' if the string is invalid. The error is reported later, when the file's tree is built.
 */
function interpolated(text: string, env: ComposeVariables): string {
  try {
    return interpolate(text, env).text
  } catch {
    return ''
  }
}
