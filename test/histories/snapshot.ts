// Reduces a simulated cluster to what a Compose file determines, and compares two such results.
import type { ReadTx } from '../../manager/state/store/types.ts'
import { MountType } from '../../proto/index.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isDesired } from '../../services/task/task.ts'
import type { SimulatedCluster } from './cluster.ts'
import { isOnNode } from './disk.ts'
import { sha256 } from './node-requests.ts'
import { mountsOf } from './node.ts'

/** The values of fields, such as `.task.container.image`, by object, such as `service app_web`. */
export type Snapshot = ReadonlyMap<string, ReadonlyMap<string, string>>

export interface Difference {
  readonly object: string
  readonly field: string
  readonly value: string | undefined
  readonly fresh: string | undefined
}

/** Returns the specs of the services and their networks, and the number of copies of their data. */
export function snapshot(cluster: SimulatedCluster): Snapshot {
  const objects = new Map<string, Map<string, string>>()
  const shown = (text: string): string => text.replaceAll(cluster.root, '/srv')
  cluster.store.view(tx => {
    const names = stableNames(tx)
    const add = (object: string, value: unknown): void => {
      const fields = [...flatten('', value, names)]
      objects.set(shown(object), new Map(fields.map(([field, text]) => [field, shown(text)])))
    }
    for (const service of tx.list('service')) {
      add(`service ${nameOf(service)}`, service.spec)
      // The simulated engines store no images, so only the registry can provide a digest.
      if (service.spec?.task?.container?.pull?.policy === 'never')
        objects.get(`service ${nameOf(service)}`)?.delete('.task.container.imageDigest')
    }
    const used = JSON.stringify(tx.list('service').map(({ spec }) => spec?.task))
    for (const network of tx.list('network'))
      if (used.includes(network.id) || used.includes(`"${nameOf(network)}"`))
        add(`network ${nameOf(network)}`, network.spec)
    const mounts = tx.list('task').filter(isDesired).flatMap(mountsOf).filter(isOnNode)
    for (const { type, source, readOnly } of mounts) {
      if (type === MountType.BIND && readOnly) continue
      const holders = cluster.nodes.filter(({ disk }) =>
        type === MountType.BIND ? disk.state(source) : disk.volumes.has(source),
      )
      add(`data ${source}`, { copies: String(holders.length) })
    }
  })
  return objects
}

/** Maps IDs to names. The name of a changed config or secret has a suffix, so its content counts. */
function stableNames(tx: ReadTx): ReadonlyMap<string, string> {
  const named = [...tx.list('network'), ...tx.list('service')]
  const names = new Map(named.map(each => [each.id, nameOf(each)]))
  for (const payload of [...tx.list('config'), ...tx.list('secret')]) {
    const content = sha256(payload.spec?.data ?? '').slice(0, 8)
    const name = `${nameOf(payload).replace(/-[\da-f]{8}$/, '')} (content ${content})`
    names.set(payload.id, name).set(`payload ${nameOf(payload)}`, name)
  }
  return names
}

/** Yields the fields that are set. Mounts, files and networks are identified by their targets. */
function* flatten(
  field: string,
  value: unknown,
  names: ReadonlyMap<string, string>,
): Generator<[string, string]> {
  // This field only counts the restarts.
  if (!value || field.endsWith('.forceUpdate')) return
  if (value instanceof Uint8Array) yield [field, Buffer.from(value).toString()]
  else if (typeof value === 'object') {
    for (const [key, each] of Object.entries(value)) {
      const name: unknown = Array.isArray(value) && (each?.target ?? each?.file?.name)
      const step = typeof name === 'string' && name ? `[${names.get(name) ?? name}]` : `.${key}`
      yield* flatten(field + step, each, names)
    }
  } else if (field.endsWith('.bindVolume')) yield [field, 'true']
  else {
    const text = `${value as string | number | boolean}`
    yield [field, names.get(/(config|secret)Name$/.test(field) ? `payload ${text}` : text) ?? text]
  }
}

export function differences(history: Snapshot, fresh: Snapshot): readonly Difference[] {
  return [...new Set([...history.keys(), ...fresh.keys()])].flatMap((object): Difference[] => {
    const [ours, theirs] = [history.get(object), fresh.get(object)]
    if (ours && theirs)
      return [...new Set([...ours.keys(), ...theirs.keys()])]
        .map(field => ({ object, field, value: ours.get(field), fresh: theirs.get(field) }))
        .filter(difference => difference.value !== difference.fresh)
    // Data that only one side mounts is a difference between the services' mounts already.
    if (object.startsWith('data ')) return []
    return [{ object, field: '.exists', value: ours && 'yes', fresh: theirs && 'yes' }]
  })
}

export function describe({ object, field, value, fresh }: Difference): string {
  return `${object} ${field}: ${value ?? 'unset'}, fresh: ${fresh ?? 'unset'}`
}
