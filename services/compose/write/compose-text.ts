// Exports running services as a compose file, so that users can edit and redeploy them. Deploying
// the exported file unmodified is a no-op.
import { Document, isMap, isScalar, Scalar, visit } from 'yaml'
import {
  type CheckpointSettings,
  type Config,
  DependencyCondition,
  type Network,
  type Secret,
  type Service,
  type ServiceSpec,
  type StackBackupSettings,
  type Volume,
} from '../../../proto/index.ts'
import { nameOf, specName } from '../../kinds/object-names.ts'
import { policyOf } from '../../backup/volume-policy.ts'
import { hasKeptOrder } from '../../spec/default-order.ts'
import { plainValue } from '../file/plain-value.ts'
import { writeCheckpoint, writeExclude } from '../x-skein/checkpoint.ts'
import { writeStackBackup, writeVolumePolicy } from '../x-skein/volume-policy.ts'
import { ComposeKeyMap } from './names.ts'
import { declaredNetwork, declaredVolume } from './objects.ts'
import { PayloadDeclarations } from './payloads.ts'
import { serviceSection } from './service.ts'
import { type ComposeMapping, escaped, pruned } from './values.ts'
import { certificateSecrets } from '../../routes/claims.ts'
import { backupsOf } from '../../backup/destinations.ts'

/**
 * The objects that the exported services refer to, plus any other secrets and configs in their
 * stack.
 */
export interface ComposeExportObjects {
  readonly networks: readonly Network[]
  readonly secrets: readonly Secret[]
  /** The configs, including their data if the caller is permitted to read it. */
  readonly configs: readonly Config[]
  /** The volumes whose backup settings are exported. Defaults to an empty list. */
  readonly volumes?: readonly Volume[]
  /** IDs of the stack's objects that will be removed as soon as they are unused. */
  readonly leaving: ReadonlySet<string>
  /** The value of `x-skein.atomic`. Defaults to false. */
  readonly atomic?: boolean
  /** The value of `x-skein.checkpoint`, if the stack has one. */
  readonly checkpoint?: CheckpointSettings | null
  /** The value of `x-skein.backup`. */
  readonly backupSettings?: StackBackupSettings | undefined
}

const KEPT_ORDER = ` This service keeps its stop-first updates here, but would be start-first in a new cluster.
 If two of its tasks must never overlap, set order: stop-first in deploy.update_config.`

/** Generates the text of a compose file for a stack. @param services the stack's services */
export function composeText(
  stack: string,
  services: readonly Service[],
  objects: ComposeExportObjects,
): string {
  // Skip hook jobs, because they are derived from their services.
  const specs = services.flatMap(({ spec, rollout }) => (rollout?.hookOf ? [] : (spec ?? [])))
  const names = new ComposeKeyMap(stack, specs, objects.networks)
  const kept = specs.filter(hasKeptOrder).map(spec => names.service(specName(spec)))
  const comments = new Map(kept.map(key => [key, KEPT_ORDER]))
  return yamlText(composeSections(stack, specs, objects), comments)
}

/** The top-level sections of an exported file, before empty values are removed. */
export interface ComposeSections {
  readonly name: string
  readonly 'x-skein': ComposeMapping
  readonly services: Readonly<Record<string, ComposeMapping>>
  readonly networks: ComposeMapping
  readonly volumes: ComposeMapping
  readonly configs: ComposeMapping
  readonly secrets: ComposeMapping
}

export function composeSections(
  stack: string,
  specs: readonly ServiceSpec[],
  {
    networks,
    secrets,
    configs,
    volumes = [],
    leaving,
    atomic,
    checkpoint,
    backupSettings,
  }: ComposeExportObjects,
): ComposeSections {
  const names = new ComposeKeyMap(stack, specs, networks)
  const tasks = specs.flatMap(({ task }) => task ?? [])
  const containers = tasks.flatMap(({ container }) => container ?? [])
  const attached = new Set(tasks.flatMap(each => each.networks.map(({ target }) => target)))
  const secretNames = containers.flatMap(each => each.secrets.map(({ secretName }) => secretName))
  const configNames = containers.flatMap(each => each.configs.map(({ configName }) => configName))
  const policies = volumes
    .filter(({ policyStack }) => policyStack === stack)
    .map(volume => ({ name: nameOf(volume), policy: policyOf(volume) }))
  secretNames.push(...specs.flatMap(certificateSecrets).map(({ secretName }) => secretName))
  const backedUp = [backupSettings ?? [], ...policies.map(({ policy }) => policy)].flat()
  secretNames.push(...backedUp.flatMap(backupsOf).flatMap(({ secret }) => secret || []))
  const context = {
    names,
    secrets: new PayloadDeclarations(names, secrets, secretNames, leaving),
    configs: new PayloadDeclarations(names, configs, configNames, leaving),
    oneOffs: new Set(
      specs
        .flatMap(({ rollout }) => rollout?.dependsOn ?? [])
        .filter(({ condition }) => condition === DependencyCondition.DEPENDENCY_COMPLETED)
        .map(({ service }) => service),
    ),
  }
  const secretKey = (name: string): string => context.secrets.key(name)
  const extensions = new Map(
    policies.map(({ name, policy }) => [name, writeVolumePolicy(policy, secretKey)]),
  )
  const exclude = writeExclude(backupSettings?.exclude ?? [], specs, volumes, names)
  const backup = backupSettings && writeStackBackup({ ...backupSettings, exclude }, secretKey)
  return {
    name: stack,
    'x-skein': {
      atomic,
      checkpoint: writeCheckpoint(checkpoint, specs, volumes, names),
      ...backup,
    },
    services: Object.fromEntries(
      specs.map(spec => [names.service(specName(spec)), serviceSection(spec, context)]),
    ),
    networks: Object.fromEntries([...attached].flatMap(id => declaredNetwork(id, networks, names))),
    volumes: Object.fromEntries(
      containers.flatMap(({ mounts }) =>
        mounts.flatMap(mount => declaredVolume(mount, names, extensions)),
      ),
    ),
    configs: context.configs.declarations,
    secrets: context.secrets.declarations,
  }
}

/** @param comments the comments to write above services, by their keys */
export function yamlText(file: object, comments?: ReadonlyMap<string, string>): string {
  const document = new Document(escaped(pruned(file)))
  visit(document, {
    Scalar(_, node) {
      if (typeof node.value === 'string' && needsQuotes(node.value)) node.type = Scalar.QUOTE_DOUBLE
    },
  })
  const services = document.get('services')
  for (const { key } of isMap(services) ? services.items : [])
    if (isScalar(key)) key.commentBefore = comments?.get(String(key.value)) ?? null
  return document.toString({ lineWidth: 0, doubleQuotedAsJSON: true })
}

/**
 * Whether the string would be misread without quotes: Compose would parse it as another type (such
 * as `1_000`), or it starts with whitespace or contains unusual whitespace.
 */
function needsQuotes(text: string): boolean {
  return typeof plainValue(text).value !== 'string' || /^\s|[^\S \t\n]|\u200b/.test(text)
}
