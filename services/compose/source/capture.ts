// Decides what a deploy stores of its compose file and variables (docs/design/stacks.md).
import { make } from '../../../proto/codec.ts'
import { type ComposeSource, type PathLocation, v1 } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { unlessRejected } from '../file/diagnostics.ts'
import { HIDDEN } from '../../permissions/field.ts'
import { sopsFormatOf } from '../../format/sops.ts'
import { decodeText } from '../../format/text-file.ts'
import { dotEnvText, parseDotEnv, withoutVariables } from '../file/dotenv.ts'
import { type ComposeVariables, variableOf } from '../file/interpolate.ts'
import { parseCompose } from '../parse.ts'
import { projectDirectory } from '../reader/path.ts'
import { withLocations } from '../request/project-paths.ts'
import type { ComposeOptions, ComposeText, ExternalContent, Stack } from '../stack.ts'
import { omittedSource, withinSizeLimit } from './size.ts'
import { standaloneOptions } from './standalone.ts'

const BUILDS = 'its compose file builds images'
const ENCRYPTED = 'its compose file or its variables are encrypted with SOPS'

/**
 * Returns the source of a deploy from the console: the text as it was entered, without the
 * variables that only provide secrets.
 */
export function sourceOfText(text: string, variables: string, stack: Stack): ComposeSource {
  if (text.includes(HIDDEN))
    return omittedSource('it was last deployed by a user who may not see environment values')
  if (stack.builds.length > 0) return omittedSource(BUILDS)
  const options = standaloneOptions({ name: stack.name, variables }, () => undefined)
  const needs = needsOf(text, options, stack)
  const secrets = needs.readsDotEnv ? [] : needs.secrets.filter(name => !needs.variables.has(name))
  return withinSizeLimit({ text, variables: withoutVariables(variables, secrets), omission: '' })
}

/**
 * Returns the source of a deploy from the command line: the file, and the variables that it uses.
 * If the console could not deploy the same stack from those two alone, returns only the reason.
 * @param located the stack as it is deployed, with the locations of its relative paths
 */
export function sourceOfFiles(
  files: readonly ComposeText[],
  options: ComposeOptions,
  located: { readonly stack: Stack; readonly locations: readonly PathLocation[] },
): ComposeSource {
  const { stack, locations } = located
  const text = files[0]?.text ?? ''
  if (files.length > 1) return omittedSource(`it was deployed from ${files.length} compose files`)
  if (options.hasDecryptedInput === true) return omittedSource(ENCRYPTED)
  if (stack.builds.length > 0) return omittedSource(BUILDS)
  const directory = projectDirectory(options)
  const needs = needsOf(text, options, stack)
  if (needs.file !== undefined)
    return omittedSource(`its compose file reads ${needs.file.replace(`${directory}/`, './')}`)
  const dotEnv = needs.readsDotEnv ? options.readFile?.(dotEnvPath(options)) : undefined
  if (dotEnv && sopsFormatOf(dotEnv)) return omittedSource(ENCRYPTED)
  const variables = dotEnvText(usedVariables(needs, options))
  const replayed = unlessRejected(() =>
    parseCompose(text, standaloneOptions({ name: stack.name, variables }, declaredIn(stack))),
  )
  return replayed && isSameStack(withLocations(replayed, locations), stack)
    ? withinSizeLimit({ text, variables, omission: '' })
    : omittedSource(
        'its compose file depends on files or variables of the machine that deployed it',
      )
}

interface FileNeeds {
  /** The variables that the file uses, other than as the content of a secret. */
  readonly variables: ReadonlySet<string>
  /** The variables that are the content of a secret. */
  readonly secrets: readonly string[]
  /** Whether the file refers to `.env` as a whole, for example in `env_file`. */
  readonly readsDotEnv: boolean
  /** The first other file that it refers to, except for the content of secrets and configs. */
  readonly file: string | undefined
}

/** Parses the file again and records the variables and files that the parser asks for. */
function needsOf(text: string, given: ComposeOptions, stack: Stack): FileNeeds {
  const { findPath, storedVariables: stored, ...options } = given
  // Without findPath, the parser would replace even a committed env file.
  const standsFor = (path: string, isRequired: boolean): boolean =>
    !findPath?.(path) && !!stored?.standsFor(path, isRequired)
  const [variables, secrets, files] = [new Set<string>(), new Set<string>(), new Set<string>()]
  const dotEnv = dotEnvPath(options)
  // The parser copies the variables, and so reads them all, unless they include the project name.
  const all: ComposeVariables = { ...options.env, COMPOSE_PROJECT_NAME: stack.name }
  const env = new Proxy(all, {
    get: (_all, name: string) => {
      if (name !== 'COMPOSE_PROJECT_NAME') variables.add(name)
      return all[name]
    },
  })
  unlessRejected(() =>
    parseCompose(text, {
      ...options,
      ...(stored && { storedVariables: { ...stored, standsFor } }),
      env,
      projectName: stack.name,
      readFile: path => {
        files.add(path)
        return options.readFile?.(path) ?? new Uint8Array()
      },
      storedName: content => {
        if (content.variable === undefined) return declaredIn(stack)(content)
        if (content.kind === 'config') return undefined
        secrets.add(content.variable)
        return content.name
      },
    }),
  )
  const file = [...files].find(path => path !== dotEnv)
  return { variables, secrets: [...secrets], readsDotEnv: files.has(dotEnv), file }
}

function usedVariables(needs: FileNeeds, options: ComposeOptions): ReadonlyMap<string, string> {
  const { env, profiles = [], readFile } = options
  const dotEnv = needs.readsDotEnv && readFile ? decodeText(readFile(dotEnvPath(options))) : ''
  const used = new Map(parseDotEnv(dotEnv, env).values)
  for (const name of needs.variables) {
    const value = variableOf(env, name)
    if (value !== undefined) used.set(name, value)
  }
  if (profiles.length > 0) used.set('COMPOSE_PROFILES', profiles.join(','))
  return used
}

const dotEnvPath = (options: ComposeOptions): string =>
  `${projectDirectory(options).replace(/\/$/, '')}/.env`

/** Treats the secrets and configs of a stack as stored, which they are once it is deployed. */
function declaredIn(stack: Stack): (content: ExternalContent) => string | undefined {
  return ({ kind, name }) =>
    [...stack[`${kind}s`].values()].some(each => each.name === name) ? name : undefined
}

/** Compares everything except the content of the secrets and configs that `replayed` keeps. */
function isSameStack(replayed: Stack, deployed: Stack): boolean {
  const partsOf = (stack: Stack): unknown => [
    [...stack.services.values()].map(spec => make(v1.ServiceSpec, spec)),
    [...stack.networks],
    [...stack.volumes],
    stack.isAtomic,
    stack.checkpointSettings,
    (['secrets', 'configs'] as const).map(part =>
      [...stack[part]].map(([key, each]) => (replayed[part].get(key)?.external ? each.name : each)),
    ),
  ]
  return equal(partsOf(replayed), partsOf(deployed))
}
