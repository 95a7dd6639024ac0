// Resolves the images of a service: its own, and those that it mounts or runs steps with.
// @see docs/design/images.md
import type { ImageVersion, Service, ServiceSpec } from '../../../proto/index.ts'
import {
  isKnownVersion,
  mountedImageSpecs,
  versionOf,
  otherImagePin,
} from '../../../services/docker/images/version.ts'
import { type InspectedImage, volumeTargetsOf } from '../../../services/docker/images/content.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { needsEmulation } from '../../../services/image/platform.ts'
import { isImageReference, shortName } from '../../../services/spec/image.ts'
import {
  type ImagePin,
  type ResolvedImage,
  imageOf,
  isPinned,
} from '../../nodes/engines/image-id.ts'
import { keepCredentials } from '../../workloads/admission/service.ts'
import { nodeImageOf } from '../../nodes/engines/choose-image.ts'
import { runningImages } from '../../nodes/engines/running-images.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ControlDeps } from '../deps.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import { mountedAtMs } from './image-history.ts'
import { compareWithHistory } from './twin-images.ts'
import { ImageQueries } from './image-queries.ts'
import { ImagePinner } from './image-pinner.ts'
import { type ImageRequest, isPulled } from './image-request.ts'

export class ImageResolver {
  readonly pinner: ImagePinner
  readonly #deps: ControlDeps & AgentStreamDeps
  readonly #request: ImageRequest
  readonly #queries: ImageQueries

  constructor(deps: ControlDeps & AgentStreamDeps, request: ImageRequest) {
    this.#deps = deps
    this.#request = request
    this.#queries = new ImageQueries(deps, request)
    this.pinner = new ImagePinner(deps, request, this.#queries)
  }

  async resolve(spec: ServiceSpec): Promise<ResolvedImage> {
    // The spec is not authorized yet, so its name may select another stack's registry credentials.
    const service = this.#deps.store
      .view(tx => tx.byName('service', specName(spec)))
      .find(each => this.#deps.permits?.('deploy', storedOwner(each)) ?? true)
    const unpinned =
      service?.spec && !isKnownVersion(versionOf(service.spec.task?.container))
        ? runningImages(this.#deps, service.id, imageOf(service.spec))
        : undefined
    const promoted = this.#request.promoted?.get(specName(spec))?.get(imageOf(spec))
    const [pin, mounted, running] = await Promise.all([
      promoted?.pin ??
        this.#keptPin(spec, service) ??
        this.pinner.pin(keepCredentials(spec, service), service, unpinned),
      this.#pinMounts(keepCredentials(spec, service), service),
      unpinned,
    ])
    const nodes = this.#deps.store.view(tx => tx.list('node'))
    const isEmulated = needsEmulation(nodes, pin?.platforms ?? [])
    const found = promoted ? [] : await this.#queries.answersFor(imageOf(spec))
    const images = promoted
      ? [promoted.image]
      : found.map(({ json }) => json as InspectedImage | undefined)
    const volumeTargets = images.flatMap(image => (image ? volumeTargetsOf(image) : []))
    const local = nodeImageOf(imageOf(spec), found)
    // The nodes' image of that name may be older than the registry's.
    const pinned =
      promoted?.image ??
      images.find(image => image && (imageOf(spec).includes('@') || (pin && image.Id === pin.id)))
    const history =
      service &&
      local &&
      (await compareWithHistory(this.#deps, service, local, id => this.#queries.askNodes(id)))
    const isExact = history?.mayDiffer && pin?.id === local?.pin.id
    return {
      twins: history?.records ?? [],
      pin: pin && { ...pin, isEmulated, ...(isExact && local && { content: local.exactContent }) },
      running: running?.images ?? [],
      volumeTargets,
      ...(pinned && { pinnedVolumeTargets: volumeTargetsOf(pinned) }),
      mounted,
      ...(this.#request.declaredNames.size > 0 && { declaredNames: this.#request.declaredNames }),
    }
  }

  /** A pushed build runs under its declared name. */
  #keptPin(spec: ServiceSpec, service: Service | undefined): ImagePin | undefined {
    const name = shortName(imageOf(spec))
    const container = service?.spec?.task?.container
    if (!container || !this.#request.kept?.has(name)) return undefined
    const stored = shortName(container.image.split('@')[0] ?? '')
    const version = versionOf(container)
    return [name, this.#request.declaredNames.get(name)].includes(stored) && isKnownVersion(version)
      ? { ...version, platforms: container.imagePlatforms }
      : undefined
  }

  async #pinMounts(
    spec: ServiceSpec,
    service: Service | undefined,
  ): Promise<ReadonlyMap<string, ImageVersion>> {
    const pins = new Map<string, ImageVersion>()
    for (const container of mountedImageSpecs(spec.task?.container)) {
      const { image } = container
      if (!spec.task || image === imageOf(spec) || image.includes('@') || !isImageReference(image))
        continue
      const pin =
        this.#request.promoted?.get(specName(spec))?.get(image)?.pin ??
        (await this.#pinMount({ ...spec, task: { ...spec.task, container } }, service))
      if (pin) pins.set(image, pin)
    }
    return pins
  }

  /**
   * A mount is pinned once it is added with a built image, or once a deploy builds it.
   * @param spec has the mounted image as its image
   */
  async #pinMount(
    spec: ServiceSpec,
    service: Service | undefined,
  ): Promise<ImageVersion | undefined> {
    const { store } = this.#deps
    const name = imageOf(spec)
    const current = otherImagePin(service?.spec?.task?.container, name)
    const hasPin = current !== undefined && isKnownVersion(current)
    if (hasPin && this.#request.kept?.has(shortName(name))) return undefined
    const isBuilt = this.#request.ids.has(shortName(name))
    if (
      !isBuilt &&
      current &&
      !(hasPin && this.#request.isNamed && this.#request.scope !== 'builds')
    )
      return undefined
    const local = nodeImageOf(name, await this.#queries.askNodes(name))
    if (!isBuilt && !hasPin && (!local || local.origin === 'registry')) return undefined
    const pin = await this.pinner.pin(spec, undefined)
    if (!pin || (current && isPinned(current, pin))) return undefined
    if (isBuilt) return pin
    if (!service || !hasPin)
      return pin.digest === '' || isPulled(this.#request, name) ? pin : undefined
    // Without the builder, the name may remain only on an older build.
    const sinceMs = store.view(tx => mountedAtMs(tx, service, name))
    return pin.id === local?.pin.id && local.namedAtMs < sinceMs ? undefined : pin
  }
}
