// Collects the information that determines which image a new revision runs.
// @see docs/design/images.md
import type { ImageVersion, Service, ServiceSpec } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import {
  isKnownVersion,
  mountedImageSpecs,
  versionOf,
  otherImagePin,
} from '../../../services/docker/images/version.ts'
import {
  type FoundImage,
  type ImageHolder,
  newestImage,
} from '../../../services/docker/images/holders.ts'
import {
  type InspectedImage,
  inspectedPlatform,
  volumeTargetsOf,
} from '../../../services/docker/images/content.ts'
import { isRateLimitMessage } from '../../../services/docker/images/rate-limits.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import {
  type ImagePlatform,
  needsEmulation,
  nodePlatform,
  parsePlatform,
  runsNatively,
} from '../../../services/image/platform.ts'
import { ALL_STACKS } from '../../../services/permissions/permissions.ts'
import { credentialsOf } from '../../../services/spec/credentials.ts'
import { isImageReference, repositoryOf, shortName, withTag } from '../../../services/spec/image.ts'
import {
  type ImagePin,
  NO_PIN,
  type ResolvedImage,
  type ResolvedImages,
  imageOf,
  isPinned,
} from '../../nodes/engines/image-id.ts'
import { keepCredentials } from '../../workloads/admission/service.ts'
import { chooseImage, nodeImageOf } from '../../nodes/engines/choose-image.ts'
import { inspectImageOnAllNodes, nodesWithEngine } from '../../nodes/engines/engine-query.ts'
import {
  NOT_IN_REGISTRY,
  type RegistryResult,
  queryRegistry,
} from '../../nodes/engines/registry.ts'
import { recordBuild } from '../../nodes/engines/record-build.ts'
import { retainBuilds } from '../../nodes/engines/retain-image.ts'
import { runningImages } from '../../nodes/engines/running-images.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import { mountedAtMs, objectionTo, pinnedAtMs } from './image-history.ts'
import { compareWithHistory, distinguished } from './twin-images.ts'

/** How long an unresponsive node that is not yet marked as down delays a request. */
export const NODE_LIMIT_MS = 1_000
/** Timeout for the second search for a deploy's own build, without which the deploy fails. */
const BUILD_LIMIT_MS = 5_000
/** Overall timeout for the queries of one request, measured from the start of the request. */
const REGISTRY_LIMIT_MS = 7_000

/**
 * Where to look for a newer version of an existing service's image. `builds` checks images built on
 * nodes. `nodes` also checks images pulled since the current revision. `registry` also checks the
 * registry. `upgrade` does the same, and also applies to a database. `none` keeps the image, and
 * only warns of a newer one on the nodes.
 */
export type ImageScope = 'none' | 'builds' | 'nodes' | 'registry' | 'upgrade'

/** What a deploy's client reports about the file's `build:` sections, by short name. */
export interface DeployBuilds {
  /** The IDs of the images that were built for the request. */
  readonly ids: ReadonlyMap<string, string>
  /** See DeployStackRequest.declared_images. */
  readonly declaredNames: ReadonlyMap<string, string>
  /** See DeployStackRequest.kept_builds. */
  readonly kept?: ReadonlySet<string>
  /** A dry run has not given the images their names. */
  readonly isDryRun?: boolean
  /** The images that need no resolution, by service name and then by their name in its spec. */
  readonly promoted?: ReadonlyMap<string, ReadonlyMap<string, InspectedPin>>
}

export interface InspectedPin {
  readonly pin: ImagePin
  /** Undefined if no node has reported the image. */
  readonly image: InspectedImage | undefined
}

export interface ImageResolution {
  readonly images: ResolvedImages
  /** Warnings by service name. */
  readonly warnings: ReadonlyMap<string, string>
  /** The new or built images that were found nowhere, by name, each with the reason, if any. */
  readonly missing: ReadonlyMap<string, string>
  /** Protects the resolved builds from the next build. Call it once the specs are stored. */
  readonly retain: () => Promise<void>
}

export const UNRESOLVED: ImageResolution = {
  images: new Map(),
  warnings: new Map(),
  missing: new Map(),
  retain: async () => undefined,
}

/**
 * Resolves the image names in the given specs. Errors from nodes or registries never cause this
 * function to fail.
 * @param isNamed whether the user specified the images, as opposed to changing something else
 */
export async function resolveImages(
  deps: ControlDeps,
  specs: readonly ServiceSpec[],
  scope: ImageScope,
  isNamed = true,
  deployBuilds: DeployBuilds = { ids: new Map(), declaredNames: new Map() },
): Promise<ImageResolution> {
  const { openStream, store } = deps
  // A node reports a storage driver only if its engine stores images.
  const hasEngines = store
    .view(tx => tx.list('node'))
    .some(({ description }) => description?.engine?.storageDriver)
  if (!openStream || !hasEngines) return UNRESOLVED
  const resolver = new ImageResolver({ ...deps, openStream }, scope, isNamed, deployBuilds)
  const images = await Promise.all(
    specs.map(async spec => [specName(spec), await resolver.resolve(spec)] as const),
  )
  const { warnings, missing, builds, looseBuilds } = resolver
  const retain = async (): Promise<void> => {
    await retainBuilds({ ...deps, openStream }, [...builds.values()])
    // After a failure, the `content-copies` loop tries again.
    await Promise.allSettled(
      [...looseBuilds].map(([id, found]) =>
        recordBuild(store, each => store.update(each), id, found),
      ),
    )
  }
  return { images: new Map(images), warnings, missing, retain }
}

