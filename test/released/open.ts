// Reads the stored state of a release with the same code that the daemon uses. It opens no
// listeners or connections, because the stored addresses belong to a network that does not exist.
import { join } from 'node:path'
import { nodeFs } from 'raft-ts/storage'
import { loadIdentity } from '../../agent/identity/identity.ts'
import { Storage } from '../../agent/storage.ts'
import {
  existingMember,
  MemberKeys,
  raftDir,
  writeMember,
} from '../../daemon/member/member-state.ts'
import { readAddresses } from '../../daemon/host/stored-addresses.ts'
import { readRestoration, seedRestored } from '../../daemon/node/restoring.ts'
import { agentDir } from '../../daemon/member/agent-runtime.ts'
import { buildRouteTable } from '../../manager/routes/table.ts'
import { RaftMember } from '../../manager/state/raft/member.ts'
import { KINDS } from '../../services/kinds/descriptors.ts'
import { systemClock } from '../../runtime/clock.ts'
import { systemFs } from '../../runtime/fs.ts'
import { MemoryLog } from '../../runtime/log.ts'
import { systemRandom } from '../../runtime/random.ts'
import { deadStream } from '../manager/state/raft/cluster.ts'
import { convertState, needsConversion } from '../../manager/upgrade/convert.ts'

const LEAD_LIMIT_MS = 20_000
const deps = { clock: systemClock, random: systemRandom }

/** Reads a whole data directory in the same way as the daemon does at startup. */
export async function readDataDir(dataDir: string, { convert = false } = {}): Promise<unknown> {
  const member = await existingMember({ fs: systemFs, dataDir, random: systemRandom })
  const { nodeId, clusterId, role } =
    (await loadIdentity(systemFs, join(dataDir, 'identity'), member?.identityKey)) ?? {}
  const place = await readAddresses(systemFs, dataDir)
  const log = new MemoryLog()
  const storage = new Storage({ fs: systemFs, log, dir: agentDir(dataDir) })
  const { networks, peers } = await storage.loadNetworks()
  const tasks = (await storage.loadTasks()).toSorted((a, b) => (a.id < b.id ? -1 : 1))
  const agent = { tasks, networks, peers, left: (await storage.loadTableChanges()).withdrawn }
  refuseErrors(log)
  return {
    identity: { nodeId, clusterId, role },
    place,
    agent,
    ...(await readStore(
      dataDir,
      clusterId ?? '',
      place.managers[0] ?? '',
      convert ? nodeId : undefined,
    )),
  }
}

/** Restores a backup into the empty directory `dataDir` and returns the content of the store. */
export async function readRestored(
  backup: Uint8Array,
  dataDir: string,
  { convert = false } = {},
): Promise<unknown> {
  const restoration = await readRestoration(backup, deps)
  const address = '127.0.0.1:2377'
  const member = { raftId: 1, dataKey: systemRandom.bytes(32), formerKeys: [] }
  await seedRestored(restoration, { member, address, dataDir, etcd: undefined }, deps)
  await writeMember({ fs: systemFs, dataDir, random: systemRandom }, member)
  return readStore(dataDir, restoration.header.clusterId, address, convert ? 'leader' : undefined)
}

/**
 * Waits until the single manager is leader and has applied its log, then lists all objects and what
 * the leader would send to the proxies.
 * @param nodeId if given, the manager first converts the state, as a new leader does
 */
async function readStore(
  dataDir: string,
  clusterId: string,
  address: string,
  nodeId?: string,
): Promise<object> {
  const place = { fs: systemFs, dataDir, random: systemRandom }
  const known = await existingMember(place)
  if (!known) throw new Error(`${dataDir} is of no manager`)
  const log = new MemoryLog()
  const member = await RaftMember.open({
    ...deps,
    raftId: known.raftId,
    address,
    clusterId,
    dir: raftDir(dataDir),
    fs: nodeFs,
    log,
    sealer: new MemberKeys(place, known).sealer,
    bootstrap: false,
    dial: deadStream,
    onFatal: error => log.error(error.message),
  })
  try {
    await leading(member)
    if (nodeId && member.store.view(needsConversion))
      await convertState(member.store, nodeId, systemClock.now())
    refuseErrors(log)
    return member.store.view(tx => {
      const { routes, certificates } = buildRouteTable(tx)
      return {
        store: Object.fromEntries(KINDS.map(kind => [kind, tx.list(kind)])),
        events: member.store.events,
        proxy: { routes: [...routes.values()], certificates: [...certificates.values()] },
      }
    })
  } finally {
    await member.stop()
  }
}

/** Throws if an error was logged, because the daemon only logs and skips corrupt files. */
function refuseErrors({ lines }: MemoryLog): void {
  const errors = lines.filter(({ level }) => level === 'error')
  if (errors.length > 0) throw new Error(JSON.stringify(errors))
}

function leading(member: RaftMember): Promise<void> {
  return new Promise((resolve, reject) => {
    const cancel = systemClock.after(LEAD_LIMIT_MS, () =>
      reject(new Error(`the only manager did not lead within ${LEAD_LIMIT_MS} ms`)),
    )
    const check = (): void => {
      if (!member.leadership.leader) return
      cancel()
      resolve()
    }
    member.onLeadership(check)
    check()
  })
}
