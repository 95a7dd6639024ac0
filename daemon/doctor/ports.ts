// Checks that no other process uses the daemon's ports.
import { createSocket } from 'node:dgram'
import { createServer } from 'node:net'
import { VXLAN_PREFIX } from '../../agent/network/plan/plan.ts'
import { splitAddress } from '../../runtime/address.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { HostFinding, RunProgram } from './finding.ts'
import { VXLAN_PORT } from '../../services/net/reserved-ports.ts'

const CHANGE_PORT = 'choose another port in /etc/skein/skein.yml'

/**
 * Checks whether the daemon's ports are available.
 * @param listen the `host:port` address of each TCP listener
 */
export async function checkPorts(
  listen: readonly string[],
  run: RunProgram,
): Promise<readonly HostFinding[]> {
  const results = await Promise.all([
    ...listen.map(async address => {
      const { host, port } = splitAddress(address)
      const error = await bindError(done => {
        const server = createServer().on('error', done)
        server.listen({ host, port }, () => server.close(() => done()))
      })
      return { name: `${port}/tcp`, error }
    }),
    checkVxlanPort(run),
  ])
  const taken = results.filter(({ error }) => error !== undefined)
  if (taken.length === 0)
    return [{ part: 'ports', verdict: 'ok', text: results.map(({ name }) => name).join(', ') }]
  return taken.map(({ name, error = '' }) => {
    const next =
      name === `${VXLAN_PORT}/udp`
        ? 'find the process with ss -lnup and stop it; the overlay network port cannot be changed'
        : `find the process with ss -lntp, or ${CHANGE_PORT}`
    return { part: 'ports', verdict: 'fault', text: `${name} is not available: ${error}`, next }
  })
}

/** Skein's VXLAN devices outlive the daemon, and keep the port bound while they are up. */
async function checkVxlanPort(
  run: RunProgram,
): Promise<{ readonly name: string; readonly error: string | undefined }> {
  const name = `${VXLAN_PORT}/udp`
  const { output } = await run(['ip', '-d', '-o', 'link', 'show', 'up', 'type', 'vxlan'])
  if (new RegExp(`^\\d+: ${VXLAN_PREFIX}.* dstport ${VXLAN_PORT} `, 'm').test(output))
    return { name: `${name} (in use by Skein's networks)`, error: undefined }
  const error = await bindError(done => {
    const socket = createSocket('udp4').on('error', done)
    socket.bind(VXLAN_PORT, () => socket.close(() => done()))
  })
  return { name, error }
}

function bindError(open: (done: (error?: Error) => void) => void): Promise<string | undefined> {
  return new Promise(resolve => open(error => resolve(error && messageOf(error))))
}

/**
 * Checks the TCP ports while the daemon is running, when a failed bind would prove nothing. A
 * conflict is only a note, because a worker never listens on the manager port.
 * @param controlSocket identifies the daemon's process
 */
export async function checkPortOwners(
  listen: readonly string[],
  controlSocket: string,
  run: RunProgram,
): Promise<readonly HostFinding[]> {
  // A child that the daemon has just forked briefly shares its sockets.
  const daemon = new Set((await listeners(run, '-x', 'src', controlSocket)).filter(Boolean))
  if (daemon.size === 0)
    return [{ part: 'ports', verdict: 'ok', text: "not checked while Skein's daemon is running" }]
  const ports = listen.map(address => splitAddress(address).port)
  const findings: HostFinding[] = []
  for (const port of ports) {
    const owners = await listeners(run, '-t', 'sport', `:${port}`)
    if (owners.length === 0 || owners.some(owner => daemon.has(owner))) continue
    const text = `${port}/tcp is in use by ${owners[0] ?? 'another process'}`
    findings.push({ part: 'ports', verdict: 'note', text, next: CHANGE_PORT })
  }
  const text = ports.map(port => `${port}/tcp`).join(', ')
  return findings.length > 0 ? findings : [{ part: 'ports', verdict: 'ok', text }]
}

/**
 * Returns the owners of the matching sockets. An owner is unknown to users other than root, and
 * if it is outside this process's container.
 */
async function listeners(
  run: RunProgram,
  ...filter: readonly string[]
): Promise<readonly (string | undefined)[]> {
  const { output } = await run(['ss', '-Hlnp', ...filter])
  return output
    .split('\n')
    .filter(line => line.includes('LISTEN'))
    .flatMap((line): readonly (string | undefined)[] => {
      const owners = [...line.matchAll(/\("([^"]*)",pid=(\d+),/g)]
      return owners.length > 0 ? owners.map(([, name, pid]) => `${name} (pid ${pid})`) : [undefined]
    })
}