/**
 * A task would fetch a missing image by its name, which another stack's build can have.
 * @throws StatusError FailedPrecondition if the image of a `build:` section is missing
 */
export function requireBuiltImages(
  { missing }: ImageResolution,
  { ids, declaredNames, isDryRun }: DeployBuilds,
): void {
  for (const [name, reason] of missing)
    if (ids.has(shortName(name)) || (!isDryRun && declaredNames.has(shortName(name))))
      throw new StatusError(
        'FailedPrecondition',
        `image ${name} is not available${reason && `: ${reason}`}; deploy again with --build`,
      )
}

/** Resolves one request's images. Services with the same image share queries, and so a version. */
class ImageResolver {
  readonly warnings = new Map<string, string>()
  readonly missing = new Map<string, string>()
  readonly builds = new Map<string, ImageHolder>()
  readonly looseBuilds = new Map<string, readonly FoundImage[]>()
  readonly #deps: ControlDeps & AgentStreamDeps
  readonly #scope: ImageScope
  readonly #isNamed: boolean
  readonly #isDryRun: boolean
  readonly #built: ReadonlyMap<string, string>
  readonly #declaredNames: ReadonlyMap<string, string>
  readonly #kept: ReadonlySet<string>
  readonly #promoted: DeployBuilds['promoted']
  readonly #deadlineMs: number
  readonly #onNodes = new Map<string, Promise<readonly FoundImage[]>>()
  readonly #inRegistry = new Map<string, Promise<RegistryResult>>()

