// Builds an overlay and an ingress network with the agent's code, in a temporary network namespace.
// This tests the kernel's features, and whether the agent understands this host's tools.
import { applyKernel, readKernel } from '../../agent/network/kernel/apply.ts'
import { diffKernel } from '../../agent/network/kernel/diff.ts'
import { ManagedNftTable, runOrThrow } from '../../agent/network/nft/own-table.ts'
import { nftTables } from '../../agent/network/nft/tables.ts'
import { type DataPlanePlan, planNetworks } from '../../agent/network/plan/plan.ts'
import { type Commands, hostCommands } from '../../agent/tools/commands.ts'
import { PersistentCommands } from '../../agent/tools/persistent-commands.ts'
import { PersistentProcess } from '../../agent/tools/persistent-process.ts'
import { make } from '../../proto/codec.ts'
import { EndpointState, v1 } from '../../proto/index.ts'
import { systemClock } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { HostFinding } from './finding.ts'

/** Replaces the agent's shorter timeouts, because the agent retries and this check does not. */
const COMMAND_LIMIT_MS = 20_000
const FEATURES = 'VXLAN devices, bridges, the bridge family of nftables'
const REMEDY =
  'check that the kernel has the modules vxlan, bridge, nf_tables and nft_socket (reboot if it was just upgraded), and update iproute2 and nftables'

export async function checkNetworking(): Promise<readonly HostFinding[]> {
  try {
    await inTemporaryNamespace(async commands => {
      const plan = samplePlan()
      await programDevices(commands, plan)
      await programFilter(commands, plan)
    })
    return [{ part: 'kernel', verdict: 'ok', text: FEATURES }]
  } catch (error) {
    const text = `failed to set up a test network: ${messageOf(error)}`
    return [{ part: 'kernel', verdict: 'fault', text, next: REMEDY }]
  }
}

/** Calls `work` with a command runner whose tools run in a new, empty network namespace. */
export async function inTemporaryNamespace(
  work: (commands: Commands) => Promise<void>,
): Promise<void> {
  const holder = new PersistentProcess(['unshare', '-n', 'sh'])
  const pid = await holder.request(
    // Unlike $$, this is the right ID for nsenter even if /proc is from another PID namespace.
    'read -r pid rest </proc/self/stat; echo "$pid"\n',
    ({ stdout }) => /^(\d+)\n/.exec(Buffer.concat(stdout).toString())?.[1],
    systemClock,
    COMMAND_LIMIT_MS,
  )
  const enter = ['nsenter', '-t', pid, '-n']
  const run: Commands['run'] = (argv, input) =>
    hostCommands.run([...enter, ...argv], input, COMMAND_LIMIT_MS)
  const tools = new PersistentCommands(systemClock, { run }, enter)
  try {
    await work({ run, quick: { run: (argv, input) => tools.run(argv, input, COMMAND_LIMIT_MS) } })
  } finally {
    tools.close()
    holder.end()
  }
}

async function programDevices(commands: Commands, { networks }: DataPlanePlan): Promise<void> {
  await runOrThrow(commands, ['ip', 'link', 'set', 'lo', 'up'])
  const changes = diffKernel(await readKernel(commands, networks), networks)
  // Some sysctls apply to the whole host, which a check must not change.
  const [failure] = await applyKernel(commands, { ...changes, sysctls: [] })
  if (failure) throw new Error(failure.message)
  const { ip, bridge } = diffKernel(await readKernel(commands, networks), networks)
  const [remaining] = [...ip, ...bridge]
  if (remaining) throw new Error(`"${remaining.text}" had no effect`)
}

async function programFilter(commands: Commands, plan: DataPlanePlan): Promise<void> {
  const tables = nftTables(plan, false)
  for (const family of ['bridge', 'ip'] as const) {
    const table = new ManagedNftTable(commands, family)
    await table.apply(tables[family])
    if (!(await table.isIntact()))
      throw new Error(`nft does not list the ${family} table as it was loaded`)
  }
}

/** Plans one service with a virtual IP, a published port and a task on another node. */
function samplePlan(): DataPlanePlan {
  const tables = [false, true].map((ingress, index) => {
    const address = (host: number): string => `198.18.${index}.${host}`
    const access = ingress ? { ports: [{ target: 80, published: 80 }] } : { virtualIp: address(3) }
    const task = { taskId: 'task', serviceId: 'web', nodeId: 'peer', address: address(4) }
    return make(v1.NetworkTable, {
      networkId: `test${index}`,
      name: `test${index}`,
      vni: 4097 + index,
      subnet: `${address(0)}/24`,
      ingress,
      gateways: [
        { nodeId: 'self', address: address(254) },
        { nodeId: 'peer', address: address(253) },
      ],
      services: [{ serviceId: 'web', name: 'web', ...access }],
      endpoints: [{ ...task, state: EndpointState.ENDPOINT_READY }],
    })
  })
  const self = { nodeId: 'self', address: '192.0.2.1' }
  const nodes = [self, { nodeId: 'peer', address: '192.0.2.2' }]
  const networks = new Map(tables.map(table => [table.networkId, table]))
  const peers = new Map(nodes.map(node => [node.nodeId, make(v1.NodePeer, node)]))
  return planNetworks({ ...self, revision: 1, networks, peers }, 1500)
}
