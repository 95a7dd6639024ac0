import { Command } from 'commander'
import { make } from '../../../proto/codec.ts'
import { type DeployStackResponse, v1 } from '../../../proto/index.ts'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { formatOption, requirePlanForFormat } from '../../output/report.ts'
import { addMessageOption, addWaitOptions } from '../../spec/options.ts'
import { type BuildFlags, buildImages, withSkippedBuilds } from '../../stack/builds.ts'
import { withProjectFiles } from '../../stack/bundle/plan.ts'
import { uploadBundle } from '../../stack/bundle/upload.ts'
import {
  composeFiles,
  defaultFiles,
  type ReadFlags,
  readStack,
  withDeployedNames,
} from '../../stack/file.ts'
import { withSourcePositions } from '../../../services/compose/request/error-positions.ts'
import {
  deployRequest,
  requireAtomicSupport,
  requireRenewalSupport,
} from '../../../services/compose/request/request.ts'
import { type ApplyFlags, showDeploy } from '../../stack/show-deploy.ts'
import { locatePaths, pathWarnings } from '../../stack/paths.ts'
import { seedWarnings, withChangedFiles, withSeeded } from '../../stack/seed/report.ts'
import { seedsOf, syncedPaths } from '../../stack/seed/seeds.ts'
import { seedVolumes } from '../../stack/seed/seed-volumes.ts'
import { ignoredDestinations, ignoredPolicies, printWarnings } from '../../stack/warnings.ts'
import { projectDirectory } from '../../../services/compose/reader/path.ts'
import { sourceOfFiles } from '../../../services/compose/source/capture.ts'
import type { Stack } from '../../../services/compose/stack.ts'
import { withStoredAuth } from '../image.ts'
import { RESOLVE_IMAGE, resolvedImages } from './images.ts'
import { addReadOptions } from './options.ts'

export interface DeployFlags extends ApplyFlags, ReadFlags, BuildFlags {
  readonly prune?: boolean
  readonly sync?: readonly string[]
  readonly atomic?: boolean
  readonly withRegistryAuth?: boolean
  readonly resolveImage?: string
  readonly renewAnonVolumes?: boolean
}

/**
 * `stack deploy -c FILE STACK` deploys a stack. Unlike Docker, it waits for the services to
 * converge by default.
 */
export function command(context: CommandContext): Command {
  return addDeployOptions(new Command('deploy'))
    .description('Create or update a stack from Compose files')
    .argument('<stack>', 'name of the stack')
    .requiredOption(
      '-c, --compose-file <file>',
      'path to a Compose file, or - for standard input (repeatable; later files override earlier ones)',
      collect,
    )
    .action((name: string, flags: DeployFlags & { readonly composeFile: readonly string[] }) =>
      deploy(context, flags.composeFile, name, flags),
    )
}

export function addDeployOptions(command: Command): Command {
  return addReadOptions(addMessageOption(addWaitOptions(command)))
    .option('--dry-run', 'show the planned changes without applying them')
    .option('--exit-code', 'with --dry-run: exit with code 2 if there are changes')
    .addOption(formatOption('--dry-run'))
    .option(
      '--build',
      'build the images of all services with a build section (default: only missing images)',
    )
    .option(
      '--sync <path>',
      "overwrite and remove files in a data path to match this machine's (repeatable)",
      collect,
    )
    .option('--push', 'push the built images to their registries')
    .option(
      '--prune',
      'remove objects that belong to the stack but are no longer in the Compose file',
    )
    .option(
      '--atomic',
      'roll back the whole stack if any service fails (default: the value of x-skein.atomic)',
    )
    .option('--no-atomic', 'if a service fails, leave the other services on the new version')
    .option(
      '--renew-anon-volumes',
      'replace the tasks that have anonymous volumes, and give them new volumes',
    )
    .option(
      '--with-registry-auth',
      'send the registry credentials stored by docker login to the nodes',
    )
    .option('--resolve-image <when>', RESOLVE_IMAGE)
}

/**
 * Deploys the Compose files in a single transaction, prints the changes, and waits for them to
 * complete. If `name` is undefined, the stack is named after the file's `name` key or its
 * directory.
 */
