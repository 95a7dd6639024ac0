// Authorizes requests that can change which image a name refers to. A user with the `images`
// permission may use any name; other users may only use names that belong to their stacks. Builds
// that access the host require the `host` permission.
// @see docs/operations/access.md#build-images
import { requireImageName, requireUnusedByOthers } from '../../../manager/access/images.ts'
import { type Principal, principalOf } from '../../../manager/access/principal.ts'
import { permissionDenied } from '../../../manager/access/require.ts'
import { nodeImageOf } from '../../../manager/nodes/engines/choose-image.ts'
import type { ReadTx, Store, Synchronous } from '../../../manager/state/store/types.ts'
import { hasCode } from '../../../runtime/errors.ts'
import { buildKitMethod, withFrontendOptions } from '../../../services/docker/buildkit/methods.ts'
import type { BuildPermission } from '../../../services/docker/buildkit/solve.ts'
import {
  type InspectedImage,
  contentOf,
  exactContentOf,
} from '../../../services/docker/images/content.ts'
import { inspectedVersion } from '../../../services/docker/images/version.ts'
import { isLinkRole } from '../../../services/git/role.ts'
import { isImageReference, repositoryOf, withTag } from '../../../services/spec/image.ts'
import { imageOnNodes } from '../docker/images/name.ts'
import type { HttpResponse } from '../http/response.ts'
import type { Backend } from '../docker/backend.ts'
import type { DockerApiCall } from '../docker/call.ts'
import type { CheckCall } from '../docker/images/grpc-proxy.ts'

interface ImageRequest {
  readonly person: Principal
  readonly call: DockerApiCall
  readonly store: Store
  /** Backend that acts with the user's permissions. */
  readonly backend: Backend
}

interface ImageAuthResult {
  readonly call?: DockerApiCall
}

type Check = (request: ImageRequest) => Promise<ImageAuthResult>

const MAX_NAMES = 32

const hasImages = ({ rights }: Principal): boolean => rights.allowsAllStacks('images')
const hasHost = ({ rights }: Principal): boolean => rights.allowsAnyStack('host')

export const IMAGE_TARGETS = {
  /**
   * Authorizes requests that open a build session or cancel a build. Sessions and builds are both
   * identified by random IDs.
   */
  builder: async ({ person: user }) => {
    requireBuilder(user)
    return {}
  },
  'classic build': async request => {
    const { person: user, call } = request
    requireBuilder(user)
    const needs: BuildPermission[] = call.query
      .getAll('t')
      .flatMap(name => (name ? [{ kind: 'name', name } as const] : []))
    // Unlike BuildKit, the classic builder tags the base image that it pulls, which can replace a
    // local image.
    const hint = 'use docker buildx build'
    if (call.flag('pull') && !hasImages(user))
      throw permissionDenied(
        user,
        'images',
        '--pull with the classic builder',
        '',
        `${hint} or docker pull`,
      )
    if (!/^(?:|null|\[\])$/.test(call.text('outputs')) && !hasImages(user))
      throw permissionDenied(user, 'images', 'the "outputs" build parameter', '', hint)
    needs.push(...(await networkNeeds(request)))
    inStore(request, tx => requireNeeds(tx, user, needs))
    return {}
  },
  buildkit: async request => {
    const { person: user, call } = request
    requireBuilder(user)
    if (hasImages(user) && hasHost(user)) return {}
    return { call: call.with({ scope: { ...call.scope, checkBuildKit: buildKitCheck(request) } }) }
  },
  'tagged image': request =>
    authorizeName(request, withQueryTag(request, request.call.text('repo'))),
  'pushed image': async request => {
    const name = withQueryTag(request, request.call.id)
    requireTag(request, name)
    return authorizeName(request, name)
  },
  'removed image': async request => {
    const { person: user, call } = request
    await authorizeName(request, call.id)
    if (hasImages(user)) return {}
    // An engine deletes an image when its last tag is removed.
    for (const { json } of await imageOnNodes(request.backend, call, call.id)) {
      const image = json as InspectedImage & { readonly RepoTags?: readonly string[] }
      if ((image.RepoTags?.length ?? 0) > 1) continue
      for (const content of [contentOf(image), exactContentOf(image)]) {
        const version = { ...inspectedVersion(call.id, image), content }
        inStore(request, tx => requireUnusedByOthers(tx, user, call.id, version))
      }
    }
    return {}
  },
} as const satisfies Record<string, Check>

/**
 * Authorizes a pull. If an image was built, loaded or tagged locally under the same name, the pull
 * replaces it, and therefore requires the same permission as a build.
 */
export async function checkPull(request: ImageRequest): Promise<ImageAuthResult> {
  const { person: user, call, backend } = request
  if (!user.rights.allowsAnyStack('deploy'))
    throw permissionDenied(user, 'deploy', 'pulling an image')
  if (hasImages(user)) return {}
  const reference = withQueryTag(request, call.text('fromImage'))
  const [name = ''] = reference.split('@')
  // The engine itself rejects invalid names, and pulling by digest alone does not tag the image.
  if (!isImageReference(name) || (name !== reference && withTag(name) !== name)) return {}
  requireTag(request, name)
  const local = nodeImageOf(name, await imageOnNodes(backend, call, name))
  if (!local || local.origin === 'registry') return {}
  const [digest] = local.digests
  const isPulled =
    digest !== undefined &&
    (await backend
      .distribution(`${repositoryOf(name)}@${digest}`, call.registryAuth, call.signal)
      .then(
        () => true,
        () => false,
      ))
  return isPulled ? {} : authorizeName(request, name)
}

