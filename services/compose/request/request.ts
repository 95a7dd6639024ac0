import { codec, make } from '../../../proto/codec.ts'
import {
  type ComposeSource,
  type DeclaredBuild,
  type DeclaredVolume,
  type DeployStackRequest,
  type PathLocation,
  v1,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { FatalMarks } from '../../stack/step-marks.ts'
import type { DeclaredObject, Stack, VolumeDeclaration } from '../stack.ts'
import { LIMITS } from '../../spec/limits.ts'

const requests = codec(v1.DeployStackRequest)

export interface RequestOptions extends FatalMarks {
  readonly prune: boolean
  readonly dryRun: boolean
  readonly force?: boolean
  readonly message?: string
  readonly locations?: readonly PathLocation[]
  readonly convertedSources?: readonly string[]
  readonly keepImages?: boolean
  readonly declaredImages?: Readonly<Record<string, string>>
  /** The stack whose images the deploy promotes. */
  readonly imagesFrom?: string
  readonly declaredBuilds?: readonly DeclaredBuild[]
  readonly avoidEarlierImages?: boolean
  readonly renewAnonymousVolumes?: boolean
  readonly ignoreMigrationErrors?: boolean
  readonly source?: ComposeSource | null
  /** Whether the deploy is atomic. Defaults to the setting in the file. */
  readonly atomic?: boolean | undefined
  /** Whether to take a checkpoint, whatever the file says. */
  readonly checkpoint?: boolean
}

/**
 * Builds a single deploy request that contains everything the files declare.
 * @throws StatusError ResourceExhausted if the request exceeds the managers' size limit
 */
export function deployRequest(stack: Stack, options: RequestOptions): DeployStackRequest {
  const request = make(v1.DeployStackRequest, {
    name: stack.name,
    services: [...stack.services.values()],
    networks: [...stack.networks.values()].map(part),
    secrets: [...stack.secrets.values()].map(part),
    configs: [...stack.configs.values()].map(part),
    volumes: [...stack.volumes.values()].flatMap(volumePart),
    defaultBridgeServices: stack.defaultBridgeServices ?? [],
    declaresAtomic: stack.isAtomic,
    ...(stack.checkpointSettings && { checkpointSettings: stack.checkpointSettings }),
    ...(stack.backupSettings && { backupSettings: stack.backupSettings }),
    ...options,
    atomic: options.atomic ?? stack.isAtomic,
  })
  return withinRequestLimit(request)
}

/**
 * Checks the size on the client, because managers reject an oversized request without reading it
 * and so cannot suggest a fix. The compose file's text is omitted if that makes the request fit.
 */
export function withinRequestLimit(request: DeployStackRequest): DeployStackRequest {
  const { most } = LIMITS.requestBytes
  const { length } = requests.encode(request)
  if (length <= most) return request
  if (request.source) return withinRequestLimit({ ...request, source: null })
  throw new StatusError(
    'ResourceExhausted',
    `stack ${request.name}: the deploy request is too large (${length} bytes, limit ${most}); split the services across several files and deploy each as ${request.name} without --prune`,
  )
}

function part<S>(declared: DeclaredObject<S>): { readonly name: string; readonly spec?: S } {
  const { name } = declared
  return declared.external ? { name } : { name, spec: declared.spec }
}

/**
 * Volumes without a policy are also listed, so that the deploy removes any policy they had before.
 */
function volumePart(declared: DeclaredObject<VolumeDeclaration>): readonly DeclaredVolume[] {
  if (declared.external) return []
  const { name } = declared
  const { driver, options, labels, policy } = declared.spec
  const spec = policy
    ? { annotations: { name, labels }, driver, options }
    : { annotations: { name } }
  return [make(v1.DeclaredVolume, { spec, ...policy })]
}
