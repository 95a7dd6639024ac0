// Runs the builds of a Git link. A build is not reproducible once its cache is gone or its base tag
// has moved, so the image of an earlier build with the same inputs is reused.
import { type Node, NodeState } from '../../proto/index.ts'
import { StatusError, ignoreCodes, messageOf } from '../../runtime/errors.ts'
import type { BuiltImageIds } from '../../services/compose/deploy/local.ts'
import type { ComposeBuild } from '../../services/compose/stack.ts'
import { builderNode } from '../../services/docker/images/builder.ts'
import { builtContentOf } from '../../services/docker/images/content.ts'
import { findVersion } from '../../services/docker/images/version.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import { baseNamesOf, basesOf, imageNamesOf } from '../stack/build-order.ts'
import { addTag, retainBuild } from '../stack/build-tags.ts'
import { buildImage, requireOwnImages } from '../stack/builds.ts'
import { clusterImages } from '../stack/cluster-images.ts'
import { guardBuild } from './build-guard.ts'
import { inputsDigest } from './build-inputs.ts'
import type { CheckoutFiles } from './checkout.ts'

interface PlannedBuild {
  readonly build: ComposeBuild
  readonly digest: string | undefined
  readonly bases: readonly ComposeBuild[]
}

export class AttemptBuilds {
  /** Each image as `ID CONTENT`, by the digest of its inputs. */
  readonly records: Map<string, string>
  readonly #files: CheckoutFiles

  constructor(files: CheckoutFiles, records: Readonly<Record<string, string>>) {
    this.#files = files
    this.records = new Map(Object.entries(records))
  }

  /**
   * Makes each build's name refer to an image of its current inputs.
   * @param builds in build order
   * @throws Failure if a build is rejected or fails
   */
  async run(
    context: CommandContext,
    api: Api,
    builds: readonly ComposeBuild[],
  ): Promise<BuiltImageIds> {
    const plan = await this.#plan(context, builds)
    await this.#forgetUnused(api, plan)
    const images = clusterImages(api)
    const find = async ({ build, digest = '' }: PlannedBuild): Promise<string | undefined> => {
      const [id, content = ''] = this.records.get(digest)?.split(' ') ?? []
      if (id === undefined) return undefined
      return (await findVersion(images, build.image, { id, content, digest: '' }))?.image.Id
    }
    const reused = new Set<PlannedBuild>()
    for (const each of plan.values()) if ((await find(each)) !== undefined) reused.add(each)
    // A base is built again for the images that extend it, because the builder may not have it.
    const needed = new Set(builds)
    for (const { build } of reused) needed.delete(build)
    for (const build of needed) for (const base of plan.get(build)?.bases ?? []) needed.add(base)
    const built = new Map<string, string>()
    for (const each of plan.values()) {
      const { build, digest } = each
      if (!needed.has(build)) continue
      const id = await runBuild(context, api, build)
      await retainBuild(api, id, build.image)
      for (const name of imageNamesOf(build)) built.set(name, id)
      await requireOwnImages(api, built, baseNamesOf(build, context.readFileSync))
      const image = reused.has(each) ? undefined : await images.inspect(id)
      if (digest && image) this.records.set(digest, `${id} ${builtContentOf(image)}`)
    }
    for (const each of reused) {
      const { build } = each
      context.stdout.write(`Reusing ${build.image}, because its inputs have not changed\n`)
      // The name can be missing, or can refer to the image of a commit that was rolled back.
      const id = await find(each)
      if (id === undefined)
        throw new StatusError('Unavailable', `no available node has image ${build.image}`)
      for (const name of imageNamesOf(build)) {
        await addTag(api, id, name)
        built.set(name, id)
      }
      await retainBuild(api, id, build.image)
    }
    return built
  }

  /** Checks all builds before the first one runs. */
  async #plan(
    { readFileSync }: CommandContext,
    builds: readonly ComposeBuild[],
  ): Promise<ReadonlyMap<ComposeBuild, PlannedBuild>> {
    const plan = new Map<ComposeBuild, PlannedBuild>()
    for (const build of builds)
      try {
        guardBuild(build, this.#files)
        const bases = basesOf(build, builds, readFileSync)
        const digests = bases.map(base => plan.get(base)?.digest)
        const digest = await inputsDigest(build, this.#files, digests)
        plan.set(build, { build, bases, digest })
      } catch (cause) {
        throw new Failure(`${build.place}: ${messageOf(cause)}`, { cause })
      }
    return plan
  }

  /** Keeps the records of the running images, to which a rollback and a revert would return. */
  async #forgetUnused(api: Api, plan: ReadonlyMap<ComposeBuild, PlannedBuild>): Promise<void> {
    if (this.records.size === 0) return
    const { services } = await api.control.listServices({})
    const containers = services.flatMap(({ spec }) => spec?.task?.container ?? [])
    const running = new Set(containers.flatMap(each => [each.imageId, each.imageContent]))
    const planned = new Set([...plan.values()].map(({ digest }) => digest))
    for (const [digest, image] of this.records)
      if (!planned.has(digest) && !image.split(' ').some(key => key !== '' && running.has(key)))
        this.records.delete(digest)
  }
}

/** @throws StatusError Unavailable if the builder was lost, otherwise Failure */
async function runBuild(context: CommandContext, api: Api, build: ComposeBuild): Promise<string> {
  const builderId = (): Promise<string | undefined> =>
    api.control
      .listNodes({})
      .then(({ nodes }) => builderNode(nodes.filter(isReady))?.id, ignoreCodes('PermissionDenied'))
  const before = await builderId()
  try {
    return await buildImage(context, api, build)
  } catch (cause) {
    const { service } = build
    if ((await builderId()) !== before)
      throw new StatusError('Unavailable', `the node that was building service ${service} was lost`)
    await context.runProgram('docker', ['buildx', 'version'], '').catch(() => {
      throw new Failure(
        `cannot build service ${service}, because the leader lacks Docker's Buildx plugin; install the docker-buildx-plugin or docker-buildx package on every manager`,
      )
    })
    throw new Failure(`the build of service ${service} failed; the link's logs have its output`, {
      cause,
    })
  }
}

const isReady = ({ status }: Node): boolean => status?.state === NodeState.NODE_READY
