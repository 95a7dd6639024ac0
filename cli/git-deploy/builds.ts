// What distinguishes the builds of a Git link from those of a user's deploy.
import { type ImageVersion, type Node, NodeState } from '../../proto/index.ts'
import { StatusError, ignoreCodes } from '../../runtime/errors.ts'
import { builderNode } from '../../services/docker/images/builder.ts'
import type { Api } from '../connection.ts'
import type { Attempt, CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import type { BuildInputs } from '../stack/inputs/read.ts'

/** The stack records a build only with a deploy, and an attempt may repeat its command until then. */
export function rememberImage(
  { builds }: Attempt,
  { digest }: BuildInputs,
  { id, content }: ImageVersion,
): void {
  builds.set(digest, `${id} ${content}`)
}

export function undeployedImage(
  { builds }: Attempt,
  { digest }: BuildInputs,
): ImageVersion | undefined {
  const [id, content = ''] = builds.get(digest)?.split(' ') ?? []
  return id === undefined ? undefined : { id, content, digest: '' }
}

/**
 * Runs a build that no user is watching, and explains its failure.
 * @throws StatusError Unavailable if the builder was lost, otherwise Failure
 */
export async function buildUnattended(
  context: CommandContext,
  api: Api,
  service: string,
  build: () => Promise<string>,
): Promise<string> {
  const builderId = (): Promise<string | undefined> =>
    api.control
      .listNodes({})
      .then(({ nodes }) => builderNode(nodes.filter(isReady))?.id, ignoreCodes('PermissionDenied'))
  const before = await builderId()
  try {
    return await build()
  } catch (cause) {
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