export async function deploy(
  context: CommandContext,
  paths: readonly string[],
  name: string | undefined,
  flags: DeployFlags,
): Promise<void> {
  const isDryRun = flags.dryRun === true
  if (flags.exitCode === true && !isDryRun) throw usage('--exit-code requires --dry-run')
  requirePlanForFormat(flags, isDryRun, '--dry-run')
  const files = await composeFiles(
    context,
    paths.length === 0 ? await defaultFiles(context) : paths,
    flags,
  )
  const written = await withPositions(new Map(), () => readStack(files, name))
  const api = await context.connect()
  if (flags.renewAnonVolumes) requireRenewalSupport((await api.control.getCluster({})).cluster)
  const read = await withDeployedNames(api, written, files, name)
  printWarnings(context, read.warnings)
  const located = await withPositions(read.places, () =>
    locatePaths(context, api, read, files.options),
  )
  const synced = syncedPaths(located, projectDirectory(files.options), flags.sync)
  const notes = flags.format === undefined ? context.stdout : context.stderr
  const built = await buildImages({ ...context, stdout: notes }, api, read, flags)
  const authorised =
    flags.withRegistryAuth === true ? await withAuth(context, located.stack) : located.stack
  const stack = await resolvedImages(context, api, authorised, flags.resolveImage, built)
  const { locations } = located
  const keepImages = flags.resolveImage !== undefined
  const atomic = flags.atomic ?? stack.isAtomic
  const options = {
    prune: flags.prune === true,
    message: flags.message ?? '',
    locations,
    keepImages,
    ...(flags.renewAnonVolumes === true && { renewAnonymousVolumes: true }),
    atomic,
    source: sourceOfFiles(files.files, files.options, located),
  }
  const send = (dryRun: boolean): Promise<DeployStackResponse> =>
    withPositions(stack.places, () =>
      api.control.deployStack(deployRequest(stack, { ...options, dryRun })),
    )
  const seeds = seedsOf(located, projectDirectory(files.options), synced)
  // Do a dry run first, so that no files are copied for a deploy that the managers would reject.
  const plan =
    isDryRun || atomic || seeds.length + located.bundles.length > 0 ? await send(true) : undefined
  if (plan && atomic) requireAtomicSupport(plan)
  if (!isDryRun)
    for (const { bundle } of located.bundles) await uploadBundle(context, api, stack.name, bundle)
  const changed: string[] = []
  const seeded = await seedVolumes(context, api, seeds, {
    dryRun: isDryRun,
    onChanged: path => changed.push(path),
  })
  const response = plan && isDryRun ? withSkippedBuilds(plan, stack, built) : await send(false)
  // Use the dry run's plan steps for local paths. Copying the files has since created the volumes
  // for those paths, but the volumes should still be reported as new.
  const ofPaths = (plan ?? response).steps.filter(({ kind }) => kind === 'path')
  const steps = [
    ...response.steps.filter(({ kind }) => kind !== 'path'),
    ...withProjectFiles(withSeeded(ofPaths, seeded), located),
  ]
  const warnings = [
    ...response.warnings,
    ...ignoredPolicies(stack, response.steps),
    ...(await ignoredDestinations(api, stack)),
    ...seedWarnings(seeds, seeded),
    ...(await pathWarnings(api, located)),
  ]
  try {
    await showDeploy(context, api, stack.name, { ...response, steps, warnings }, flags)
  } catch (error) {
    // An atomic deploy restores the files itself, and a first revision cannot be rolled back.
    throw atomic || response.revision === 1 ? error : withChangedFiles(error, stack.name, changed)
  }
}

/** Runs a step and annotates its errors with their positions in the Compose files. */
async function withPositions<T>(
  places: ReadonlyMap<string, string>,
  step: () => T | Promise<T>,
): Promise<T> {
  try {
    return await step()
  } catch (error) {
    throw withSourcePositions(error, places)
  }
}

async function withAuth(context: CommandContext, stack: Stack): Promise<Stack> {
  const specs = [...stack.services].map(
    async ([name, spec]) =>
      [name, await withStoredAuth(context, make(v1.ServiceSpec, spec))] as const,
  )
  return { ...stack, services: new Map(await Promise.all(specs)) }
}
