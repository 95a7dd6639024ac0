import { systemClock } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import { type EngineDescription, describeEngine, unsupportedReason } from '../engine/supported.ts'
import type { HostFinding } from './finding.ts'

const OLDEST = [20, 10] as const
/** An engine that is starting or busy accepts the connection, but responds late. */
const ENGINE_LIMIT_MS = 40_000
const NO_MEMORY_LIMITS: HostFinding = {
  part: 'engine',
  verdict: 'note',
  text: "Docker Engine discards memory limits, because the kernel's memory cgroup is disabled",
  next: 'remove cgroup_disable=memory from the kernel command line (on a Raspberry Pi, add cgroup_enable=memory to /boot/firmware/cmdline.txt), and reboot',
}

/** Checks that Docker Engine responds on the socket and is suitable for a cluster node. */
export async function checkEngine(socketPath: string): Promise<readonly HostFinding[]> {
  try {
    return evaluateEngine(await describeEngine(socketPath, systemClock, ENGINE_LIMIT_MS))
  } catch (error) {
    const text = `Docker Engine is not responding on ${socketPath}: ${messageOf(error)}`
    const next = 'install Docker Engine, or start it: systemctl enable --now docker'
    return [{ part: 'engine', verdict: 'fault', text, next }]
  }
}

export function evaluateEngine(info: EngineDescription): readonly HostFinding[] {
  const { Version: version = '', LiveRestoreEnabled: isLive } = info
  const unsuited = unsupportedReason(info)
  if (unsuited !== undefined) return [{ part: 'engine', verdict: 'fault', text: unsuited }]
  const [major = 0, minor = 0] = version.split('.').map(Number)
  if (major < OLDEST[0] || (major === OLDEST[0] && minor < OLDEST[1])) {
    const text = `Docker Engine ${version} is too old; version ${OLDEST.join('.')} or later is required`
    return [{ part: 'engine', verdict: 'fault', text }]
  }
  // The snap keeps its data in /var/snap/docker/common, and reports its base as the system.
  if (
    info.DockerRootDir?.startsWith('/var/snap/') ||
    info.OperatingSystem?.startsWith('Ubuntu Core')
  ) {
    const text =
      "Docker Engine from the snap package is not supported, because it cannot mount Skein's files or most host paths"
    const next =
      'save its volumes, run: snap remove docker, and install docker.io or docker-ce with apt'
    return [{ part: 'engine', verdict: 'fault', text, next }]
  }
  const found: HostFinding[] = [{ part: 'engine', verdict: 'ok', text: `Docker Engine ${version}` }]
  if (info.MemoryLimit === false) found.push(NO_MEMORY_LIMITS)
  if (isLive === true) return found
  const text = 'live restore is disabled, so containers stop whenever Docker Engine stops'
  // An engine that is part of a Swarm fails to start with live restore.
  const isInSwarm = (info.Swarm?.LocalNodeState ?? 'inactive') !== 'inactive'
  const next = isInSwarm
    ? 'leave it disabled while this engine is part of a Docker Swarm, which does not support it'
    : 'set "live-restore": true in /etc/docker/daemon.json, then: systemctl reload docker'
  return [...found, { part: 'engine', verdict: 'note', text, next }]
}