/**
 * If a user's BuildKit builds would be rejected, changes the response so that clients without
 * buildx fall back to the classic builder.
 */
export function withUsableBuilder(response: HttpResponse, user: Principal): HttpResponse {
  if (hasHost(user) || response.headers?.['Builder-Version'] === undefined) return response
  return { ...response, headers: { ...response.headers, 'Builder-Version': '1' } }
}

function requireBuilder(user: Principal): void {
  if (!hasImages(user) && !user.rights.allowsAnyStack('deploy'))
    throw permissionDenied(
      user,
      'deploy',
      'modifying images',
      '',
      'the "images" permission also allows this',
    )
}

async function authorizeName(request: ImageRequest, name: string): Promise<ImageAuthResult> {
  requireBuilder(request.person)
  inStore(request, tx => requireImageName(tx, request.person, name))
  return {}
}

/** Applies the `tag` query parameter, which replaces the tag or digest in the image name. */
function withQueryTag({ call }: ImageRequest, name: string): string {
  const tag = call.text('tag')
  if (tag === '') return name
  return `${name.replace(/(?::[^:/@]*)?(?:@.*)?$/, '')}${tag.includes(':') ? '@' : ':'}${tag}`
}

/** Without a tag, an engine pulls or pushes all tags of the repository. */
function requireTag({ person: user }: ImageRequest, name: string): void {
  if (withTag(name) !== name && !hasImages(user))
    throw permissionDenied(
      user,
      'images',
      `pulling or pushing all tags of ${name.slice(0, 200)}`,
      '',
      'specify a tag',
    )
}

/**
 * Returns the permissions needed to use a build's network. If the user cannot view the network, the
 * `host` permission is required, because the engine would resolve the name itself and might find
 * another stack's network.
 */
async function networkNeeds(request: ImageRequest): Promise<readonly BuildPermission[]> {
  const name = request.call.text('networkmode')
  // The engine's built-in network modes are authorized separately, through the field declaration
  // for this parameter.
  if (/^(?:|default|bridge|none|host|container:.*)$/.test(name)) return []
  try {
    // The helper container that connects the build to the network is authorized like any other
    // container.
    await request.backend.control.getNetwork({ id: name })
    return []
  } catch (error) {
    if (!hasCode(error, 'NotFound')) throw error
    return [{ kind: 'host', reason: `network ${name.slice(0, 200)}, which is not visible to you,` }]
  }
}

/**
 * A BuildKit connection can stay open for a long time, so every call is checked against the user's
 * current roles.
 */
function buildKitCheck(request: ImageRequest): CheckCall {
  const require = (needs: readonly BuildPermission[]): Principal =>
    inStore(request, tx => {
      const user = principalOf(tx, request.person.credential.id, request.backend.clock.now())
      requireBuilder(user)
      requireNeeds(tx, user, needs)
      return user
    })
  return path => {
    const method = buildKitMethod(path)
    require(method.needs ?? [])
    const { request: needsOf } = method
    if (!needsOf) return undefined
    return message => {
      const user = require(needsOf(message))
      return withFrontendOptions(method, message, {
        // This option makes the built-in Dockerfile frontend ignore `# syntax=` directives. A
        // custom frontend would create build steps inside the engine, where they cannot be checked.
        ...(!hasHost(user) && { cmdline: 'dockerfile' }),
        ...(!hasImages(user) && { 'build-arg:BUILDKIT_CACHE_MOUNT_NS': cacheNamespace(user) }),
      })
    }
  }
}

/** Keeps `RUN --mount=type=cache` from writing to the caches of other teams' builds. */
function cacheNamespace({ roles, credential }: Principal): string {
  // A later link of the same stack has a role with the same name, but another token.
  if (roles.some(isLinkRole)) return `link:${credential.parentId}`
  return `roles:${roles.toSorted().join('+')}`
}

function requireNeeds(tx: ReadTx, user: Principal, needs: readonly BuildPermission[]): void {
  const names = new Set<string>()
  for (const need of needs) {
    if (need.kind === 'name') names.add(need.name)
    else if (need.kind === 'cache') {
      if (!hasImages(user) && !need.id.startsWith(`${cacheNamespace(user)}/`))
        throw permissionDenied(user, 'images', `build cache mount ${need.id.slice(0, 200)}`)
    } else if (!(need.kind === 'host' ? hasHost : hasImages)(user))
      throw permissionDenied(user, need.kind, `build: ${need.reason}`)
  }
  // Limit the number of image names, because each name is compared against all workloads.
  if (names.size > MAX_NAMES && !hasImages(user))
    throw permissionDenied(user, 'images', `a build with more than ${MAX_NAMES} image names`)
  for (const name of names) requireImageName(tx, user, name)
}

function inStore<T>({ store }: ImageRequest, read: (tx: ReadTx) => T): T {
  return store.view(tx => read(tx) as Synchronous<T>)
}
