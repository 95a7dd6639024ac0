// Runs `docker compose config` and provides typed access to its output.
import { type ExecException, execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { parseDocument, visit } from 'yaml'
import { isSettings, type Settings } from './model.ts'
import type { Project } from './project.ts'

const run = promisify(execFile)
const OUTPUT_MAX = 64 * 1024 * 1024
const TIMEOUT_MS = 60_000

/** Thrown when Compose runs but rejects the project. */
export class InvalidProject extends Error {}

export interface ComposeConfig {
  readonly document: Settings
  /** Values of the variables that secrets and configs reference in `environment:`. */
  readonly variables: Settings
}

/** @throws InvalidProject with Compose's error message */
export async function composeConfig(program: string, project: Project): Promise<ComposeConfig> {
  const document = await config(program, project, '')
  const names = ['secrets', 'configs']
    .flatMap(section => Object.values(object(document[section])))
    .map(payload => text(object(payload)['environment']))
    .filter(name => /^[a-z_]\w*$/i.test(name))
  if (names.length === 0) return { document, variables: {} }
  // Compose's output omits the values of these variables, so pass an additional file that makes
  // Compose interpolate them.
  const probe = { 'x-variables': Object.fromEntries(names.map(name => [name, `\${${name}}`])) }
  const probed = await config(program, project, JSON.stringify(probe))
  return { document, variables: object(probed['x-variables']) }
}

/** Reads the YAML output, because Compose fails to write `build.ssh` as JSON. */
async function config(program: string, { files, env }: Project, extra: string): Promise<Settings> {
  const flags = [...files, ...(extra === '' ? [] : ['-'])].flatMap(file => ['-f', file])
  const running = run(program, [...flags, 'config'], {
    env,
    maxBuffer: OUTPUT_MAX,
    timeout: TIMEOUT_MS,
    // Use SIGKILL, because Compose traps SIGTERM and would not exit if it were stuck in an infinite
    // loop.
    killSignal: 'SIGKILL',
  })
  // Ignore write errors. Compose may exit before it reads its input, and its exit code then reports
  // the failure.
  running.child.stdin?.on('error', () => undefined).end(extra)
  try {
    return object(unescaped(parsed((await running).stdout)))
  } catch (error) {
    const { code, killed, stderr = '' } = error as ExecException & { stderr?: string }
    if (killed === true) throw new InvalidProject(`timed out after ${TIMEOUT_MS} ms`)
    if (typeof code !== 'number') throw error
    const lines = stderr.split('\n').filter(line => line !== '' && !line.startsWith('time='))
    throw new InvalidProject(lines.slice(0, 2).join(' '))
  }
}

/**
 * Go's YAML encoder leaves strings such as `1e999` unquoted, although other parsers read them as
 * numbers.
 */
function parsed(output: string): unknown {
  const document = parseDocument(output)
  visit(document, {
    Scalar(_, node) {
      if (typeof node.value === 'number' && String(node.value) !== node.source)
        node.value = node.source
    },
  })
  return document.toJS()
}

/**
 * Undoes Compose's escaping. Compose writes `$` as `$$` so that its output is itself a valid
 * Compose file.
 */
function unescaped(value: unknown): unknown {
  if (typeof value === 'string') return value.replaceAll('$$', '$')
  if (Array.isArray(value)) return value.map(unescaped)
  if (!isSettings(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, each]) => [unescaped(key), unescaped(each)]),
  )
}

export function object(value: unknown): Settings {
  return isSettings(value) ? value : {}
}

export function objects(value: unknown): readonly Settings[] {
  return Array.isArray(value) ? value.map(object) : []
}

export function text(value: unknown): string {
  if (value === undefined || value === null) return ''
  return typeof value === 'string' ? value : JSON.stringify(value)
}

export function texts(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.map(text) : []
}

/** Converts a value to a map of strings, omitting keys that have no value. */
export function mapping(value: unknown): ReadonlyMap<string, string> {
  const entries = Object.entries(object(value)).filter(([, each]) => each !== null)
  return new Map(entries.map(([key, each]) => [key, text(each)]))
}

const UNITS_MS: Readonly<Record<string, number>> = { h: 3_600_000, m: 60_000, s: 1000, ms: 1 }

/** Parses a Go duration such as `1m30s`. */
export function durationMs(value: unknown): number {
  const parts = [...text(value).matchAll(/([\d.]+)(ms|h|m|s)/g)]
  return Math.round(
    parts.reduce((sum, [, amount, unit = '']) => sum + Number(amount) * (UNITS_MS[unit] ?? 0), 0),
  )
}
