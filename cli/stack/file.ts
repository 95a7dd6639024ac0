import { delimiter, posix } from 'node:path'
import { messageOf } from '../../runtime/errors.ts'
import {
  type ComposeFiles,
  type LoadedProject,
  loadProject,
} from '../../services/compose/deploy/project.ts'
import {
  type ComposeVariables,
  unsetMessage,
  unsetWarning,
} from '../../services/compose/file/interpolate.ts'
import { parseDotEnv } from '../../services/compose/file/dotenv.ts'
import { composeTree, parseProject } from '../../services/compose/parse.ts'
import { normalizeProjectName } from '../../services/compose/file/project-name.ts'
import type { ComposeOptions, ComposeText } from '../../services/compose/stack.ts'
import type { ComposeNode } from '../../services/compose/file/tree.ts'
import { fileEncryptionOf } from '../../services/format/ciphertext.ts'
import { decodeText } from '../../services/format/text-file.ts'
import { isObjectName } from '../../services/kinds/names.ts'
import { storedVariables } from '../git-deploy/env-files.ts'
import { requireVariables, unsetNames } from '../git-deploy/variables.ts'
import type { CommandContext } from '../context.ts'
import { Failure, usage } from '../failure.ts'
import { posixPath } from '../local-files.ts'
import { SopsDecryptor } from './sops.ts'

/** Flags that determine how compose files are read. */
export interface ReadFlags {
  /** The stack's name, which a Git link always gives. */
  readonly name?: string
  readonly envFile?: readonly string[]
  readonly profile?: readonly string[]
}

interface SelectedFiles extends Pick<ComposeFiles, 'hasImplicitOverride'> {
  readonly paths: readonly string[]
}

/** Default compose file names, in the order in which `docker compose` searches for them. */
const DEFAULT_NAMES = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml']

/**
 * Finds the compose files in the same way as `docker compose` without `-f`. Uses the files listed
 * in COMPOSE_FILE if it is set. Otherwise uses the first file with a default name in the current
 * directory, plus its override file.
 * @throws Failure (usage) if no file is found
 */
async function defaultFiles(reader: TextReader, flags: ReadFlags): Promise<SelectedFiles> {
  const { context } = reader
  const dotEnv = posixPath('.env')
  // A user who passes other variables does not need the key of an encrypted `.env`.
  const skipsDotEnv =
    flags.envFile !== undefined &&
    context.findPath(dotEnv)?.kind === 'file' &&
    fileEncryptionOf(context.readFileSync(dotEnv)) !== undefined
  const { env } = await variables(reader, posixPath('.'), skipsDotEnv ? [] : undefined)
  const listed = (env['COMPOSE_FILE'] ?? '').split(env['COMPOSE_PATH_SEPARATOR'] || delimiter)
  if (listed[0] !== '') return { paths: listed.filter(Boolean) }
  const fileExists = (name: string): boolean => context.findPath(posixPath(name))?.kind === 'file'
  const found = DEFAULT_NAMES.find(fileExists)
  if (found === undefined)
    throw usage(
      `no compose file specified, and none found in the current directory (looked for ${DEFAULT_NAMES.join(', ')})`,
    )
  const [base = ''] = found.split('.')
  const override = [`${base}.override.yml`, `${base}.override.yaml`].find(fileExists)
  return override === undefined
    ? { paths: [found] }
    : { paths: [found, override], hasImplicitOverride: true }
}

/**
 * Reads compose files and their variables.
 * @param given `-` means standard input, and an empty list means the default files. Relative paths
 * in all files are resolved against the first file's directory.
 * @throws Failure if a file cannot be read
 */
export async function composeFiles(
  context: CommandContext,
  given: readonly string[],
  flags: ReadFlags,
): Promise<ComposeFiles> {
  const decryptor = new SopsDecryptor(context)
  const { paths, hasImplicitOverride = false }: SelectedFiles =
    given.length > 0
      ? { paths: given }
      : await defaultFiles(new TextReader(context, decryptor), flags)
  const reader = new TextReader(context, decryptor)
  if (paths.filter(path => path === '-').length > 1) {
    throw usage('only one compose file can be read from standard input')
  }
  const files: ComposeText[] = []
  for (const path of paths) {
    const fileName = path === '-' ? '-' : posixPath(path)
    files.push({ fileName, text: await reader.read(fileName) })
  }
  const fileName = files[0]?.fileName ?? ''
  // In a decrypted file, what looks like a name may be a part of a password.
  const publicFiles = reader.hasDecrypted ? [] : files
  const directory = fileName === '-' ? posixPath('.') : posix.dirname(fileName)
  const { env, legacyEnv, unsetVariables } = await variables(reader, directory, flags.envFile)
  const shown = unsetVariables.map(message => decryptor.conceal(message))
  context.attempt?.onUnset?.(unsetNames(publicFiles, env))
  if (context.attempt) requireVariables(flags.name ?? 'STACK', shown)
  for (const message of shown) context.stderr.write(`Warning: ${unsetWarning(message)}\n`)
  const profiles = flags.profile ?? (env['COMPOSE_PROFILES'] ?? '').split(',').filter(Boolean)
  const { readFileSync: readFile, findPath } = context
  const stored = context.attempt && { storedVariables: storedVariables(context.attempt, directory) }
  const options = { fileName, env, directory, profiles, readFile, findPath, decryptor, ...stored }
  return {
    files,
    hasImplicitOverride,
    legacyEnv,
    options: { ...options, hasDecryptedInput: reader.hasDecrypted },
  }
}

