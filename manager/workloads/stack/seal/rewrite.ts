// Rewrites what is deployed to a sealed copy, so that the file of its source can be deployed to it.
// @see docs/design/clones.md#the-seal
import { make } from '../../../../proto/codec.ts'
import {
  type Annotations,
  type ConfigSpec,
  type Mount,
  type NetworkSpec,
  type SecretSpec,
  type ServiceSpec,
  type StackClone,
  v1,
} from '../../../../proto/index.ts'
import { DEFAULT_NETWORK } from '../../../../services/compose/objects/networks.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { isObjectName } from '../../../../services/kinds/names.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { SEALED_ANNOTATIONS } from '../../../../services/seal/labels.ts'
import {
  type CopyNames,
  expandServiceName,
  keyInCopy,
  nameInCopy,
  objectNameInCopy,
  payloadNameInCopy,
  serviceKeyOf,
} from '../../../../services/seal/names.ts'
import { sealedNetwork } from '../../../../services/seal/network.ts'
import type { SealContext } from '../../../../services/seal/rule.ts'
import { sealedService } from '../../../../services/seal/service.ts'
import { cloneOf } from '../../../state/copies.ts'
import { hasPrefix } from '../../../state/owner.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { normalizeNetworkSpec } from '../../admission/network.ts'
import type { DeclaredResource, DeclaredService, DeclaredStack } from '../model/declared.ts'
import { labelled, partsOf, stackOf } from '../model/labels.ts'
import type { PayloadKind } from '../services/payloads.ts'
import { derivedId } from './ids.ts'
import { SealReport } from './report.ts'

type CopyOrigin = Pick<StackClone, 'source' | 'without'>

export interface SealedStack {
  /** Must not be deployed if the report has a rejection. */
  readonly declared: DeclaredStack
  readonly report: SealReport
}

/**
 * Seals the stack if it is a copy. Idempotent.
 * @throws StatusError FailedPrecondition with one line for each thing that cannot be sealed
 */
export function sealDeploy(tx: ReadTx, requested: DeclaredStack): DeclaredStack {
  const origin = cloneOf(tx, requested.name)
  if (!origin) return requested
  const { declared, report } = sealStack(tx, requested, origin)
  report.requireSealed(
    key =>
      `stack ${declared.name} is a sealed copy, so remove that from the file, or create the copy again with: --without ${key}`,
  )
  return { ...declared, sealRemarks: requested.sealRemarks ?? report.remarks() }
}

/**
 * Seals a declared stack whose `name` is the copy's. Its objects may have the source's names, the
 * copy's, or explicit ones. Idempotent.
 */
export function sealStack(tx: ReadTx, declared: DeclaredStack, origin: CopyOrigin): SealedStack {
  const rewrite = new StackRewrite(tx, declared, origin)
  return { declared: rewrite.run(), report: rewrite.report }
}

class StackRewrite {
  readonly report: SealReport
  readonly #tx: ReadTx
  readonly #declared: DeclaredStack
  readonly #names: CopyNames
  readonly #services: readonly DeclaredService[]
  readonly #without: readonly string[]

