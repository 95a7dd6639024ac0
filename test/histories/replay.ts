// Deploys the versions of a history in order, and compares each result with a fresh deploy.
import { type ClusterOptions, SimulatedCluster } from './cluster.ts'
import { checkOut, type History, type Version } from './corpus.ts'
import { ExistingData } from './existing-data.ts'
import type { NodeOptions } from './node.ts'
import { deployOutcome, type Outcome, settle } from './outcome.ts'
import { describe, type Difference, differences, type Snapshot, snapshot } from './snapshot.ts'

export const FAILURES = ['rejected', 'stuck', 'undone', 'history-dependent'] as const
export const ACCEPTABLE = [
  'same',
  'existing-data',
  'forced',
  'synced',
  'blocked',
  'rejected-also-fresh',
  'stuck-also-fresh',
] as const
export type Verdict = (typeof FAILURES | typeof ACCEPTABLE)[number]

export interface Transition {
  readonly history: string
  readonly from: string
  readonly to: string
  readonly verdict: Verdict
  readonly why: readonly string[]
  readonly result: Outcome
  readonly fresh: Outcome
  /** The requests that the simulated nodes could not answer. */
  readonly unanswered: readonly string[]
}

export interface ReplayOptions {
  readonly isRemote?: boolean
  /** Selects the transitions to the versions whose `HISTORY/VERSION` matches. */
  readonly only?: RegExp | undefined
}

/** A cluster on which a version has converged. */
interface Running {
  readonly cluster: SimulatedCluster
  readonly version: string
  readonly differences: readonly Difference[]
}

/** After a transition that does not converge, continues from a fresh deploy of its version. */
export async function* replay(
  { name: history, versions }: History,
  { isRemote = false, only }: ReplayOptions = {},
): AsyncGenerator<Transition> {
  const options: ClusterOptions = { isRemote, nodes: nodesFor(versions) }
  const isSelected = (version: Version | undefined): boolean =>
    version !== undefined && (only?.test(`${history}/${version.name}`) ?? true)
  let running: Running | undefined
  for (const [index, version] of versions.entries()) {
    if (!isSelected(version)) {
      await running?.cluster.close()
      running = undefined
      if (!isSelected(versions[index + 1])) continue
    }
    const other = await SimulatedCluster.start(options)
    // The fresh deploy is only a reference, so it saves time by skipping the watch.
    const fresh = await deployVersion(other, version, '--detach')
    if (running) {
      const from = running.version
      const deploy = deployVersion.bind(undefined, running.cluster, version)
      const { all, ...judged } = await judge(running, deploy, { cluster: other, fresh })
      const unanswered = running.cluster.nodes.flatMap(node => node.unanswered.splice(0))
      yield { history, from, to: version.name, ...judged, fresh, unanswered }
      const { state } = judged.result
      if (state === 'converged') running = { ...running, version: version.name, differences: all }
      else if (state !== 'rejected' || fresh.state === 'converged') {
        await running.cluster.close()
        running = undefined
      }
    }
    if (running || fresh.state !== 'converged') await other.close()
    else {
      await settle(other)
      running = { cluster: other, version: version.name, differences: [] }
    }
  }
  await running?.cluster.close()
}

/**
 * Deploys, with `--force` or `--sync` if the error suggests it, and returns `all` differences from
 * `reference`.
 */
export async function judge(
  running: Omit<Running, 'version'>,
  deploy: (...flags: readonly string[]) => Promise<Outcome>,
  reference: { readonly cluster: SimulatedCluster; readonly fresh: Outcome },
): Promise<Pick<Transition, 'verdict' | 'why' | 'result'> & { all: readonly Difference[] }> {
  const { cluster } = running
  const { fresh } = reference
  const existing = new ExistingData(cluster)
  const previous = snapshot(cluster)
  const first = await deploy()
  const isForced = first.state === 'rejected' && /--force\b/.test(first.output)
  const flags = isForced ? ['--force'] : []
  const unsynced = isForced ? await deploy(...flags) : first
  let result = unsynced
  for (let file = fileToSync(result); file && !flags.includes(file); file = fileToSync(result)) {
    flags.push('--sync', file)
    result = await deploy(...flags)
  }
  if (result.state !== 'converged')
    return { verdict: failureOf(result.state, fresh), why: result.why, result, all: [] }

  const expected = snapshot(reference.cluster)
  const all = fresh.state === 'converged' ? differences(snapshot(cluster), expected) : []
  // A difference counts once, for the transition that introduces it.
  const explained = (difference: Difference): string | undefined =>
    isKeptOrder(difference, previous)
      ? 'a running service keeps its update order'
      : existing.explain(difference, expected)
  const inherited = new Set(running.differences.map(keyOf))
  const added = all.filter(difference => !inherited.has(keyOf(difference)))
  const wrong = added.filter(difference => !explained(difference))
  if (wrong.length > 0)
    return { verdict: 'history-dependent', why: wrong.map(describe), result, all }
  if (isForced) return { verdict: 'forced', why: first.why, result, all }
  if (result !== unsynced) return { verdict: 'synced', why: unsynced.why, result, all }
  const why = [...new Set(added.map(each => `${explained(each)}: ${each.object}`))]
  return { verdict: added.length > 0 ? 'existing-data' : 'same', why, result, all }
}

