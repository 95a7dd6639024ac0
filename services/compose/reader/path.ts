import { decodeText } from '../../format/text-file.ts'
import { normalPath } from '../../data/host-path.ts'
import type { ComposeReader } from './reader.ts'
import type { ComposeOptions } from '../stack.ts'

/**
 * Resolves a path from the file: `./x` and `x` are relative to the file's directory, `~` is $HOME.
 */
export function resolvePath(path: string, options: ComposeOptions, reader: ComposeReader): string {
  const absolute = absolutePath(path, options, reader)
  return options.keptSources?.get(absolute) ?? absolute
}

function absolutePath(path: string, options: ComposeOptions, reader: ComposeReader): string {
  if (path.startsWith('/')) return normalPath(path)
  if (path === '~' || path.startsWith('~/')) {
    const home = options.env['HOME']
    if (home === undefined) return reader.fail(`cannot resolve "${path}" because HOME is not set`)
    return normalPath(`${home}/${path.slice(1)}`)
  }
  const directory = directoryFor(options, reader)
  if (directory === undefined)
    return reader.fail(
      `cannot resolve relative path "${path}" because the compose file's directory is unknown`,
    )
  return normalPath(`${directory}/${path}`)
}

/** The base directory for relative paths in a value. */
export function directoryFor(options: ComposeOptions, reader: ComposeReader): string | undefined {
  return reader.directory ?? options.directory ?? directoryOf(options.fileName)
}

/** Returns the project directory, which is the directory that contains the first compose file. */
export function projectDirectory(options: ComposeOptions): string {
  return options.directory ?? directoryOf(options.fileName) ?? '/'
}

/** Returns the variables of a Git link, if they replace this env file. */
export function suppliedEnv(
  path: string,
  options: ComposeOptions,
  reader: ComposeReader,
  isRequired: boolean,
): ReadonlyMap<string, string> | undefined {
  const { storedVariables, findPath } = options
  if (!storedVariables) return undefined
  const absolute = resolvePath(path, options, reader)
  if (findPath?.(absolute) || !storedVariables.standsFor(absolute, isRequired)) return undefined
  if (storedVariables.values.size > 0) return storedVariables.values
  const problem = `${path} is not in the repository, and the link has no variables; to store them, run: skein git link ${options.projectName ?? 'STACK'} --env-file FILE`
  if (isRequired) return reader.fail(problem)
  reader.warn(problem)
  return storedVariables.values
}

/** Reads a file that the compose file refers to. */
export function readNamedFile(
  path: string,
  options: ComposeOptions,
  reader: ComposeReader,
): Uint8Array {
  if (options.readFile === undefined)
    return reader.fail(
      `cannot read "${path}" because local files are not available in this context`,
    )
  const { readFile, findPath } = options
  const absolute = resolvePath(path, options, reader)
  const found = findPath?.(absolute)
  if (found?.kind === 'folder') return reader.fail(`${path} is a directory`)
  if (findPath !== undefined && found === undefined)
    return reader.fail(`${path} does not exist${template(absolute, path, findPath)}`)
  return reader.tried(() => readFile(absolute))
}

/**
 * Suffixes of example files. Repositories often ship such a template in place of a file that would
 * contain passwords.
 */
const TEMPLATES = ['example', 'sample', 'template', 'dist']

function template(
  absolute: string,
  path: string,
  findPath: NonNullable<ComposeOptions['findPath']>,
): string {
  const ending = TEMPLATES.find(each => findPath(`${absolute}.${each}`)?.kind === 'file')
  return ending === undefined ? '' : `; create it from ${path}.${ending} and fill in the values`
}

/** Like readNamedFile(), but decrypts the content and decodes it from any supported encoding. */
export function readNamedText(
  path: string,
  options: ComposeOptions,
  reader: ComposeReader,
): string {
  const stored = readNamedFile(path, options, reader)
  const bytes = reader.tried(() => options.decryptor?.decrypt(path, stored) ?? stored)
  return reader.tried(() => decodeText(bytes), `${path}: `)
}

/** Normalizes a container path as Compose does, removing any trailing slash. */
export function containerPath(path: string): string {
  return path.startsWith('/') ? normalPath(path) : path
}

function directoryOf(fileName: string): string | undefined {
  return fileName.startsWith('/') ? fileName.slice(0, fileName.lastIndexOf('/')) : undefined
}
