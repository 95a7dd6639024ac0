// The first half of every deploy, which changes nothing. apply.ts previews or executes the result.
// @see docs/design/stacks.md
import type { DeployStackRequest } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { shortName } from '../../spec/image.ts'
import { withSourcePositions } from '../request/error-positions.ts'
import { type ClassifiedStack, locate } from '../request/locate.ts'
import { deployRequest, type RequestOptions } from '../request/request.ts'
import { sourceOfFiles, sourceOfText } from '../source/capture.ts'
import type { Stack } from '../stack.ts'
import { rejectNewCiphertext } from './ciphertext.ts'
import type { LocalProject, LocalWork } from './local.ts'
import { type LoadedProject, withDeployedNames } from './project.ts'
import { planPromotion } from './promotion.ts'
import type { PlanQueries } from './queries.ts'
import { pathWarnings } from './warnings.ts'

export const RESOLVE_IMAGE_MODES = ['always', 'changed', 'never'] as const

export interface DeployOptions
  extends Omit<
    RequestOptions,
    'declaredBuilds' | 'dryRun' | 'keepImages' | 'locations' | 'source'
  > {
  /** When image names are pinned to a digest. By default, the managers resolve the names. */
  readonly resolveImage?: (typeof RESOLVE_IMAGE_MODES)[number] | undefined
}

export interface PlanDeps {
  readonly queries: PlanQueries
  readonly local?: LocalProject
  /**
   * Receives the warnings about the files early, because they often explain a later error. Remarks
   * are part of the result instead, because only the leader knows which of them are new.
   */
  readonly warn: (warnings: readonly string[]) => void
}

/** Without `work`, a plan is plain data and can be sent to another process. */
export interface DeployPlan
  extends Pick<Stack, 'places' | 'warnings' | 'remarks' | 'inactiveObjects'>,
    Pick<ClassifiedStack, 'bundles' | 'dataReasons'>,
    Pick<DeployOptions, 'resolveImage'> {
  /** The request, whose image names are still those in the files. */
  readonly request: DeployStackRequest
  readonly work: LocalWork | undefined
}

/** @throws StatusError that lists each error and its position, one per line */
export async function planDeploy(
  project: LoadedProject,
  { resolveImage, ...options }: DeployOptions,
  { queries, local, warn }: PlanDeps,
): Promise<DeployPlan> {
  const { name, writtenName = name } = project.stack
  const objects = await queries.objects([name, writtenName])
  const read = withDeployedNames(project, objects)
  if (!options.force) rejectNewCiphertext(read, objects.services)
  const { remarks } = read
  const remarkTexts = new Set(remarks.map(({ text }) => text))
  warn(read.warnings.filter(text => !remarkTexts.has(text)))
  const { images: promoted, declaredBuilds } = await planPromotion(read, options, queries)
  if (!local) requireNoBuilds(read, promoted)
  const client = {
    nodeId: async () => '',
    ...(local && { ...local, files: project.options }),
    locatePaths: queries.locatePaths,
    services: async () => objects.services,
  }
  const images = await local?.planImages(read, promoted)
  const located = await locate(images?.stack ?? read, client).catch((error: unknown) => {
    throw withSourcePositions(error, read.places)
  })
  const { stack, locations, bundles, dataReasons, convertedSources } = located
  const source =
    project.variables === undefined
      ? sourceOfFiles(project.files, project.options, located)
      : sourceOfText(project.files[0]?.text ?? '', project.variables, read)
  const keepImages = resolveImage !== undefined
  const request = deployRequest(stack, {
    ...options,
    dryRun: false,
    keepImages,
    declaredImages: images?.declaredImages ?? {},
    declaredBuilds,
    locations,
    convertedSources,
    source,
  })
  const warnings = await pathWarnings(located, local)
  const work = await images?.planWork(located)
  return {
    request,
    resolveImage,
    places: stack.places,
    warnings,
    remarks,
    inactiveObjects: read.inactiveObjects,
    bundles,
    dataReasons,
    work,
  }
}

function requireNoBuilds({ builds }: Stack, promoted: ReadonlySet<string>): void {
  const build = builds.find(({ image }) => !promoted.has(shortName(image)))
  if (!build) return
  throw new StatusError(
    'InvalidArgument',
    `${build.place}: the console cannot build images; deploy the file with skein deploy, or specify an existing image`,
  )
}
