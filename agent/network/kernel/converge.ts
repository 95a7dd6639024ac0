import { messageOf, StatusError } from '../../../runtime/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import type { NetworkMetrics } from '../metrics.ts'
import type { NetworkPlan } from '../plan/plan.ts'
import type { CommandOutputCache } from '../readings.ts'
import type { Repairs } from '../repairs.ts'
import { applyKernel, type Devices, readKernel } from './apply.ts'
import { ensureBridgeFilter } from './bridge-filter.ts'
import { changeCount, diffKernel, driftOf } from './diff.ts'
import type { KernelState } from './kernel.ts'

/**
 * Maximum number of rounds of kernel changes per reconciliation pass. A second round is needed if
 * the devices created in the first round still differ from the plan.
 */
const MAX_ROUNDS = 2

export interface ConvergeDeps {
  readonly commands: CommandOutputCache
  readonly log: Log
  readonly metrics: NetworkMetrics
  readonly repairs: Repairs
}

export interface KernelResult {
  readonly state: KernelState
  readonly failed: ReadonlyMap<string, StatusError>
  readonly problems: readonly string[]
  readonly ok: boolean
}

/**
 * Changes the kernel's devices to match the plan, and reads them again to verify the result.
 * @param held devices to keep although they are not in the plan
 * @param isDrift whether this plan was already applied, so that any change counts as a repair
 */
export async function convergeKernel(
  { commands, log, metrics, repairs }: ConvergeDeps,
  networks: readonly NetworkPlan[],
  devices: Devices,
  held: ReadonlySet<string>,
  isDrift: boolean,
): Promise<KernelResult> {
  let state = await readKernel(commands, networks, devices)
  const filterProblem = await ensureBridgeFilter(commands, networks, state).then(
    () => [],
    (error: unknown) => [messageOf(error)],
  )
  let changes = diffKernel(state, networks, held)
  const errors = new Map<string, string>()
  const drift = isDrift ? driftOf(changes) : []
  if (drift.length > 0) {
    metrics.repaired('fdb', drift.length)
    repairs.note(drift.map(({ networkId }) => networkId))
    log.warn('network: kernel state drifted from the desired state', {
      differences: drift.slice(0, 10).map(({ text }) => text),
    })
  }
  for (let round = 0; round < MAX_ROUNDS && changeCount(changes) > 0; round++) {
    for (const { networkId, message } of await applyKernel(commands, changes))
      errors.set(networkId, message)
    state = await readKernel(commands, networks)
    changes = diffKernel(state, networks, held)
  }
  const failed = new Map<string, StatusError>()
  const problems: string[] = [...filterProblem]
  // Any remaining mismatch between the kernel and the plan counts as a failure, even if the tools
  // reported success.
  for (const rest of [...changes.ip, ...changes.bridge, ...changes.sysctls]) {
    const wanted = 'text' in rest ? rest.text : `${rest.key}=${rest.value}`
    const reason = errors.get(rest.networkId) ?? `"${wanted}" had no effect`
    const network = networks.find(({ id }) => id === rest.networkId)
    if (network === undefined) problems.push(`network devices: ${reason}`)
    else failed.set(network.id, new StatusError('Internal', `network ${network.name}: ${reason}`))
  }
  return { state, failed, problems: [...new Set(problems)], ok: changeCount(changes) === 0 }
}
