import { Command } from 'commander'
import { applyPlan } from '../../../services/compose/deploy/apply.ts'
import {
  type DeployOptions,
  planDeploy,
  RESOLVE_IMAGE_MODES,
} from '../../../services/compose/deploy/plan.ts'
import { planQueries } from '../../../services/compose/deploy/queries.ts'
import { projectContext } from '../../git-deploy/context.ts'
import { requireVariables } from '../../git-deploy/variables.ts'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { choice } from '../../flags/values.ts'
import { formatOption, requirePlanForFormat } from '../../output/report.ts'
import { showValuesOption } from '../../output/values.ts'
import { addMessageOption, addRolloutWaitOptions } from '../../spec/options.ts'
import { checkpointForDeploy, withDataRollback } from '../../stack/checkpoint.ts'
import { applyUnlessMarked, failOnOption, fatalMarks } from '../../stack/fail-on.ts'
import { composeFiles, type ReadFlags, readProject } from '../../stack/file.ts'
import { fileListing, overrideWarnings } from '../../stack/file-notes.ts'
import { type LocalFlags, localProject } from '../../stack/local-project.ts'
import { UnappliedFailure } from '../../wait/unapplied.ts'
import { type SkippedFiles, withChangedFiles } from '../../stack/seed/report.ts'
import {
  type ApplyFlags,
  releaseContext,
  showDeploy,
  verboseOption,
} from '../../stack/show-deploy.ts'
import { printWarnings } from '../../stack/warnings.ts'
import { addReadOptions } from './options.ts'

export interface DeployFlags extends ApplyFlags, ReadFlags, LocalFlags {
  readonly prune?: boolean
  readonly force?: boolean
  readonly atomic?: boolean
  readonly checkpoint?: boolean
  readonly imagesFrom?: string
  readonly resolveImage?: string
  readonly renewAnonVolumes?: boolean
  readonly ignoreMigrationErrors?: boolean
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
  return addReadOptions(addMessageOption(addRolloutWaitOptions(command)))
    .option('--dry-run', 'show the planned changes without applying them')
    .option('--exit-code', 'with --dry-run: exit with code 2 if there are changes')
    .addOption(failOnOption())
    .addOption(verboseOption())
    .option('--all-warnings', 'also show the warnings that the last deploy had too')
    .addOption(formatOption('--dry-run'))
    .addOption(showValuesOption())
    .option(
      '--build',
      'build the images of all services with a build section (default: those that are missing, or whose inputs have changed)',
    )
    .option('--no-build', 'keep the current images, even if their inputs have changed')
    .option(
      '--pull',
      "build the stack's own images again, on the newest versions of their base images",
    )
    .option(
      '--sync <path>',
      "overwrite and remove files in a data path to match this machine's (repeatable)",
      collect,
    )
    .option('--push', 'push the built images to their registries')
    .option(
      '--images-from <stack>',
      "promote images: run exactly those that the other stack's services of the same name run, except for databases",
    )
    .option('--prune', 'remove objects of the stack that the Compose file and active profiles omit')
    .option(
      '--force',
      'deploy even if a database would start without its data, data would get a second writer, a value is ciphertext, or the promoted images have other build arguments or an unsuccessful revision',
    )
    .option(
      '--atomic',
      'roll back the whole stack if any service fails (default: the value of x-skein.atomic)',
    )
    .option('--no-atomic', 'if a service fails, leave the other services on the new revision')
    .option(
      '--checkpoint',
      "copy the stack's data first, so that a rollback can restore it (default: if x-skein.checkpoint is set, and a new image or hook runs)",
    )
    .option('--no-checkpoint', 'deploy without the checkpoint that the file asks for')
    .option(
      '--ignore-migration-errors',
      'continue if a hook, or a service awaited with service_completed_successfully, exits with an error',
    )
    .option(
      '--renew-anon-volumes',
      'replace the tasks that have anonymous volumes, and give them new volumes',
    )
    .option(
      '--with-registry-auth',
      'send the registry credentials stored by docker login to the nodes',
    )
    .option(
      '--resolve-image <when>',
      'when to pin image names to a digest: always, changed (only images whose name changed) or never (do not check the registry); by default the registry is checked for newer images but names are not rewritten',
    )
}