  constructor(tx: ReadTx, declared: DeclaredStack, { source, without }: CopyOrigin) {
    this.#tx = tx
    this.#declared = declared
    this.#names = { copy: declared.name, source }
    this.#without = without
    this.report = new SealReport(declared.name)
    this.#services = declared.services.filter(({ spec }) => {
      if (!this.#isLeftOut(specName(spec))) return true
      this.report.leaveOut(keyInCopy(this.#names, specName(spec)))
      return false
    })
  }

  run(): DeclaredStack {
    const { volumes, backupSettings, secrets, configs, locations } = this.#declared
    if (backupSettings || volumes.some(({ volume }) => volume.backup)) this.report.drop('backups')
    if (volumes.some(({ volume }) => volume.failover)) this.report.drop('failover')
    const attached = this.#services.map(each => ({ ...each, spec: this.#attached(each.spec) }))
    const services = attached.map(each => ({ ...each, spec: this.#service(each.spec) }))
    return {
      ...this.#declared,
      services,
      networks: this.#networks(attached.map(({ spec }) => spec)),
      secrets: secrets.map(part => this.#payload('secret', part)),
      configs: configs.map(part => this.#payload('config', part)),
      volumes: [],
      backupSettings: undefined,
      // A location with a path is a host directory, whose mounts have been checked like any other.
      locations: (locations ?? []).filter(({ location }) => location.path === ''),
      defaultBridgeServices: new Set(),
    }
  }

  /** Puts a service without a network on the copy's default network. */
  #attached(spec: ServiceSpec): ServiceSpec {
    const { task } = spec
    if (!task || task.networks.length > 0 || task.container?.networkMode) return spec
    const target = `${this.#names.copy}_${DEFAULT_NETWORK}`
    return { ...spec, task: { ...task, networks: [make(v1.NetworkAttachmentSpec, { target })] } }
  }

  #service(given: ServiceSpec): ServiceSpec {
    const name = this.#claim('service', specName(given))
    const annotations = this.#annotations(given.annotations, name)
    const spec = sealedService({ ...given, annotations }, this.#context(specName(given)))
    // An application may call the service by the full name that it has in the source.
    const alias = `${this.#names.source}_${serviceKeyOf(this.#names.copy, name)}`
    const networks = (spec.task?.networks ?? []).map(each =>
      isObjectName(alias) ? { ...each, aliases: [...new Set([...each.aliases, alias])] } : each,
    )
    return { ...spec, task: spec.task && { ...spec.task, networks } }
  }

  /** An external network becomes the copy's own, so that its services still reach each other. */
  #networks(specs: readonly ServiceSpec[]): readonly DeclaredResource<NetworkSpec>[] {
    const { networks, newId } = this.#declared
    const own = new Map(networks.flatMap(part => (part.spec ? [[part.name, part]] : [])))
    const targets = specs.flatMap(({ task }) => task?.networks.map(({ target }) => target) ?? [])
    const sealed = new Map<string, DeclaredResource<NetworkSpec>>()
    for (const given of new Set([...own.keys(), ...targets])) {
      const name = this.#claim('network', given)
      if (sealed.has(name)) continue
      const part = own.get(given)
      if (!part && !hasPrefix(given, this.#names.copy)) this.report.replaceNetwork(given, name)
      const spec = part?.spec ?? make(v1.NetworkSpec, {})
      const annotations = this.#annotations(spec.annotations, name)
      const askedDriver = isObjectName(name) ? spec.askedDriver : 'bridge'
      const context = { ...this.#names, drop: (setting: string) => this.report.drop(setting) }
      const whole = sealedNetwork({ ...spec, annotations, askedDriver }, context)
      const id = part?.newId ?? derivedId(`${newId} ${name}`)
      sealed.set(name, { name, spec: normalizeNetworkSpec(whole), newId: id })
    }
    return [...sealed.values()]
  }

  #payload<S extends SecretSpec | ConfigSpec>(
    kind: PayloadKind,
    part: DeclaredResource<S>,
  ): DeclaredResource<S> {
    const name = this.#payloadName(kind, part.name)
    if (!part.spec) return { ...part, name }
    const annotations = this.#annotations(part.spec.annotations, name)
    // No tool acts on the labels of a secret or config, so their loss is not worth a remark.
    const context = { ...this.#names, drop: () => {} }
    const spec = { ...part.spec, annotations: SEALED_ANNOTATIONS.seal(annotations, context) }
    return { ...part, name, spec }
  }

  /** An external secret or config never changes, so it is shared unless the copy has its own. */
  #payloadName(kind: PayloadKind, given: string): string {
    const name = payloadNameInCopy(this.#names, given)
    const parts: readonly DeclaredResource<object>[] = this.#declared[`${kind}s`]
    if (parts.some(part => part.name === given && part.spec))
      return this.report.claim(kind, given, name)
    const isOwn = this.#tx.byName(kind, name).some(each => stackOf(each) === this.#names.copy)
    return isOwn ? name : given
  }

  #volume(service: string, { source, volumeLabels }: Mount, reject: SealContext['reject']): string {
    const expanded = expandServiceName(service, source)
    const name = nameInCopy(this.#names, expanded)
    const isDeclared = STACK_LABEL in volumeLabels || expanded !== source
    if (!isDeclared && !hasPrefix(source, this.#names.copy)) reject(`the external volume ${source}`)
    else if (name.includes('.Service.')) reject(`the template in the volume name ${source}`)
    else this.report.claim('volume', expanded, name)
    return name
  }

  #context(service: string): SealContext {
    const key = keyInCopy(this.#names, service)
    const reject = (setting: string): void => this.report.reject(service, key, setting)
    return {
      ...this.#names,
      reject,
      drop: setting => this.report.drop(setting, key),
      network: target => objectNameInCopy(this.#names, target),
      service: name => this.#ownService(name),
      volume: mount => this.#volume(service, mount, reject),
      secret: reference => {
        const secretName = this.#payloadName('secret', reference.secretName)
        const isSame = secretName === reference.secretName
        return isSame ? reference : { ...reference, secretId: '', secretName }
      },
      config: reference => {
        const configName = this.#payloadName('config', reference.configName)
        const isSame = configName === reference.configName
        return isSame ? reference : { ...reference, configId: '', configName }
      },
    }
  }

  #ownService(given: string): string | undefined {
    if (this.#isLeftOut(given)) return undefined
    const { copy } = this.#names
    const isDeclared = this.#services.some(({ spec }) => specName(spec) === given)
    if (isDeclared) return objectNameInCopy(this.#names, given)
    const isStored = partsOf(this.#tx, 'service', copy).some(({ spec }) => specName(spec) === given)
    // An optional dependency need not exist.
    const isAbsent = hasPrefix(given, copy) && this.#tx.byName('service', given).length === 0
    return isStored || isAbsent ? given : undefined
  }

  #isLeftOut(service: string): boolean {
    return this.#without.includes(keyInCopy(this.#names, service))
  }

  #claim(kind: 'network' | 'service', given: string): string {
    return this.report.claim(kind, given, objectNameInCopy(this.#names, given))
  }

  #annotations(given: Annotations | null, name: string): Annotations {
    return { ...labelled(given, this.#names.copy), name }
  }
}
