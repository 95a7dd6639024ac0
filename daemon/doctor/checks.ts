// The list of host checks. `skein doctor` prints their findings, and `swarm init` and `swarm join`
// stop on a fault and print each note as a warning.
import { credentials } from '@grpc/grpc-js'
import { socketPath } from '../api/local/control-socket.ts'
import type { DaemonConfig } from '../options.ts'
import { checkEngineDisks } from './engine-disk.ts'
import { checkEngine } from './engine.ts'
import type { HostFinding, RunProgram } from './finding.ts'
import { checkFirewall } from './firewall.ts'
import { checkDisk } from './host.ts'
import { checkManager } from './managers.ts'
import { checkNetworking } from './network.ts'
import { checkPortOwners, checkPorts } from './ports.ts'
import { checkPrograms } from './programs.ts'
import { checkProxy } from './proxy.ts'
import { checkWireguard } from './wireguard.ts'
import { oneOff } from '../../proto/one-off.ts'
import { CLONE_REMEDY } from '../../services/node/clone.ts'

/** The host to check. */
export interface CheckedHost {
  readonly config: DaemonConfig
  readonly run: RunProgram
  readonly isRoot: boolean
  /** A running daemon holds its own ports. */
  readonly isDaemonRunning: boolean
  /** The `host:port` addresses of the managers that this host must reach. */
  readonly managers: readonly string[]
}

/** A check changes nothing on the host, and reports a failure as a finding instead of throwing. */
type HostCheck = (host: CheckedHost) => Promise<readonly HostFinding[]> | readonly HostFinding[]

/** In the order of the output. */
const CHECKS: readonly HostCheck[] = [
  ({ isRoot }) => (isRoot ? [] : [NOT_ROOT]),
  ({ config }) => checkEngine(config.engineSocket),
  ({ run }) => checkPrograms(run),
  ({ isRoot }) => (isRoot ? checkNetworking() : []),
  ({ isRoot, run, managers }) => (isRoot ? checkWireguard(run, managers.length > 0) : []),
  ({ config }) => checkDisk(config.dataDir),
  ({ config }) => checkEngineDisks(config),
  ({ config, isDaemonRunning, run }) => {
    const listen = [config.listen, config.metricsListen, config.volumeListen]
    return isDaemonRunning
      ? checkPortOwners(listen, socketPath(config.runDir), run)
      : checkPorts(listen, run)
  },
  ({ config, run, isRoot }) => (isRoot ? checkFirewall(config, run) : []),
  ({ config, run }) => checkProxy(config.haproxy, run),
  ({ config, isDaemonRunning }) =>
    isDaemonRunning ? checkIdentity(socketPath(config.runDir)) : [],
  async ({ managers, run }) =>
    (await Promise.all(managers.map(address => checkManager(address, run)))).flat(),
]

const NOT_ROOT: HostFinding = {
  part: 'user',
  verdict: 'fault',
  text: 'the daemon must run as root',
  next: 'sudo skein doctor',
}

const LIMIT_MS = 3_000

/** Runs all checks concurrently. */
export async function checkHost(host: CheckedHost): Promise<readonly HostFinding[]> {
  return (await Promise.all(CHECKS.map(async check => check(host)))).flat()
}

/** Checks whether the managers have rejected this host as a clone of another node. */
async function checkIdentity(controlSocket: string): Promise<readonly HostFinding[]> {
  const local = oneOff('Local', `unix:${controlSocket}`, credentials.createInsecure(), LIMIT_MS)
  // Other checks report a daemon that does not respond.
  const info = await local.info({}).catch(() => undefined)
  if (!info?.clone) return []
  const text = `this host is a clone of node ${info.nodeId}, so its tasks were stopped`
  return [{ part: 'identity', verdict: 'fault', text, next: CLONE_REMEDY }]
}
