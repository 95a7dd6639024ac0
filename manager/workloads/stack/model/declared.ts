import { make } from '../../../../proto/codec.ts'
import {
  type BuildRecord,
  type CheckpointSettings,
  type ComposeSource,
  type ConfigSpec,
  type DeclaredVolume,
  type DeployStackRequest,
  type ImageOrigin,
  type NetworkSpec,
  type PathLocation,
  type SecretSpec,
  type ServiceSpec,
  type StackBackupSettings,
  v1,
} from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { ErrorCollector } from '../../../../runtime/error-collector.ts'
import { withinSizeLimit } from '../../../../services/compose/source/size.ts'
import { KEEP_MAX } from '../../../../services/data/checkpoint.ts'
import { checkObjectName } from '../../../../services/kinds/names.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { validateConfig } from '../../../../services/spec/validate.ts'
import { validateVolume } from '../../../../services/spec/validate-volume.ts'
import { COMPOSE_LIMITS } from '../../../../services/compose/limits.ts'
import type { DataRisk } from '../../../data/risks.ts'
import type { ResolvedImages } from '../../../nodes/engines/image-id.ts'
import { normalizeNetworkSpec } from '../../admission/network.ts'
import { normalizeSecretSpec } from '../../admission/secret.ts'
import { normalizeServiceSpec } from '../../admission/service.ts'
import { requireValidMessage } from '../../admission/revision.ts'
import { labelled, type PartKind } from './labels.ts'
import type { Promotion } from './promotion.ts'

/** Maximum number of services per stack, and of its networks, secrets and configs together. */
export const PARTS_MAX: number = COMPOSE_LIMITS.services.most

/** A declared stack resource and its name in the cluster. An external resource has no spec. */
export interface DeclaredResource<S> {
  readonly name: string
  readonly spec: S | undefined
  /** The ID to use if the object is created. */
  readonly newId: string
}

/**
 * The declared contents of a stack, with defaults and labels applied, and validated as far as
 * possible without cluster state.
 */
export interface DeclaredStack {
  readonly name: string
  /** The ID to use if the stack, or a version of its compose file, is created. */
  readonly newId: string
  readonly networks: readonly DeclaredResource<NetworkSpec>[]
  readonly secrets: readonly DeclaredResource<SecretSpec>[]
  readonly configs: readonly DeclaredResource<ConfigSpec>[]
  readonly services: readonly DeclaredService[]
  /**
   * The declared volumes, each with the ID to use if it is created. Volumes that are not listed
   * keep their settings.
   */
  readonly volumes: readonly { readonly volume: DeclaredVolume; readonly newId: string }[]
  /**
   * The locations of the stack's relative paths. Each comes with the ID to assign if a volume is
   * created for it. Defaults to the recorded locations.
   */
  readonly locations?: readonly { readonly location: PathLocation; readonly newId: string }[]
  readonly prune: boolean
  /** The services whose file asks for the engine's default bridge. */
  readonly defaultBridgeServices?: ReadonlySet<string>
  /** The values of Mount.bindVolume whose files a dry run has not changed. */
  readonly pendingMounts?: ReadonlySet<string>
  /** The sources of the mounts that become project files without hiding what a container wrote. */
  readonly convertedSources?: ReadonlySet<string>
  /** The inputs of the images that the client has built. */
  readonly buildRecords?: readonly BuildRecord[]
  /** Whether the file has a `build:` section. */
  readonly hasBuilds?: boolean
  /** The IDs of the client's remarks about the compose files. */
  readonly remarkIds?: readonly string[]
  /** Set for the first revision of a sealed copy, together with `isRollback`. */
  readonly copyStart?: CopyStart
  /** Says what a sealed copy does without. Set once the stack has been sealed. */
  readonly sealRemarks?: readonly string[]
  /** Whether the user accepts the risks to data that would otherwise reject the deploy. */
  readonly force?: boolean
  /** The containers of an earlier Compose project or Swarm stack that can write to the data. */
  readonly outsideWriters?: readonly DataRisk[]
  /** Whether tasks with anonymous volumes are replaced by tasks with new ones. */
  readonly renewsVolumes?: boolean
  /** The compose file that declares the stack, if the client sent it. */
  readonly source: ComposeSource | null
  readonly images?: ResolvedImages
  /** The images that come from another stack, in this deploy or an earlier one. */
  readonly promotion?: Promotion
  /** The stack whose images this content has received. */
  readonly imagesFrom?: ImageOrigin | undefined
  /**
   * Whether the specs come from an earlier revision. If so, they keep their images and skip the
   * rollout phases.
   */
  readonly isRollback?: boolean
  /** The number of the stack's own revision that a rollback deploys. */
  readonly restoredRevision?: number
  /** Why the stack is rolled back, unless a user has requested it. */
  readonly rollbackCause?: string
  /** For a rollback, the version of each volume's files to restore. An absent volume has 0. */
  readonly seedVersions?: Readonly<Record<string, number>>
  /** The value of `x-skein.atomic` in the Compose file. Defaults to the recorded value. */
  readonly declaresAtomic?: boolean
  /** The value of `x-skein.backup`. If unset, the deploy removes the destinations of earlier ones. */
  readonly backupSettings?: StackBackupSettings | undefined
  /** Set for an atomic deploy, whose automatic rollback has this credential's permissions. */
  readonly atomic?: { readonly credentialId: string }
  /** Unset for a rollback, which takes no checkpoint and keeps the stack's settings. */
  readonly checkpoint?: DeclaredCheckpoint
  /** For a rollback with data, the checkpoint that it restores. */
  readonly restoredCheckpointId?: string | undefined
  /** The commit that this content comes from, if a Git link deployed it. */
  readonly commit?: string | undefined
  /** Whether the deploy is automatic, so that risky changes are errors instead of warnings. */
  readonly isUnattended?: boolean
  /** Whether the deploy continues if a migration or hook exits with an error. */
  readonly ignoresMigrationErrors?: boolean
  /** Whether the plan may include the values that require the `secrets` permission. */
  readonly revealsValues?: boolean
  /** The current time in Unix ms, used as the start time of jobs. */
  readonly nowMs: number
  readonly message: string
  readonly author: string
}

