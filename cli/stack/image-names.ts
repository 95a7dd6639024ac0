// Image names are cluster-wide, and one project is often deployed as several stacks. The images
// that a stack builds therefore get its name as a prefix, like its volumes and networks.
// @see docs/design/images.md#builds-of-a-stack
import type { ServiceSpecInit } from '../../proto/index.ts'
import type { NamedStack } from '../../services/compose/deploy/local.ts'
import { type ComposeBuild, IMAGE_LABEL, type Stack } from '../../services/compose/stack.ts'
import { stackImageName, stacksOfImage } from '../../services/docker/images/stack-names.ts'
import { type RenameImage, imagesOfSpec, withImageNames } from '../../services/image/image-names.ts'
import { repositoryOf, shortName } from '../../services/spec/image.ts'
import {
  baseNamesOf,
  dockerfileImagesOf,
  IMAGE_CONTEXT,
  imageNamesOf,
  valuesOf,
} from './build-order.ts'

type ReadFile = (path: string) => Uint8Array

/** A build that produces and extends images under the stack's names for them. */
export interface StackBuild extends ComposeBuild {
  /** The build as the file declares it. */
  readonly declared: ComposeBuild
}

export function stackBuilds(
  stack: string,
  builds: readonly ComposeBuild[],
  readFile: ReadFile,
): readonly StackBuild[] {
  const rename = renamer(stack, builds.flatMap(writtenNames))
  return builds.map(declared => ({ ...renamedBuild(declared, rename, readFile), declared }))
}

/**
 * Makes the services refer to the stack's own builds.
 * @param inRegistry the declared names that the services keep, because nodes pull those images
 */
export function withBuildNames(
  stack: Stack,
  builds: readonly StackBuild[],
  inRegistry: readonly string[],
): NamedStack {
  const kept = inRegistry.map(shortName)
  const written = builds.flatMap(({ declared }) => writtenNames(declared)).map(shortName)
  const rename = renamer(
    stack.name,
    written.filter(name => !kept.includes(name)),
  )
  const services = [...stack.services].map(
    ([key, spec]) => [key, renamedSpec(spec, rename)] as const,
  )
  const names = [...written, ...kept].map(name => [shortName(rename(name)), name] as const)
  return {
    stack: { ...stack, services: new Map(services) },
    declaredImages: Object.fromEntries(names),
  }
}

function renamer(stack: string, written: readonly string[]): RenameImage {
  const names = new Set(written.map(shortName))
  return image => (names.has(shortName(image)) ? stackImageName(stack, image) : image)
}

/**
 * A file can refer to the build of its service `web` as `shop-web`, which is correct only while the
 * stack is named `shop`. Under another name, the stack runs the build of `shop`.
 */
export function buildNameWarnings(stack: Stack, readFile: ReadFile): readonly string[] {
  const warnings = new Set<string>()
  const own = stack.builds.flatMap(imageNamesOf)
  const run = [...stack.services.values()].flatMap(imagesOfSpec).map(shortName)
  const bases = stack.builds.map(build => ({
    user: build.service,
    names: baseNamesOf(build, readFile),
  }))
  for (const { service, image, place } of stack.builds.filter(({ isNamed }) => !isNamed))
    for (const name of [
      ...run,
      ...bases.flatMap(({ user, names }) => (user === service ? [] : names)),
    ]) {
      const isGenerated = (other: string): boolean =>
        ['-', '_'].some(separator => name === `${other}${separator}${service}:latest`.toLowerCase())
      if (own.includes(name) || !stacksOfImage(name).some(isGenerated)) continue
      const written = repositoryOf(name)
      const remedy = run.includes(name)
        ? `replace ${written} with \${COMPOSE_PROJECT_NAME}-${service.toLowerCase()}`
        : `add "additional_contexts: { ${written}: 'service:${service}' }" to the build that uses it`
      warnings.add(
        `${place}: the file uses image ${written}, but stack ${stack.name} builds service ${service} as ${image}; to use this build, ${remedy}; if it is a different image, add "image: ${image}" to service ${service}`,
      )
    }
  return [...warnings]
}

/** A generated name already contains the stack's name. */
export function writtenNames(build: ComposeBuild): readonly string[] {
  return [...(build.isNamed ? [build.image] : []), ...valuesOf(build, '--tag')]
}

function renamedBuild(build: ComposeBuild, rename: RenameImage, readFile: ReadFile): ComposeBuild {
  // `FROM postgres:16` in the build of `postgres:16` means the public image.
  const own = writtenNames(build).map(shortName)
  const renameBase: RenameImage = base => (own.includes(shortName(base)) ? base : rename(base))
  const flags = build.flags.map((value, index) => {
    const flag = build.flags[index - 1]
    if (flag === '--tag') return rename(value)
    const [key, base] = flag === '--build-context' ? value.split(`=${IMAGE_CONTEXT}`) : []
    return base === undefined ? value : `${key}=${IMAGE_CONTEXT}${renameBase(base)}`
  })
  for (const base of dockerfileImagesOf(build, readFile))
    if (renameBase(base) !== base)
      flags.push('--build-context', `${base}=${IMAGE_CONTEXT}${rename(base)}`)
  return { ...build, image: rename(build.image), flags }
}

function renamedSpec(spec: ServiceSpecInit, rename: RenameImage): ServiceSpecInit {
  const image = rename(spec.task?.container?.image ?? '')
  const labels = { ...spec.annotations?.labels, [IMAGE_LABEL]: image }
  return { ...withImageNames(spec, rename), annotations: { ...spec.annotations, labels } }
}