/**
 * Deploys the Compose files in a single transaction, prints the changes, and waits for them to
 * complete. If `name` is undefined, the stack is named after the file's `name` key or its
 * directory.
 */
export async function deploy(
  given: CommandContext,
  paths: readonly string[],
  name: string | undefined,
  flags: DeployFlags,
): Promise<void> {
  if (flags.exitCode === true && !flags.dryRun) throw usage('--exit-code requires --dry-run')
  if (flags.imagesFrom !== undefined && (flags.resolveImage ?? 'never') !== 'never')
    throw usage(`--images-from cannot be used with --resolve-image ${flags.resolveImage}`)
  requirePlanForFormat(flags)
  const context = releaseContext(given, flags)
  const files = await composeFiles(projectContext(context), paths, flags)
  const project = readProject(files, name)
  const notes = flags.format === undefined ? context.stdout : context.stderr
  notes.write(fileListing(context, project, paths))
  if (context.attempt) requireVariables(project.stack.name, project.stack.unsetVariables)
  for (const { source } of project.stack.hostPaths) context.attempt?.files.requireTree(source)
  const api = await context.connect()
  const changed: string[] = []
  let skipped: SkippedFiles | undefined
  // An ignored setting often explains an error.
  const withRemarks = (error: unknown): never => {
    printWarnings(
      context,
      project.stack.remarks.map(({ text }) => text),
    )
    throw error
  }
  const plan = await planDeploy(project, deployOptions(flags), {
    queries: planQueries(api.control),
    local: localProject(
      { ...context, stdout: notes },
      api,
      project,
      flags,
      path => changed.push(path),
      files => (skipped = files),
    ),
    warn: warnings => printWarnings(context, warnings),
  }).catch(withRemarks)
  // The output of a build would bury an earlier warning.
  const { response, dryRun } = await applyUnlessMarked(flags, dryRun => {
    changed.length = 0
    return applyPlan(plan, api.control, {
      dryRun,
      checkpoint: request => checkpointForDeploy(context, api, request, flags),
    })
  })
    .catch(withRemarks)
    .finally(() => printWarnings(context, overrideWarnings(context, project)))
  const { name: stack, atomic } = plan.request
  try {
    await showDeploy(
      context,
      api,
      stack,
      response,
      { ...flags, dryRun },
      { advisesIgnoring: !flags.ignoreMigrationErrors, skipped, builtImages: plan.work?.images },
    )
  } catch (error) {
    if (error instanceof UnappliedFailure) throw error
    // An atomic deploy restores the files itself, and a first revision cannot be rolled back.
    const failure =
      dryRun || atomic || response.revision === 1
        ? error
        : withChangedFiles(error, stack, [...new Set(changed)])
    throw dryRun ? failure : await withDataRollback(failure, api, stack, response.checkpoint)
  }
}

function deployOptions({
  prune,
  force,
  message = '',
  atomic,
  checkpoint,
  renewAnonVolumes,
  ignoreMigrationErrors,
  imagesFrom,
  resolveImage,
  failOn,
}: DeployFlags): DeployOptions {
  return {
    prune: prune === true,
    message,
    atomic,
    ...(checkpoint !== undefined && { checkpoint }),
    ...fatalMarks({ failOn }),
    ...(force === true && { force }),
    ...(renewAnonVolumes === true && { renewAnonymousVolumes: true }),
    ...(ignoreMigrationErrors === true && { ignoreMigrationErrors }),
    ...(imagesFrom !== undefined && { imagesFrom }),
    ...(resolveImage !== undefined && {
      resolveImage:
        RESOLVE_IMAGE_MODES[choice('--resolve-image', resolveImage, RESOLVE_IMAGE_MODES)],
    }),
  }
}