/** Returns the file that the error says to sync, if skipped edits are the deploy's only fault. */
function fileToSync({ why: [error = '', advice = ''] }: Outcome): string | undefined {
  if (!error.startsWith('Error: your changes to ')) return undefined
  return /deploy with --sync '?(.+?)'?$/.exec(advice)?.[1]
}

function isKeptOrder({ object, field, value }: Difference, previous: Snapshot): boolean {
  const fields = previous.get(object)
  const isOrder = /^\.(update|rollback)\.(order|defaultOrder)$/.test(field)
  return isOrder && fields !== undefined && fields.get(field) === value
}

const keyOf = ({ object, field, value }: Difference): string => `${object} ${field} ${value}`

function failureOf(state: Exclude<Outcome['state'], 'converged'>, fresh: Outcome): Verdict {
  if (state === 'rejected') return fresh.state === 'rejected' ? 'rejected-also-fresh' : state
  return state === 'stuck' && fresh.state !== 'converged' ? 'stuck-also-fresh' : state
}

async function deployVersion(
  cluster: SimulatedCluster,
  version: Version,
  ...flags: readonly string[]
): Promise<Outcome> {
  const files = checkOut(version, cluster.project).flatMap(file => ['-f', file])
  await cluster.during(createExternal(cluster, version))
  return deployOutcome(cluster, [...files, ...flags])
}

export async function createExternal(
  cluster: SimulatedCluster,
  { external }: Pick<Version, 'external'>,
): Promise<void> {
  const { volumes = [], networks = [], secrets = [], configs = [] } = external ?? {}
  const { control } = cluster.api
  const lacks = (kind: 'volume' | 'network' | 'secret' | 'config') => (name: string) =>
    cluster.store.view(tx => tx.byName(kind, name).length === 0)
  const data = Buffer.from('dummy')
  for (const name of volumes.filter(lacks('volume')))
    await control.createVolume({ spec: { annotations: { name } } })
  for (const name of networks.filter(lacks('network')))
    if (!['host', 'bridge', 'none'].includes(name))
      await control.createNetwork({ spec: { annotations: { name }, driver: 'overlay' } })
  for (const name of secrets.filter(lacks('secret')))
    await control.createSecret({ spec: { annotations: { name }, data } })
  for (const name of configs.filter(lacks('config')))
    await control.createConfig({ spec: { annotations: { name }, data } })
}

/** Returns three nodes whose roles, host names and labels satisfy the history's constraints. */
export function nodesFor(
  versions: readonly Pick<Version, 'constraints' | 'volumeDrivers'>[],
): readonly NodeOptions[] {
  const constraints = [...new Set(versions.flatMap(version => version.constraints ?? []))]
  const volumeDrivers = [...new Set(versions.flatMap(version => version.volumeDrivers ?? []))]
  const hostnames = constraints.flatMap(
    each => /^node\.hostname *== *([\w.-]+)$/.exec(each)?.[1] ?? [],
  )
  const labels = constraints.flatMap(each => {
    const [, key, value] = /^node\.labels\.(\S+?) *== *(.+)$/i.exec(each) ?? []
    return key && value ? [[key, value] as const] : []
  })
  const hasWorker = constraints.some(each => /role *(== *worker|!= *manager)/.test(each))
  return [0, 1, 2].map(index => ({
    hostname: hostnames[index],
    labels: Object.fromEntries(labels.filter((_, at) => at % 3 === index)),
    isWorker: hasWorker && index === 2,
    volumeDrivers,
  }))
}