  constructor(
    deps: ControlDeps & AgentStreamDeps,
    scope: ImageScope,
    isNamed: boolean,
    { ids, declaredNames, isDryRun = false, promoted, kept = new Set() }: DeployBuilds,
  ) {
    this.#isDryRun = isDryRun
    this.#promoted = promoted
    this.#built = ids
    this.#kept = kept
    this.#declaredNames = declaredNames
    this.#isNamed = isNamed
    this.#deps = deps
    this.#scope = scope
    this.#deadlineMs = deps.clock.monotonic() + REGISTRY_LIMIT_MS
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
    const promoted = this.#promoted?.get(specName(spec))?.get(imageOf(spec))
    const [pin, mounted, running] = await Promise.all([
      promoted?.pin ??
        this.#keptPin(spec, service) ??
        this.#pin(keepCredentials(spec, service), service, unpinned),
      this.#pinMounts(keepCredentials(spec, service), service),
      unpinned,
    ])
    const nodes = this.#deps.store.view(tx => tx.list('node'))
    const isEmulated = needsEmulation(nodes, pin?.platforms ?? [])
    const found = promoted ? [] : ((await this.#onNodes.get(imageOf(spec))) ?? [])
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
      (await compareWithHistory(this.#deps, service, local, id => this.#askNodes(id)))
    const isExact = history?.mayDiffer && pin?.id === local?.pin.id
    return {
      twins: history?.records ?? [],
      pin: pin && { ...pin, isEmulated, ...(isExact && local && { content: local.exactContent }) },
      running: running?.images ?? [],
      volumeTargets,
      ...(pinned && { pinnedVolumeTargets: volumeTargetsOf(pinned) }),
      mounted,
      ...(this.#declaredNames.size > 0 && { declaredNames: this.#declaredNames }),
    }
  }

  /** A pushed build runs under its declared name. */
  #keptPin(spec: ServiceSpec, service: Service | undefined): ImagePin | undefined {
    const name = shortName(imageOf(spec))
    const container = service?.spec?.task?.container
    if (!container || !this.#kept.has(name)) return undefined
    const stored = shortName(container.image.split('@')[0] ?? '')
    const version = versionOf(container)
    return [name, this.#declaredNames.get(name)].includes(stored) && isKnownVersion(version)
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
        this.#promoted?.get(specName(spec))?.get(image)?.pin ??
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
    if (hasPin && this.#kept.has(shortName(name))) return undefined
    const isBuilt = this.#built.has(shortName(name))
    if (!isBuilt && current && !(hasPin && this.#isNamed && this.#scope !== 'builds'))
      return undefined
    const local = nodeImageOf(name, await this.#askNodes(name))
    if (!isBuilt && !hasPin && (!local || local.origin === 'registry')) return undefined
    const pin = await this.#pin(spec, undefined)
    if (!pin || (current && isPinned(current, pin))) return undefined
    if (isBuilt) return pin
    if (!service || !hasPin) return pin.digest === '' || this.#isPulled(name) ? pin : undefined
    // Without the builder, the name may remain only on an older build.
    const sinceMs = store.view(tx => mountedAtMs(tx, service, name))
    return pin.id === local?.pin.id && local.namedAtMs < sinceMs ? undefined : pin
  }

  async #pin(
    spec: ServiceSpec,
    service: Service | undefined,
    running?: ReturnType<typeof runningImages>,
  ): Promise<ResolvedImage['pin']> {
    const { store } = this.#deps
    const name = imageOf(spec)
    if (!isImageReference(name)) return undefined
    const policy = spec.task?.container?.pull?.policy
    const isBuilt = this.#built.has(shortName(name))
    // As in Compose, a build overrides the pull policy.
    const prefersRegistry = policy === 'always' && !isBuilt
    const current: ImageVersion | undefined =
      imageOf(service?.spec) === name ? versionOf(service?.spec?.task?.container) : undefined
    const scope = current ? this.#scope : 'registry'
    const isQueried = (scope === 'registry' || scope === 'upgrade') && policy !== 'never'
    if (name.includes('@')) return isQueried ? this.#platformsOfDigest(spec, service) : undefined
    const found = forPlatform(await this.#askNodes(name), spec.task?.container?.platform ?? '')
    const hostOf = (id: string): ImagePlatform =>
      store.view(tx => nodePlatform(tx.get('node', id)?.description))
    let local = nodeImageOf(name, found, hostOf, current)
    if (this.#isPulled(name) && local?.origin !== 'registry') local = undefined
    if (isBuilt && !local) {
      this.missing.set(name, 'it was replaced after its build, or the builder is not responding')
      return undefined
    }
    let tag = NOT_IN_REGISTRY
    if (isQueried && (prefersRegistry || local?.origin !== 'built'))
      tag = await this.#askRegistry(withTag(name), spec, service)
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
      const own = await this.#askRegistry(`${repositoryOf(name)}@${ownDigest}`, spec, service)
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
    const isRenamed = this.#declaredNames.get(shortName(name)) === shortName(imageOf(service?.spec))
    if (local && service && (current || isRenamed))
      local = await distinguished(this.#deps, service, local, id => this.#askNodes(id))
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
      isNamed: this.#isNamed,
      isWanted: scope !== 'none',
      running: (await running)?.images ?? [],
      mayUpgradeDatabase: scope === 'upgrade' || prefersRegistry,
    }
    const objection = store.view(tx => objectionTo(tx, service, candidate))
    if (objection === undefined) return pin
    this.warnings.set(specName(spec), objection)
    return undefined
  }

  /** Whether the stack pulls an image that it could build. A build on a node is then not its own. */
  #isPulled(image: string): boolean {
    const name = shortName(image)
    return this.#declaredNames.get(name) === name && !this.#built.has(name)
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
      : (await this.#askRegistry(name, spec, service)).platforms
    return { ...NO_PIN, digest: versionOf(spec.task?.container).digest, platforms }
  }

  #askNodes(name: string): Promise<readonly FoundImage[]> {
    return shared(this.#onNodes, name, async () => {
      const found = await inspectImageOnAllNodes(this.#deps, name, { limitMs: NODE_LIMIT_MS })
      const id = this.#built.get(shortName(name))
      if (id === undefined) return found
      const { holders } = newestImage(name, found)
      return holders[0]?.id === id ? found : this.#findBuild(name, id)
    })
  }

  /** Only a user who may give any name to any image can deploy one that does not have the name. */
  async #findBuild(name: string, id: string): Promise<readonly FoundImage[]> {
    const mayRename = this.#isDryRun || (this.#deps.permits?.('images', ALL_STACKS) ?? true)
    const reference = mayRename && /^sha256:[0-9a-f]{64}$/.test(id) ? id : name
    const found = await inspectImageOnAllNodes(this.#deps, reference, { limitMs: BUILD_LIMIT_MS })
    return found.filter(({ json }) => (json as InspectedImage | undefined)?.Id === id)
  }

  #askRegistry(
    reference: string,
    spec: ServiceSpec,
    service: Service | undefined,
  ): Promise<RegistryResult> {
    const auth = credentialsOf(spec.task?.container)
    return shared(this.#inRegistry, `${reference} ${auth}`, () => {
      const nodeIds = this.#deps.store.view(tx => queryNodes(tx, this.#deps.nodeId(), service))
      return queryRegistry(this.#deps, reference, { auth, nodeIds, deadlineMs: this.#deadlineMs })
    })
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

function shared<T>(results: Map<string, T>, key: string, compute: () => T): T {
  return results.getOrInsertComputed(key, compute)
}

/**
 * Returns the nodes through which to query the registry: first the leader, then a node that runs
 * the service, because managers may have no engine or no route to the registry. Both nodes already
 * have the service's credentials.
 */
function queryNodes(tx: ReadTx, leaderId: string, service: Service | undefined): readonly string[] {
  const ready = new Set(nodesWithEngine(tx).map(({ id }) => id))
  const other = (service ? tx.tasksOfService(service.id) : []).findLast(
    ({ nodeId }) => nodeId !== leaderId && ready.has(nodeId),
  )
  return [leaderId, ...(other ? [other.nodeId] : [])]
}
