// Converts the `build:` section of services to BuildKit arguments. All paths are made absolute.
import { checkServicePlaintext } from '../x-skein/ciphertext.ts'
import { composeHosts } from '../../container/hosts.ts'
import { type VariableLookup, lookupIn } from '../file/interpolate.ts'
import { BUILD, BUILD_SECRET } from '../keys.ts'
import { buildSecretSource } from '../objects/secrets-and-configs.ts'
import { resolvePath } from '../reader/path.ts'
import type { ComposeReader } from '../reader/reader.ts'
import type { ComposeContext } from '../context.ts'
import type { ComposeBuild } from '../stack.ts'

const REMOTE =
  /^(?:https?:\/\/|git:\/\/|ssh:\/\/|git@|github\.com\/|docker-image:\/\/|oci-layout:\/\/|target:|service:)/

export function readBuilds(context: ComposeContext): readonly ComposeBuild[] {
  return (context.services?.entries() ?? []).flatMap(([name, service]) => {
    const build = service.peek('build')
    const builds = build?.attempt<ComposeBuild[]>([], () => [readBuild(name, build, context)]) ?? []
    checkServicePlaintext(builds, service, { kind: 'build', key: name })
    return builds
  })
}

function readBuild(name: string, build: ComposeReader, context: ComposeContext): ComposeBuild {
  const section = build.isMap ? build.only(BUILD) : undefined
  const written = section === undefined ? build : section.get('context')
  const place = pathOf(written?.text() ?? '.', written ?? build, context)
  const env = new Map<string, string>()
  const flags = section === undefined ? [] : flagsOf(section, place, context, env)
  return {
    service: name,
    place: build.place,
    image: builtImage(name, context),
    isNamed: context.services?.get(name)?.given('image') !== undefined,
    context: place,
    flags,
    ...(env.size > 0 && { env: Object.fromEntries(env) }),
    dockerfile: section?.get('dockerfile_inline')?.text(),
  }
}

/**
 * Returns the service's image name. If the file specifies none, returns the name that Compose would
 * generate.
 */
export function builtImage(name: string, { stack, services }: ComposeContext): string {
  const image = services?.get(name)?.given('image')?.text()
  return image ?? `${stack}-${name}`.toLowerCase()
}

/** @param env receives the variables that the flags refer to */
function flagsOf(
  build: ComposeReader,
  folder: string,
  context: ComposeContext,
  env: Map<string, string>,
): readonly string[] {
  const flags: string[] = []
  const add = (flag: string, values: readonly string[] = []): void => {
    for (const value of values) flags.push(flag, value)
  }
  const one = (key: string): readonly string[] => [build.given(key)?.text() ?? []].flat()
  const pairs = (key: string, ofNone: VariableLookup = () => '') => [
    ...(build.get(key)?.mapping(ofNone) ?? []),
  ]
  const assignment = ([name, value]: readonly [string, string]): string => `${name}=${value}`
  const file = (path: string): string =>
    path.startsWith('/') || REMOTE.test(folder) ? path : `${folder}/${path}`
  const hosts = build.get('extra_hosts')
  const contexts = pairs('additional_contexts')
  add('--file', one('dockerfile').map(file))
  add('--target', one('target'))
  add('--build-arg', pairs('args', lookupIn(build.env)).map(assignment))
  add('--label', pairs('labels').map(assignment))
  for (const secret of build.get('secrets')?.each(item => secretOf(item, context, env)) ?? [])
    add('--secret', [secret])
  for (const [id, paths] of pairs('ssh')) {
    // An SSH ID that has no key path refers to the SSH agent.
    const keys = paths && paths.split(',').map(key => resolvePath(key, context.options, build))
    add('--ssh', [keys ? `${id}=${keys.join()}` : id])
  }
  const skipsCache = build.get('no_cache')?.boolean() === true
  const uncachedStages = build.get('no_cache_filter')?.oneOrMore()
  add('--cache-from', build.get('cache_from')?.oneOrMore())
  add('--cache-to', build.get('cache_to')?.oneOrMore())
  // Buildx rejects this flag together with --no-cache.
  add('--no-cache-filter', skipsCache ? [] : uncachedStages)
  add('--platform', build.get('platforms')?.oneOrMore())
  add('--tag', build.get('tags')?.oneOrMore())
  add('--allow', build.get('entitlements')?.oneOrMore())
  add('--network', one('network'))
  add('--shm-size', one('shm_size'))
  add('--add-host', hosts && composeHosts(hosts).map(host => host.replace(':', '=')))
  for (const [name, path] of contexts) {
    const source = path.startsWith('service:')
      ? `docker-image://${builtImage(path.slice(8), context)}`
      : pathOf(path, build, context)
    add('--build-context', [`${name}=${source}`])
  }
  if (skipsCache) flags.push('--no-cache')
  if (build.get('pull')?.boolean() === true) flags.push('--pull')
  return flags
}

/**
 * Passes a secret to the build by specifying its source file or environment variable, because a
 * build has no access to the cluster's secrets.
 */
function secretOf(item: ComposeReader, context: ComposeContext, env: Map<string, string>): string {
  if (item.isMap) item.only(BUILD_SECRET)
  const source = item.isMap ? (item.get('source') ?? item.fail('"source" is required')) : item
  const key = source.text()
  const secret = context.secretsSection?.peek(key)
  const declared = secret && buildSecretSource(secret, context.options)
  if (declared === undefined)
    return source.fail(
      `secret "${key}" must be declared with "file" or "environment" to be used in a build`,
    )
  const id = item.peek('target')?.text() ?? key
  if ('option' in declared) return `id=${id},${declared.option}`
  env.set(declared.variable, declared.value)
  return `id=${id},env=${declared.variable}`
}

function pathOf(text: string, reader: ComposeReader, { options }: ComposeContext): string {
  return REMOTE.test(text) ? text : resolvePath(text, options, reader)
}
