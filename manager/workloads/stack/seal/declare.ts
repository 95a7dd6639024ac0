// Declares the first revision of a sealed copy.
// @see docs/design/clones.md
import { make } from '../../../../proto/codec.ts'
import { type Revision, type ServiceSpec, type Stack, v1 } from '../../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../../runtime/errors.ts'
import { referenceOf } from '../../../../services/docker/images/reference.ts'
import { isKnownVersion, versionOf } from '../../../../services/docker/images/version.ts'
import { checkObjectName } from '../../../../services/kinds/names.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { type CopyNames, serviceKeyOf } from '../../../../services/seal/names.ts'
import { withRelocatedPaths } from '../../../data/volumes/directories/relocated.ts'
import { newestRevisionOf } from '../../../revisions/stacks.ts'
import { hasPrefix } from '../../../state/owner.ts'
import type { ReadTx, Tables } from '../../../state/store/types.ts'
import { withRestoredLogin } from '../../admission/logins.ts'
import type { DeclaredResource, DeclaredStack } from '../model/declared.ts'
import { declaredNameOf, SOURCE_LABEL, stackOf } from '../model/labels.ts'
import type { PayloadKind } from '../services/payloads.ts'
import { type ClonedData, clonedData, withPathVolumes } from './data.ts'
import { hasDoneItsWork } from './first-start.ts'
import { derivedId } from './ids.ts'
import { sealStack } from './rewrite.ts'

export type { ClonedData }

export interface CloneDeclaration {
  readonly source: Stack
  readonly revision: Revision
  /** The copy's name. */
  readonly name: string
  /** The services to leave out, without the stack's prefix. */
  readonly without: readonly string[]
}

export interface DeclaredClone {
  /**
   * The caller sets `nowMs` and `author`. Before it deploys this, it creates the Stack with its
   * `clone` field, and calls copyBundles() for the services.
   */
  readonly declared: DeclaredStack
  readonly data: readonly ClonedData[]
}

/**
 * Returns the source's revision under the copy's name.
 * @throws StatusError FailedPrecondition with one line for each thing that cannot be sealed;
 * InvalidArgument for the name; NotFound for an unknown service, or a removed secret or config
 */
export function declareClone(tx: ReadTx, request: CloneDeclaration): DeclaredClone {
  const { revision, name, without } = request
  const names = { copy: name, source: nameOf(request.source) }
  const content = revision.stack ?? make(v1.StackContent, {})
  const keyOf = (spec: ServiceSpec): string => serviceKeyOf(names.source, specName(spec))
  checkName(names)
  checkWithout(names.source, without, content.services.map(keyOf))
  const stored = content.services
    .filter(spec => !without.includes(keyOf(spec)))
    .map(spec => withRestoredLogin(tx, names.source, withRelocatedPaths(tx, spec)))
    .map(spec => withRecordedImage(tx, withPathVolumes(tx, names.source, spec)))
  let count = 0
  const newId = (): string => derivedId(`${request.source.id} ${name} ${tx.version} ${count++}`)
  const payloads = new UsedPayloads(tx, names.source, newId)
  const specs = stored.map(spec => payloads.byDeclaredNames(spec))
  const original: DeclaredStack = {
    name,
    newId: newId(),
    networks: content.networks.map(spec => ({ name: specName(spec), spec, newId: newId() })),
    secrets: [...payloads.parts.secret.values()],
    configs: [...payloads.parts.config.values()],
    services: specs.map(spec => ({ spec, newId: newId() })),
    volumes: content.volumes.map(volume => ({ volume, newId: '' })),
    backupSettings: content.backupSettings,
    prune: true,
    isRollback: true,
    source: tx.get('source', revision.sourceId)?.content ?? null,
    nowMs: revision.atMs,
    message: `copy of revision ${revision.number} of ${names.source}`,
    author: revision.author,
  }
  const { declared, report } = sealStack(tx, original, { source: names.source, without })
  report.requireSealed(key => `to leave the service out, add: --without ${key}`)
  const pairs = specs.map((spec, index) => [spec, declared.services[index]?.spec ?? spec] as const)
  const data = clonedData(tx, names, pairs)
  requireOwnVolumes(names, data)
  const isPast = revision.id !== newestRevisionOf(tx, names.source)?.id
  const finished = pairs
    .filter(([spec]) => hasDoneItsWork(tx, spec, content.services, isPast))
    .map(([, copied]) => specName(copied))
  const copyStart = { finished: new Set(finished) }
  return { declared: { ...declared, copyStart, sealRemarks: report.remarks() }, data }
}

