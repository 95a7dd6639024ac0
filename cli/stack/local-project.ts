// The parts of a deploy that use this machine's files, programs and credentials.
import type { LocalProject, LocalWork } from '../../services/compose/deploy/local.ts'
import type { LoadedProject } from '../../services/compose/deploy/project.ts'
import { projectDirectory } from '../../services/compose/reader/path.ts'
import type { ClassifiedStack } from '../../services/compose/request/locate.ts'
import { shortName } from '../../services/spec/image.ts'
import { pinnedImage, withStoredAuth } from '../commands/image.ts'
import { projectContext } from '../git-deploy/context.ts'
import { requireMountedPaths } from '../git-deploy/missing-paths.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { runBuilds } from './builds.ts'
import { packBundle } from './bundle/pack.ts'
import { uploadBundle } from './bundle/upload.ts'
import { buildNameWarnings } from './image-names.ts'
import { type ImagePlan, planImages } from './image-plan.ts'
import type { BuildFlags } from './image-source.ts'
import { compareSeed } from './seed/compare.ts'
import {
  type SkippedFiles,
  directoryWarnings,
  seedWarnings,
  skippedFiles,
  withSeeded,
} from './seed/report.ts'
import { seedVolumes } from './seed/seed-volumes.ts'
import { seedsOf, syncedPaths } from './seed/seeds.ts'
import { WaitReporter } from '../wait/reporter.ts'
import { printWarnings } from './warnings.ts'

export interface LocalFlags extends BuildFlags {
  readonly sync?: readonly string[]
  readonly withRegistryAuth?: boolean
}

/** @param onChanged called for each changed file that a rollback would restore */
export function localProject(
  context: CommandContext,
  api: Api,
  project: LoadedProject,
  flags: LocalFlags,
  onChanged: (path: string) => void,
  onSkipped: (skipped: SkippedFiles) => void,
): LocalProject {
  const directory = projectDirectory(project.options)
  const planWork = async (located: ClassifiedStack, images: ImagePlan): Promise<LocalWork> => {
    if (context.attempt)
      await requireMountedPaths(context, located, context.attempt.files.root, directory)
    const seeds = seedsOf(located, directory, syncedPaths(located, directory, flags.sync))
    for (const { source } of seeds) context.attempt?.files.require(source)
    const { builds, ownNames } = images
    return {
      images: new Set(
        builds
          .filter(({ isOnlyBase }) => !isOnlyBase)
          .flatMap(({ image, declared }) => (flags.push ? [image, declared.image] : image)),
      ),
      imageNotes: images.notes,
      hasSeeds: seeds.length > 0,
      build: dryRun => runBuilds(projectContext(context), api, images, { ...flags, dryRun }),
      withCredentials: async spec =>
        flags.withRegistryAuth ? withStoredAuth(context, spec) : spec,
      async withDigest(spec) {
        const name = shortName(spec.task?.container?.image ?? '')
        // No registry has the stack's name for a build.
        return ownNames.has(name) ? spec : pinnedImage(context, spec)
      },
      upload: bundle =>
        uploadBundle(context, api, located.stack.name, bundle, new WaitReporter(context)),
      async seed(paths, dryRun) {
        const changed: string[] = []
        const seeded = await seedVolumes(context, api, seeds, {
          dryRun,
          onChanged: path => changed.push(path),
        })
        for (const path of changed) onChanged(path)
        onSkipped(skippedFiles(seeds, seeded))
        const warnings = [
          ...seedWarnings(seeds, seeded),
          ...(context.attempt ? directoryWarnings(located, changed) : []),
        ]
        const changedMounts = [...seeded.values()].flatMap(each => each.changedMounts ?? [])
        return { steps: withSeeded(paths, seeded), warnings, changedMounts }
      },
    }
  }
  return {
    pack: (tree, isWritable) => packBundle(tree, isWritable, context.interrupt),
    nodeId: async () =>
      api.dockerHost.startsWith('unix:') ? (await api.local.info({})).nodeId : '',
    async isOutdated({ name }, located, mayBeCurrent) {
      const seed = seedsOf(located, directory).find(each => each.name === name)
      // A volume without a node never receives the client's files.
      if (seed === undefined) return true
      return (await compareSeed(context, api, seed, mayBeCurrent)) === 'changed'
    },
    async planImages(stack, promoted) {
      printWarnings(context, buildNameWarnings(stack, projectContext(context).readFileSync))
      const images = await planImages(projectContext(context), api, stack, flags, promoted)
      return { ...images, planWork: located => planWork(located, images) }
    },
  }
}
