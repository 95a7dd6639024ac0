// `build:` of services, as arguments for BuildKit. Paths are absolute.
import { composeHosts } from '../../container/hosts.ts'
import { BUILD, BUILD_SECRET } from '../keys.ts'
import { resolvePath } from '../reader/path.ts'
import type { Reader } from '../reader/reader.ts'
import type { Context } from '../context.ts'
import type { Build } from '../stack.ts'

const REMOTE =
  /^(?:https?:\/\/|git:\/\/|ssh:\/\/|git@|github\.com\/|docker-image:\/\/|oci-layout:\/\/|target:|service:)/

export function readBuilds(services: Reader | undefined, context: Context): readonly Build[] {
  return (services?.entries() ?? []).flatMap(([name, service]) => {
    const build = service.isMap ? service.get('build') : undefined
    return build === undefined
      ? []
      : build.attempt<Build[]>([], () => [readBuild(name, services, build, context)])
  })
}

function readBuild(
  name: string,
  services: Reader | undefined,
  build: Reader,
  context: Context,
): Build {
  const section = build.isMap ? build.only(BUILD) : undefined
  const written = section === undefined ? build : section.get('context')
  const place = pathOf(written?.text() ?? '.', written ?? build, context)
  return {
    service: name,
    place: build.place,
    image: imageOf(name, services, context),
    isNamed: services?.get(name)?.given('image') !== undefined,
    context: place,
    flags: section === undefined ? [] : flagsOf(section, place, services, context),
    dockerfile: section?.get('dockerfile_inline')?.text(),
  }
}

/** The service's image; without one in the file the name that Compose gives it. */
export function imageOf(name: string, services: Reader | undefined, { stack }: Context): string {
  const image = services?.get(name)?.given('image')?.text()
  return image ?? `${stack}-${name}`.toLowerCase()
}

function flagsOf(
  build: Reader,
  folder: string,
  services: Reader | undefined,
  context: Context,
): readonly string[] {
  const each = (key: string, flag: string): readonly string[] =>
    (build.get(key)?.oneOrMore() ?? []).flatMap(text => [flag, text])
  const pairs = (key: string, flag: string, ofNone: (key: string) => string | undefined) =>
    [...(build.get(key)?.mapping(ofNone) ?? [])].flatMap(([name, value]) => [
      flag,
      `${name}=${value}`,
    ])
  const one = (key: string, flag: string): readonly string[] => {
    const value = build.given(key)
    return value === undefined ? [] : [flag, value.text()]
  }
  const dockerfile = build.given('dockerfile')?.text()
  const own = (name: string): string | undefined =>
    Object.hasOwn(build.env, name) ? build.env[name] : undefined
  const hosts = build.get('extra_hosts')
  const contexts = [...(build.get('additional_contexts')?.mapping(() => '') ?? [])]
  return [
    ...(dockerfile === undefined
      ? []
      : [
          '--file',
          dockerfile.startsWith('/') || REMOTE.test(folder)
            ? dockerfile
            : `${folder}/${dockerfile}`,
        ]),
    ...one('target', '--target'),
    ...pairs('args', '--build-arg', own),
    ...pairs('labels', '--label', () => ''),
    ...(build
      .get('secrets')
      ?.each(item => secretOf(item, context))
      .flat() ?? []),
    // An id without a path means the SSH agent.
    ...[...(build.get('ssh')?.mapping(() => '') ?? [])].flatMap(([id, path]) => [
      '--ssh',
      path === ''
        ? id
        : `${id}=${path
            .split(',')
            .map(key => resolvePath(key, context.options, build))
            .join()}`,
    ]),
    ...each('cache_from', '--cache-from'),
    ...each('cache_to', '--cache-to'),
    ...each('platforms', '--platform'),
    ...each('tags', '--tag'),
    ...each('entitlements', '--allow'),
    ...one('network', '--network'),
    ...one('shm_size', '--shm-size'),
    ...(hosts === undefined ? [] : composeHosts(hosts)).flatMap(host => [
      '--add-host',
      host.replace(':', '='),
    ]),
    ...contexts.flatMap(([name, path]) => [
      '--build-context',
      `${name}=${path.startsWith('service:') ? `docker-image://${imageOf(path.slice(8), services, context)}` : pathOf(path, build, context)}`,
    ]),
    ...(build.get('no_cache')?.boolean() === true ? ['--no-cache'] : []),
    ...(build.get('pull')?.boolean() === true ? ['--pull'] : []),
  ]
}

/**
 * Passes a secret by its source file or variable, because a build has no access to the cluster's
 * secrets.
 */
function secretOf(item: Reader, context: Context): readonly string[] {
  if (item.isMap) item.only(BUILD_SECRET)
  const source = item.isMap ? (item.get('source') ?? item.fail('source must be given')) : item
  const key = source.text()
  const declared = context.sources.get(key)
  if (declared === undefined)
    return source.fail(`secret "${key}" is not declared with file: or environment:`)
  const id = item.isMap ? (item.get('target')?.text() ?? key) : key
  return ['--secret', `id=${id},${declared}`]
}

function pathOf(text: string, reader: Reader, { options }: Context): string {
  return REMOTE.test(text) ? text : resolvePath(text, options, reader)
}
