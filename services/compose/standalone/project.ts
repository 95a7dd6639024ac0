// Turns a stack into a project that Docker Compose runs on one node. The specs are first reduced to
// what one engine can run, and then written by the same exporter as the console's file.
// @see docs/design/stacks.md#export
import { HIDDEN } from '../../permissions/field.ts'
import { composeSections, yamlText } from '../write/compose-text.ts'
import type { ComposeMapping } from '../write/values.ts'
import { busiestNode, type DataItem, dataItems, volumeDeclaration } from './data.ts'
import { ExportedFiles } from './files.ts'
import { type ExportedImage, withExactImages } from './images.ts'
import { lostFeatures } from './lost-features.ts'
import { replicasOf, type StackSnapshot } from './replicas.ts'
import { exportedServices, failedUpdateNotes } from './revisions.ts'
import { engineKeys, engineSpec } from './service.ts'

export interface StandaloneProject {
  readonly stack: string
  /** The node on which Compose is going to run. Empty if none was given and there is no data. */
  readonly nodeId: string
  readonly composeFile: string
  readonly files: ExportedFiles
  readonly images: readonly ExportedImage[]
  readonly data: readonly DataItem[]
  /** The names of the networks that Compose creates. */
  readonly ownNetworks: readonly string[]
  /** The names of the networks that the stack does not own. */
  readonly externalNetworks: readonly string[]
  /** What Compose will not do, as sentences. */
  readonly losses: readonly string[]
  /** What is exported for each service whose update has failed, as sentences. */
  readonly failedUpdates: readonly string[]
  readonly hasHiddenValues: boolean
}

/** Makes Compose reject the file, instead of using the placeholder as a password. */
export const HIDDEN_VARIABLE = '${SKEIN_HIDDEN_VALUE:?replace this with the real value}'
const HIDDEN_VALUE = new RegExp(`(?<=[= "])${RegExp.escape(HIDDEN)}(?="?$)`, 'gm')

/**
 * @param givenNodeId defaults to the node that has most of the data
 * @throws StatusError FailedPrecondition if a user must first choose a service's revision
 */
export function standaloneProject(current: StackSnapshot, givenNodeId = ''): StandaloneProject {
  const snapshot = { ...current, services: exportedServices(current) }
  const { stack } = snapshot
  const nodeId = givenNodeId || busiestNode(dataItems(replicasOf(snapshot, ''), snapshot))
  const stored = replicasOf(snapshot, nodeId)
  const data = dataItems(stored, snapshot)
  const files = new ExportedFiles(snapshot)
  const images = new Map<string, ExportedImage>()
  const replicas = stored.map(replica => ({
    ...replica,
    container: withExactImages(files.extract(replica), replica.service, images),
  }))
  const specs = replicas.map(replica => engineSpec(stack, replica, replicas))
  // Secrets and configs have become files, and backup settings do not apply.
  const objects = { ...snapshot, secrets: [], configs: [], volumes: [], backupSettings: undefined }
  const sections = composeSections(stack, specs, objects)
  const networks = mapValues(sections.networks, bridgeNetwork)
  const projectName = stack.toLowerCase().replaceAll(/[^a-z0-9_-]/g, '-')
  const text = yamlText({
    name: projectName,
    services: Object.fromEntries(
      replicas.map(replica => [replica.key, engineKeys(sections.services[replica.key], replica)]),
    ),
    networks,
    volumes: mapValues(sections.volumes, (declared, key) =>
      volumeDeclaration(
        (declared['name'] as string | undefined) ?? `${stack}_${key}`,
        declared,
        data,
      ),
    ),
    secrets: mapValues(sections.secrets, ({ name }) => files.secretDeclaration(String(name))),
  })
  const composeFile = text.replaceAll(HIDDEN_VALUE, () => HIDDEN_VARIABLE)
  return {
    stack,
    nodeId,
    composeFile,
    files,
    images: [...images.values()],
    data,
    ownNetworks: Object.entries<ComposeMapping | null>({ default: null, ...networks }).flatMap(
      ([key, each]) =>
        each?.['external']
          ? []
          : ((each?.['name'] as string | undefined) ?? `${projectName}_${key}`),
    ),
    externalNetworks: Object.values(networks).flatMap(each =>
      each?.['external'] ? String(each['name']) : [],
    ),
    losses: lostFeatures(replicas, sections, snapshot),
    failedUpdates: failedUpdateNotes(current),
    hasHiddenValues: composeFile !== text,
  }
}

/** Removes the settings that only overlay networks have. */
function bridgeNetwork(declared: ComposeMapping): ComposeMapping | null {
  const { attachable: _attachable, driver_opts: _options, ...rest } = declared
  return Object.keys(rest).length > 0 ? rest : null
}

function mapValues<T>(
  section: ComposeMapping,
  change: (declared: ComposeMapping, key: string) => T,
): Readonly<Record<string, T>> {
  return Object.fromEntries(
    Object.entries(section).map(([key, each]) => [key, change({ ...(each as object) }, key)]),
  )
}
