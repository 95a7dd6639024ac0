// Image names are cluster-wide, and one repository is often linked to several stacks. The images
// that a linked stack builds therefore get its name as a prefix, like its volumes and networks.
// @see docs/design/git.md#image-names
import { type GitLink, MountType, type Service, type ServiceSpecInit } from '../../proto/index.ts'
import { ignoreCodes } from '../../runtime/errors.ts'
import {
  type ComposeBuild,
  IMAGE_LABEL,
  mountsOf,
  STACK_LABEL,
  type Stack,
  withContainer,
} from '../../services/compose/stack.ts'
import { stacksOfImage } from '../../services/docker/images/stack-names.ts'
import { isLinkRole } from '../../services/git/role.ts'
import { builtImagesOf } from '../../services/model/built-images.ts'
import { repositoryOf, shortName } from '../../services/spec/image.ts'
import type { Api } from '../connection.ts'
import {
  baseNamesOf,
  dockerfileImagesOf,
  IMAGE_CONTEXT,
  imageNamesOf,
  valuesOf,
} from './build-order.ts'

type Rename = (image: string) => string
type ReadFile = (path: string) => Uint8Array

/** Renames the stack's built images, and every reference to them. */
export async function withStackImages(
  { control }: Pick<Api, 'control'>,
  stack: Stack,
  readFile: ReadFile,
): Promise<Stack> {
  if (stack.builds.flatMap(writtenNames).length === 0) return stack
  const [linked, { services }] = await Promise.all([
    control.listGitLinks({ stack: stack.name }).catch(ignoreCodes('NotFound', 'Unimplemented')),
    control.listServices({}),
  ])
  const renamed = buildsToRename(stack, linked?.links[0]?.link, services)
  const names = new Set(renamed.flatMap(writtenNames).map(shortName))
  if (names.size === 0) return stack
  const rename: Rename = image =>
    names.has(shortName(image)) ? prefixed(stack.name, image) : image
  return {
    ...stack,
    builds: stack.builds.map(build => renamedBuild(build, rename, readFile)),
    services: new Map([...stack.services].map(([key, spec]) => [key, renamedSpec(spec, rename)])),
  }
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

function imagesOfSpec(spec: ServiceSpecInit): readonly string[] {
  const mounts = mountsOf(spec).filter(({ type }) => type === MountType.IMAGE)
  const { image, preStart } = spec.task?.container ?? {}
  const steps = (preStart?.steps ?? []).flatMap(step => step.image?.name ?? [])
  return [image ?? '', ...mounts.map(({ source }) => source ?? ''), ...steps]
}

/** A generated name already contains the stack's name. */
function writtenNames(build: ComposeBuild): readonly string[] {
  return [...(build.isNamed ? [build.image] : []), ...valuesOf(build, '--tag')]
}

/** Another name would replace the tasks, so neither an upgrade nor unlinking changes one. */
function buildsToRename(
  { name, builds }: Stack,
  link: GitLink | null | undefined,
  services: readonly Service[],
): readonly ComposeBuild[] {
  if (link?.spec?.roles.some(isLinkRole)) return builds
  const deployed = services
    .filter(({ spec }) => spec?.annotations?.labels[STACK_LABEL] === name)
    .flatMap(service => builtImagesOf(service.spec?.task?.container, service))
    .map(image => repositoryOf(image.name))
  const isDeployed = (image: string): boolean => deployed.includes(repositoryOf(image))
  return builds.filter(({ image, isNamed }) => {
    if (!isNamed) return false
    if (isDeployed(prefixed(name, image))) return true
    return !!link && !(link.deployedCommit !== '' && isDeployed(image))
  })
}

/** The result has no slash, so that no account on Docker Hub can publish an image with its name. */
function prefixed(stack: string, image: string): string {
  const repository = repositoryOf(image)
  const tag = shortName(image).slice(repository.length)
  const flat = repository.replaceAll('/', '__').replaceAll(':', '-')
  return `${stack}_${flat}`.toLowerCase() + (tag === ':latest' ? '' : tag)
}

function renamedBuild(build: ComposeBuild, rename: Rename, readFile: ReadFile): ComposeBuild {
  // `FROM postgres:16` in the build of `postgres:16` means the public image.
  const own = writtenNames(build).map(shortName)
  const renameBase: Rename = base => (own.includes(shortName(base)) ? base : rename(base))
  const flags = build.flags.map((value, index) => {
    const flag = build.flags[index - 1]
    if (flag === '--tag') return rename(value)
    const [key, base] = flag === '--build-context' ? value.split(`=${IMAGE_CONTEXT}`) : []
    return base === undefined ? value : `${key}=${IMAGE_CONTEXT}${renameBase(base)}`
  })
  for (const base of dockerfileImagesOf(build, readFile))
    if (renameBase(base) !== base)
      flags.push('--build-context', `${base}=${IMAGE_CONTEXT}${rename(base)}`)
  const image = rename(build.image)
  return { ...build, image, flags, isNamed: build.isNamed && image === build.image }
}

function renamedSpec(spec: ServiceSpecInit, rename: Rename): ServiceSpecInit {
  const image = rename(spec.task?.container?.image ?? '')
  const mounts = mountsOf(spec).map(mount =>
    mount.type === MountType.IMAGE ? { ...mount, source: rename(mount.source ?? '') } : mount,
  )
  const steps = spec.task?.container?.preStart?.steps?.map(step =>
    step.image ? { ...step, image: { name: rename(step.image.name ?? '') } } : step,
  )
  const labels = { ...spec.annotations?.labels, [IMAGE_LABEL]: image }
  return {
    ...withContainer(spec, { image, mounts, ...(steps && { preStart: { steps } }) }),
    annotations: { ...spec.annotations, labels },
  }
}
