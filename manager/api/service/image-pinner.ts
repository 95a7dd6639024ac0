// Chooses the version that an image's name stands for, on the nodes or in its registry.
// @see docs/design/images.md
import type { ImageVersion, Service, ServiceSpec } from '../../../proto/index.ts'
import { versionOf } from '../../../services/docker/images/version.ts'
import {
  type FoundImage,
  type ImageHolder,
  newestImage,
} from '../../../services/docker/images/holders.ts'
import { type InspectedImage, inspectedPlatform } from '../../../services/docker/images/content.ts'
import { isRateLimitMessage } from '../../../services/docker/images/rate-limits.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import {
  type ImagePlatform,
  nodePlatform,
  parsePlatform,
  runsNatively,
} from '../../../services/image/platform.ts'
import { isImageReference, repositoryOf, shortName, withTag } from '../../../services/spec/image.ts'
import { NO_PIN, type ResolvedImage, imageOf } from '../../nodes/engines/image-id.ts'
import { chooseImage, nodeImageOf } from '../../nodes/engines/choose-image.ts'
import { NOT_IN_REGISTRY } from '../../nodes/engines/registry.ts'
import { runningImages } from '../../nodes/engines/running-images.ts'
import type { ControlDeps } from '../deps.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import { objectionTo, pinnedAtMs } from './image-history.ts'
import { distinguished } from './twin-images.ts'
import type { ImageQueries } from './image-queries.ts'
import { type ImageRequest, isPulled } from './image-request.ts'

export class ImagePinner {
  readonly warnings = new Map<string, string>()
  readonly missing = new Map<string, string>()
  readonly builds = new Map<string, ImageHolder>()
  readonly looseBuilds = new Map<string, readonly FoundImage[]>()
  readonly #deps: ControlDeps & AgentStreamDeps
  readonly #request: ImageRequest
  readonly #queries: ImageQueries

  constructor(deps: ControlDeps & AgentStreamDeps, request: ImageRequest, queries: ImageQueries) {
    this.#deps = deps
    this.#request = request
    this.#queries = queries
  }

  /** Returns undefined if the service keeps its version, or the image was not found. */
  async pin(
    spec: ServiceSpec,
    service: Service | undefined,
    running?: ReturnType<typeof runningImages>,
  ): Promise<ResolvedImage['pin']> {
    const { store } = this.#deps
    const name = imageOf(spec)
    if (!isImageReference(name)) return undefined
    const policy = spec.task?.container?.pull?.policy
    const isBuilt = this.#request.ids.has(shortName(name))
    // As in Compose, a build overrides the pull policy.
    const prefersRegistry = policy === 'always' && !isBuilt
    const current: ImageVersion | undefined =
      imageOf(service?.spec) === name ? versionOf(service?.spec?.task?.container) : undefined
    const scope = current ? this.#request.scope : 'registry'
    const isQueried = (scope === 'registry' || scope === 'upgrade') && policy !== 'never'
    if (name.includes('@')) return isQueried ? this.#platformsOfDigest(spec, service) : undefined
    const found = forPlatform(
      await this.#queries.askNodes(name),
      spec.task?.container?.platform ?? '',
    )
    const hostOf = (id: string): ImagePlatform =>
      store.view(tx => nodePlatform(tx.get('node', id)?.description))
    let local = nodeImageOf(name, found, hostOf, current)
    if (isPulled(this.#request, name) && local?.origin !== 'registry') local = undefined
    if (isBuilt && !local) {
      this.missing.set(name, 'it was replaced after its build, or the builder is not responding')
      return undefined
    }
    let tag = NOT_IN_REGISTRY
    if (isQueried && (prefersRegistry || local?.origin !== 'built'))
      tag = await this.#queries.askRegistry(withTag(name), spec, service)
    const [ownDigest] = local?.origin === 'unknown' ? local.digests : []
    if (
      local &&
      ownDigest &&
      tag.digest &&
      !local.digests.includes(tag.digest) &&
      !prefersRegistry
    ) {
      // If the registry has an image with the same digest as the one on the nodes, the nodes' image
      // was pushed earlier. Otherwise, it was built locally.
      const own = await this.#queries.askRegistry(
        `${repositoryOf(name)}@${ownDigest}`,
        spec,
        service,
      )
      if (own.error !== '') tag = own
      else if (own.digest === '') local = { ...local, origin: 'built' }
    }
    if (tag.error !== '' && (current?.digest || local?.origin === 'registry'))
      this.warnings.set(
        specName(spec),
        `could not check the registry for a newer version of ${name}, so the version already in the cluster is used: ${tag.error}`,
      )
    else if (isRateLimitMessage(tag.error) && !local)
      this.warnings.set(specName(spec), `tasks will wait for image ${name}: ${tag.error}`)
    const sinceMs =
      service && scope !== 'builds' ? store.view(tx => pinnedAtMs(tx, service)) : Infinity
    const { digest, platforms } = tag
    const isRenamed =
      this.#request.declaredNames.get(shortName(name)) === shortName(imageOf(service?.spec))
    if (local && service && (current || isRenamed))
      local = await distinguished(this.#deps, service, local, id => this.#queries.askNodes(id))
    const pin = chooseImage({
      local,
      digest,
      platforms,
      prefersRegistry,
      current,
      sinceMs,
      isBuilt,
    })
    const [builder] = newestImage(name, found).holders
    if (builder && pin?.digest === '') this.builds.set(builder.id, builder)
    if (pin?.digest === '' && pin.content === pin.buildContent) this.looseBuilds.set(pin.id, found)
    if (!pin && !current) this.missing.set(name, tag.error)
    // No task would show the mistake until the first run.
    if (!pin && !current && spec.schedule)
      this.warnings.set(
        specName(spec),
        `could not find image ${name}, so scheduled runs may fail${tag.error && `: ${tag.error}`}`,
      )
    if (!pin || !service || !current || isBuilt) return pin
    const candidate = {
      pin,
      tags:
        (found.find(({ nodeId }) => nodeId === builder?.nodeId)?.json as InspectedImage | undefined)
          ?.RepoTags ?? [],
      taggedAtMs: local?.namedAtMs ?? 0,
      isNamed: this.#request.isNamed,
      isWanted: scope !== 'none',
      running: (await running)?.images ?? [],
      mayUpgradeDatabase: scope === 'upgrade' || prefersRegistry,
    }
    const objection = store.view(tx => objectionTo(tx, service, candidate))
    if (objection === undefined) return pin
    this.warnings.set(specName(spec), objection)
    return undefined
  }

  /** A digest identifies the image, so the registry is queried only for unknown platforms. */
  async #platformsOfDigest(
    spec: ServiceSpec,
    service: Service | undefined,
  ): Promise<ResolvedImage['pin']> {
    if (spec.task?.placement?.platforms.length) return undefined
    const name = imageOf(spec)
    const stored = imageOf(service?.spec) === name ? service?.spec?.task?.container : undefined
    const platforms = stored?.imagePlatforms.length
      ? stored.imagePlatforms
      : (await this.#queries.askRegistry(name, spec, service)).platforms
    return { ...NO_PIN, digest: versionOf(spec.task?.container).digest, platforms }
  }
}

/** If a platform is specified and some nodes have an image for it, ignores the other images. */
function forPlatform(found: readonly FoundImage[], platform: string): readonly FoundImage[] {
  const wanted = parsePlatform(platform)
  const matching = found.filter(
    ({ json }) => json && runsNatively(wanted, inspectedPlatform(json as InspectedImage)),
  )
  return matching.length > 0 ? matching : found
}