export interface CopyStart {
  /** The services that run once, and whose work is part of the copied data. */
  readonly finished: ReadonlySet<string>
}

export interface DeclaredCheckpoint {
  readonly settings: CheckpointSettings | undefined
  /** See DeployStackRequest.checkpoint. */
  readonly isForced: boolean | undefined
  /** The checkpoint that the client has taken. A dry run needs none. */
  readonly id: string | undefined
  readonly isDryRun: boolean
}

export interface DeclaredService {
  readonly spec: ServiceSpec
  readonly newId: string
}

/** @throws StatusError InvalidArgument, identifying the invalid resource and the problem */
export function declaredStack(
  request: DeployStackRequest,
  { nowMs, author }: { readonly nowMs: number; readonly author: string },
  newId: () => string,
): DeclaredStack {
  const { name, networks, secrets, configs, services, prune, checkpointSettings } = request
  checkObjectName(name, 'stack')
  if (services.length > PARTS_MAX)
    throw invalid(name, `too many services (${services.length}; the limit is ${PARTS_MAX})`)
  const parts = networks.length + secrets.length + configs.length
  if (parts > PARTS_MAX)
    throw invalid(
      name,
      `too many networks, secrets and configs (${parts}; the limit is ${PARTS_MAX})`,
    )
  if (request.locations.length > 2 * PARTS_MAX)
    throw invalid(name, `too many relative paths (the limit is ${PARTS_MAX})`)
  if (request.volumes.length > PARTS_MAX)
    throw invalid(name, `too many volumes (the limit is ${PARTS_MAX})`)
  if ((checkpointSettings?.keep ?? 0) > KEEP_MAX)
    throw invalid(name, `x-skein.checkpoint.keep must be at most ${KEEP_MAX}`)
  if ((checkpointSettings?.exclude.length ?? 0) > PARTS_MAX)
    throw invalid(
      name,
      `too many entries in x-skein.checkpoint.exclude (the limit is ${PARTS_MAX})`,
    )
  checkDistinct(name, 'network', networks)
  checkDistinct(name, 'secret', secrets)
  checkDistinct(name, 'config', configs)
  const specs = services.map(spec => ({ name: specName(spec), spec }))
  checkDistinct(name, 'service', specs)
  const errors = new ErrorCollector()
  const of = <S extends NetworkSpec | SecretSpec | ConfigSpec>(
    declared: readonly { readonly name: string; readonly spec: S | null }[],
    complete: (spec: S) => S,
  ): DeclaredResource<S>[] =>
    declared.map(part => {
      const { spec } = part
      if (spec === null) return { name: part.name, spec: undefined, newId: '' }
      const annotations = labelled({ labels: {}, ...spec.annotations, name: part.name }, name)
      const whole = errors.run(() => complete({ ...spec, annotations }))
      return { name: part.name, spec: whole, newId: newId() }
    })
  const stack = {
    name,
    newId: newId(),
    networks: of(networks, normalizeNetworkSpec),
    secrets: of(secrets, normalizeSecretSpec),
    configs: of(configs, spec => {
      validateConfig(spec)
      return spec
    }),
    services: services.flatMap(given => {
      const annotations = labelled(given.annotations, name)
      const spec = errors.run(() => normalizeServiceSpec({ ...given, annotations }))
      return spec === undefined ? [] : [{ spec, newId: newId() }]
    }),
    volumes: request.volumes.map(volume => {
      if (!volume.backup && !volume.failover) return { volume, newId: '' }
      const given = volume.spec ?? make(v1.VolumeSpec, {})
      const spec = { ...given, annotations: labelled(given.annotations, name) }
      errors.run(() => validateVolume(spec))
      return { volume: { ...volume, spec }, newId: newId() }
    }),
    locations: request.locations.map(location => ({ location, newId: newId() })),
    prune,
    defaultBridgeServices: new Set(request.defaultBridgeServices),
    pendingMounts: new Set(request.dryRun ? request.pendingMounts.filter(Boolean) : []),
    convertedSources: new Set(request.convertedSources),
    remarkIds: request.remarkIds,
    buildRecords: request.buildRecords,
    hasBuilds: Object.keys(request.declaredImages).length > 0,
    renewsVolumes: request.renewAnonymousVolumes === true,
    source: request.source && withinSizeLimit(request.source),
    declaresAtomic: request.declaresAtomic === true,
    checkpoint: {
      settings: checkpointSettings ?? undefined,
      isForced: request.checkpoint ?? undefined,
      id: request.checkpointId ?? undefined,
      isDryRun: request.dryRun,
    },
    backupSettings: request.backupSettings,
    nowMs,
    message: requireValidMessage(request.message),
    author,
  }
  errors.throwAny()
  return stack
}

function checkDistinct(
  stack: string,
  kind: PartKind,
  parts: readonly { readonly name: string }[],
): void {
  const seen = new Set<string>()
  for (const { name } of parts) {
    const folded = name.toLowerCase()
    if (seen.has(folded)) throw invalid(stack, `${kind} ${name} is declared twice`)
    seen.add(folded)
  }
}

function invalid(stack: string, problem: string): StatusError {
  return new StatusError('InvalidArgument', `stack ${stack}: ${problem}`)
}
