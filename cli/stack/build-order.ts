import { decodeUtf8 } from '../../runtime/decode.ts'
import type { ComposeBuild } from '../../services/compose/stack.ts'
import { shortName } from '../../services/spec/image.ts'
import { usage } from '../failure.ts'
import { imagesUsedBy } from './dockerfile.ts'

export const IMAGE_CONTEXT = 'docker-image://'

/**
 * Sorts builds so that each build comes after the builds whose images it uses. The order is
 * otherwise preserved. A build that uses its own image just extends the existing image, so it does
 * not count as a cycle.
 * @param readFile reads a Dockerfile. It may throw, in which case the builder reports the missing
 * file.
 * @param optional builds that are included only if an included build uses their image
 * @throws Failure (usage) that lists the builds in a dependency cycle
 */
export function inBuildOrder(
  builds: readonly ComposeBuild[],
  readFile: (path: string) => Uint8Array,
  optional: readonly ComposeBuild[] = [],
): readonly ComposeBuild[] {
  const sorted = new Set<ComposeBuild>()
  const visit = (build: ComposeBuild, path: readonly ComposeBuild[]): void => {
    if (sorted.has(build)) return
    if (path.includes(build)) {
      const cycle = [...path.slice(path.indexOf(build)), build].map(({ service }) => service)
      throw usage(
        `${build.place}: builds depend on each other: ${cycle.join(' -> ')}`,
        'remove a FROM, COPY --from or additional_contexts entry that refers to one of these images',
      )
    }
    for (const base of basesOf(build, [...optional, ...builds], readFile))
      visit(base, [...path, build])
    sorted.add(build)
  }
  for (const build of builds) visit(build, [])
  return [...sorted]
}

/** Returns the other builds whose images a build uses. */
export function basesOf(
  build: ComposeBuild,
  builds: readonly ComposeBuild[],
  readFile: (path: string) => Uint8Array,
): readonly ComposeBuild[] {
  const producers = new Map(
    builds.flatMap(each => imageNamesOf(each).map(name => [name, each] as const)),
  )
  return baseNamesOf(build, readFile)
    .flatMap(name => producers.get(name) ?? [])
    .filter(producer => producer !== build)
}

/** Returns the images that the Dockerfile uses, unless an additional context replaces them. */
export function dockerfileImagesOf(
  build: ComposeBuild,
  readFile: (path: string) => Uint8Array,
): readonly string[] {
  const replaced = new Set([...pairsOf(build, '--build-context').keys()].map(shortName))
  const options = { args: pairsOf(build, '--build-arg'), target: valuesOf(build, '--target')[0] }
  const images = imagesUsedBy(dockerfileOf(build, readFile), options)
  return images.filter(image => !replaced.has(shortName(image)))
}

/** Returns the short names that a build gives to its image. */
export function imageNamesOf(build: ComposeBuild): readonly string[] {
  return [build.image, ...valuesOf(build, '--tag')].map(shortName)
}

/** Returns the short names of the images that a build uses. */
export function baseNamesOf(
  build: ComposeBuild,
  readFile: (path: string) => Uint8Array,
): readonly string[] {
  return [...dockerfileImagesOf(build, readFile), ...contextImagesOf(build)].map(shortName)
}

function contextImagesOf(build: ComposeBuild): readonly string[] {
  return [...pairsOf(build, '--build-context').values()]
    .filter(source => source.startsWith(IMAGE_CONTEXT))
    .map(source => source.slice(IMAGE_CONTEXT.length))
}

/** Returns the Dockerfile's content, or an empty string if it is missing or in a remote context. */
function dockerfileOf(build: ComposeBuild, readFile: (path: string) => Uint8Array): string {
  if (build.dockerfile !== undefined) return build.dockerfile
  const given = valuesOf(build, '--file')
  const paths = given.length > 0 ? given : ['Dockerfile', 'dockerfile'].map(inContext(build))
  for (const path of paths.filter(each => each.startsWith('/')))
    try {
      return decodeUtf8(readFile(path))
    } catch {
      continue
    }
  return ''
}

const inContext = (build: ComposeBuild) => (name: string) => `${build.context}/${name}`

export function valuesOf({ flags }: ComposeBuild, flag: string): readonly string[] {
  return flags.filter((_, index) => flags[index - 1] === flag)
}

export function pairsOf(build: ComposeBuild, flag: string): ReadonlyMap<string, string> {
  return new Map(
    valuesOf(build, flag).map(pair => {
      const [name = '', ...value] = pair.split('=')
      return [name, value.join('=')]
    }),
  )
}