function checkName({ copy, source }: CopyNames): void {
  checkObjectName(copy, 'stack')
  if (!hasPrefix(source, copy)) return
  throw new StatusError(
    'InvalidArgument',
    `a copy of ${source} cannot be named ${copy}, because the names of both stacks' objects would start with ${copy}_; choose another name`,
  )
}

function checkWithout(source: string, without: readonly string[], keys: readonly string[]): void {
  const unknown = without.find(key => !keys.includes(key))
  if (unknown !== undefined)
    throw new StatusError(
      'NotFound',
      `stack ${source} has no service ${unknown}; its services are: ${keys.toSorted().join(', ')}`,
    )
  if (keys.every(key => without.includes(key)))
    throw failedPrecondition(`a copy of ${source} would have no services`)
}

/** An explicit `name:` can start with the copy's name. */
function requireOwnVolumes({ copy, source }: CopyNames, data: readonly ClonedData[]): void {
  const volumes = data.filter(each => each.kind === 'volume')
  const shared = volumes.find(({ spec }) => volumes.some(({ volume }) => volume === specName(spec)))
  if (shared)
    throw failedPrecondition(
      `stack ${source} uses the volume ${specName(shared.spec)}, which a copy named ${copy} would use too; choose another name`,
    )
}

/** A spec without a version has the one that its service recorded (see Service.images). */
function withRecordedImage(tx: ReadTx, spec: ServiceSpec): ServiceSpec {
  const container = spec.task?.container
  if (!spec.task || !container || isKnownVersion(versionOf(container))) return spec
  const versions = (tx.byName('service', specName(spec))[0]?.images ?? [])
    .filter(({ reference }) => reference === referenceOf(container))
    .flatMap(({ version }) => version ?? [])
  const version = versions.find(({ digest }) => digest) ?? versions[0]
  if (!version) return spec
  const pin = { imageId: version.id, imageContent: version.content, imageDigest: version.digest }
  return { ...spec, task: { ...spec.task, container: { ...container, ...pin } } }
}

/** Collects only what services mount, so that a copy does not get the source's backup passwords. */
class UsedPayloads {
  readonly parts = {
    secret: new Map<string, DeclaredResource<NonNullable<Tables['secret']['spec']>>>(),
    config: new Map<string, DeclaredResource<NonNullable<Tables['config']['spec']>>>(),
  }
  readonly #ids = new Map<string, string>()
  readonly #tx: ReadTx
  readonly #stack: string
  readonly #newId: () => string

  constructor(tx: ReadTx, stack: string, newId: () => string) {
    this.#tx = tx
    this.#stack = stack
    this.#newId = newId
  }

  /** Returns the spec with the references that a compose file would give it. */
  byDeclaredNames(spec: ServiceSpec): ServiceSpec {
    const container = spec.task?.container
    if (!spec.task || !container) return spec
    const secrets = container.secrets.map(each => ({
      ...each,
      secretId: '',
      secretName: this.#add('secret', each.secretId, each.secretName),
    }))
    const configs = container.configs.map(each => ({
      ...each,
      configId: '',
      configName: this.#add('config', each.configId, each.configName),
    }))
    return { ...spec, task: { ...spec.task, container: { ...container, secrets, configs } } }
  }

  #add(kind: PayloadKind, id: string, version: string): string {
    const object = this.#tx.get(kind, id)
    if (!object?.spec)
      throw new StatusError(
        'NotFound',
        `${kind} ${version} of stack ${this.#stack} has been removed`,
      )
    const isOwn = stackOf(object) === this.#stack
    // A service that the file no longer declares may use an earlier version than the others.
    const isFirst = this.#ids.getOrInsert(`${kind} ${declaredNameOf(object)}`, id) === id
    const name = isOwn && isFirst ? declaredNameOf(object) : nameOf(object)
    const { [SOURCE_LABEL]: _source, ...labels } = object.spec.annotations?.labels ?? {}
    const spec = isOwn ? { ...object.spec, annotations: { name, labels } } : undefined
    const parts: Map<string, DeclaredResource<object>> = this.parts[kind]
    parts.getOrInsertComputed(name, () => ({ name, spec, newId: this.#newId() }))
    return name
  }
}