/**
 * Loads variables from `--env-file`, or from the `.env` next to the first compose file. The process
 * environment takes precedence.
 */
async function variables(
  reader: TextReader,
  directory: string,
  named: readonly string[] | undefined,
): Promise<{
  readonly env: ComposeVariables
  readonly legacyEnv: ComposeVariables
  readonly unsetVariables: readonly string[]
}> {
  const { context, decryptor } = reader
  const defaultEnvFile = posix.join(directory, '.env')
  const hasDefaultEnvFile = named === undefined && context.findPath(defaultEnvFile)?.kind === 'file'
  const loaded = new Map<string, string>()
  const texts: string[] = []
  const unsetVariables: string[] = []
  for (const name of hasDefaultEnvFile ? [defaultEnvFile] : (named ?? [])) {
    const text = await reader.read(name)
    texts.push(text)
    try {
      const { values, unset } = parseDotEnv(text, context.env, {
        earlier: loaded,
        quotesInput: true,
      })
      for (const variable of unset) unsetVariables.push(`${name}: ${unsetMessage(variable)}`)
      for (const [key, value] of values) loaded.set(key, value)
    } catch (error) {
      throw new Failure(`${name}: ${decryptor.conceal(messageOf(error))}`)
    }
  }
  const env = { ...Object.fromEntries(loaded), ...context.env }
  return {
    env,
    legacyEnv: texts.length > 1 ? (parseIndependently(texts, context.env) ?? env) : env,
    unsetVariables,
  }
}

/**
 * Parses each env file independently.
 * @returns undefined if a file needs variables from another file
 */
function parseIndependently(
  texts: readonly string[],
  outer: ComposeVariables,
): ComposeVariables | undefined {
  try {
    const values = texts.flatMap(text => [...parseDotEnv(text, outer).values])
    return { ...Object.fromEntries(values), ...outer }
  } catch {
    return undefined
  }
}

/**
 * Parses the files as a stack. The name defaults to COMPOSE_PROJECT_NAME, then the top-level
 * `name:`, then the name of the first file's directory.
 * @throws StatusError with the position of each error; Failure if a file from standard input has no
 * name
 */
export function readProject(files: ComposeFiles, name: string | undefined): LoadedProject {
  const options = namedOptions(files, name)
  if (options.projectName === undefined && options.fileName === '-') {
    const { tree } = composeTree(files.files, options)
    if (tree.kind !== 'map' || !tree.entries.has('name'))
      throw usage('--name is required when the compose file is read from standard input')
  }
  return loadProject({ ...files, options })
}

/** Merges the files into one tree and validates it as a deploy would. No stack name is required. */
export function loadValidatedTree(files: ComposeFiles): {
  readonly tree: ComposeNode
  readonly warnings: readonly string[]
} {
  const { defaultName = '', ...named } = namedOptions(files, undefined)
  const options = { ...named, defaultName: isObjectName(defaultName) ? defaultName : 'stack' }
  const { stack, tree } = parseProject(files.files, options)
  return { tree, warnings: stack.warnings }
}

function namedOptions({ options }: ComposeFiles, name: string | undefined): ComposeOptions {
  const projectName = name ?? (options.env['COMPOSE_PROJECT_NAME'] || undefined)
  if (projectName !== undefined) return { ...options, projectName }
  if (options.fileName === '-') return options
  return {
    ...options,
    defaultName: normalizeProjectName(posix.basename(options.directory ?? '')) || 'stack',
  }
}

class TextReader {
  readonly context: CommandContext
  readonly decryptor: SopsDecryptor
  hasDecrypted = false

  constructor(context: CommandContext, decryptor: SopsDecryptor) {
    this.context = context
    this.decryptor = decryptor
  }

  async read(path: string): Promise<string> {
    const stored = await this.context.readFile(path)
    const bytes = this.decryptor.decrypt(path, stored)
    this.hasDecrypted ||= bytes !== stored
    try {
      return decodeText(bytes)
    } catch (error) {
      const name = path === '-' ? 'standard input' : path
      throw new Failure(`${name}: ${messageOf(error)}`, { cause: error })
    }
  }
}
