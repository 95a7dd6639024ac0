// The second half of every deploy: previews or executes a plan (plan.ts). It parses nothing.
import type { CallsOf } from '../../../proto/handlers.ts'
import type {
  CheckpointStackRequest,
  DeployStackRequest,
  DeployStackResponse,
  ServiceSpec,
  StackStep,
} from '../../../proto/index.ts'
import { takesCheckpoint } from '../../format/checkpoint.ts'
import { markedStepTexts } from '../../stack/step-marks.ts'
import { nameOf, specName } from '../../kinds/object-names.ts'
import { shortName } from '../../spec/image.ts'
import { withSourcePositions } from '../request/error-positions.ts'
import { withPinnedImage } from '../request/pinned.ts'
import { withinRequestLimit } from '../request/request.ts'
import type { DeployPlan } from './plan.ts'
import {
  emptyPathWarnings,
  withImageNotes,
  withInactiveObjects,
  withProjectFiles,
  withSkippedBuilds,
} from './steps.ts'
import { StatusError } from '../../../runtime/errors.ts'

export interface ApplyOptions {
  readonly dryRun: boolean
  /** The token of the plan that the user has confirmed. The first dry run checks it too. */
  readonly planToken?: string | undefined
  /** Calls takeCheckpoint() with the client's progress and advice, and returns the ID. */
  readonly checkpoint: (request: CheckpointStackRequest) => Promise<string>
}

/**
 * Executes the plan, and returns its steps and warnings. A dry run returns what would happen, and
 * changes nothing.
 * @throws StatusError that lists each error and its position, one per line
 */
export async function applyPlan(
  plan: DeployPlan,
  control: Pick<CallsOf<'Control'>, 'deployStack' | 'listServices'>,
  { dryRun, planToken, checkpoint }: ApplyOptions,
): Promise<DeployStackResponse> {
  const { work, bundles } = plan
  const built = await work?.build(dryRun)
  const builtImages = Object.fromEntries(built?.ids ?? [])
  const resolved = await withResolvedImages(plan, control, Object.keys(builtImages))
  const remarkIds = plan.remarks.map(({ id }) => id)
  const request = withinRequestLimit({
    ...resolved,
    builtImages,
    buildRecords: built?.records ?? [],
    remarkIds,
    keptBuilds: built?.kept ?? [],
    ...(dryRun && pendingBuilds(plan, builtImages)),
    ...(planToken && { planToken }),
  })
  const send = (
    isDryRun: boolean,
    more: Partial<DeployStackRequest> = {},
  ): Promise<DeployStackResponse> =>
    control.deployStack({ ...request, dryRun: isDryRun, ...more }).catch((error: unknown) => {
      throw withSourcePositions(error, plan.places)
    })
  // Do a dry run first, so that no files are copied for a deploy that the managers would reject.
  const mayCheckpoint = request.checkpoint ?? request.checkpointSettings?.enabled
  const needsPreview = dryRun || mayCheckpoint || work?.hasSeeds || bundles.length > 0
  const preview = needsPreview ? await send(true) : undefined
  const takeIfNeeded = async (first: DeployStackResponse): Promise<string | undefined> => {
    // Changed files can make a migration run again, which only their comparison shows.
    const isOpen = work?.hasSeeds && !first.checkpoint
    const compared = isOpen ? await work.seed(first.steps.filter(isPath), true) : undefined
    const pendingMounts = compared?.changedMounts ?? []
    const planned = pendingMounts.length > 0 ? await send(true, { pendingMounts }) : first
    if (!takesCheckpoint(planned.checkpoint)) return undefined
    const marked = markedStepTexts(planned.steps, request)
    if (marked.length > 0) throw new StatusError('FailedPrecondition', marked.join('\n'))
    const volumes = [...new Set(planned.checkpoint?.covered.map(({ volume }) => volume))]
    const settings = request.checkpointSettings ?? null
    return checkpoint({ name: request.name, settings, volumes, forDeploy: true })
  }
  // It comes before any file is copied, so a deploy that fails here has changed nothing.
  const checkpointId = preview && mayCheckpoint && !dryRun && (await takeIfNeeded(preview))
  if (!dryRun) for (const { bundle } of bundles) await work?.upload(bundle)
  // The steps for paths come from the dry run. Copying the files creates their volumes, which
  // should still be reported as new.
  const seeded = preview && (await work?.seed(preview.steps.filter(isPath), dryRun))
  // Only the comparison of the files shows which services their changes would restart.
  const planned =
    dryRun && seeded?.changedMounts.length
      ? await send(true, { pendingMounts: seeded.changedMounts })
      : preview
  const response =
    planned && dryRun
      ? withSkippedBuilds(planned, plan)
      : await send(false, checkpointId ? { checkpointId } : {})
  const paths = withProjectFiles(seeded?.steps ?? response.steps.filter(isPath), plan)
  const standingIds = new Set(response.standingRemarkIds)
  const standing = plan.remarks.filter(({ id }) => standingIds.has(id)).map(({ text }) => text)
  const warnings = [
    ...plan.remarks.map(({ text }) => text),
    ...response.warnings,
    ...(seeded?.warnings ?? []),
    ...plan.warnings,
    ...(work ? [] : emptyPathWarnings(paths)),
  ]
  return {
    ...response,
    steps: withInactiveObjects(
      [...withImageNotes(response.steps, plan).filter(step => !isPath(step)), ...paths],
      plan,
    ),
    warnings,
    standingWarnings: [...standing, ...response.standingWarnings],
  }
}

function pendingBuilds({ request, work }: DeployPlan, built: object): Partial<DeployStackRequest> {
  const names = [...(work?.images ?? [])].map(shortName)
  const pendingImages = names.filter(name => !Object.hasOwn(built, name))
  const services = request.services.filter(({ task }) =>
    pendingImages.includes(shortName(task?.container?.image ?? '')),
  )
  return { pendingImages, pendingBuilds: services.map(specName) }
}

const isPath = ({ kind }: StackStep): boolean => kind === 'path'

/**
 * If the file specifies the same image as the service's current spec, the service keeps its pinned
 * digest, so that redeploying an unchanged file restarts nothing. A built image always replaces it.
 * This runs after the builds, which may push the images.
 */
async function withResolvedImages(
  { request, resolveImage = 'never', work }: DeployPlan,
  control: Pick<CallsOf<'Control'>, 'listServices'>,
  builtNames: readonly string[],
): Promise<DeployStackRequest> {
  const present = new Map(
    (await control.listServices({})).services.map(each => [nameOf(each), each]),
  )
  const built = new Set([...(work?.images ?? []), ...builtNames].map(shortName))
  const services: ServiceSpec[] = []
  for (const declared of request.services) {
    const spec = (await work?.withCredentials(declared)) ?? declared
    const isNew =
      resolveImage === 'always' || built.has(shortName(spec.task?.container?.image ?? ''))
    const kept = isNew ? undefined : withPinnedImage(spec, present.get(specName(spec)))
    services.push(kept ?? (work && resolveImage !== 'never' ? await work.withDigest(spec) : spec))
  }
  return { ...request, services }
}
