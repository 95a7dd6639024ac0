// Finds the ports that this host needs for itself, which the node reports to the managers.
import { readdir, readFile } from 'node:fs/promises'
import type { HostPaths } from '../../runtime/host-paths.ts'
import type { NodeListeners } from '../../services/net/reserved-ports.ts'

type ListenOptions = Readonly<
  Record<'listen' | 'metricsListen' | 'volumeListen' | 'dockerListen' | 'apiListen', string>
>

const SSH_CONFIG = '/etc/ssh/sshd_config'
const SSH_DROP_INS = [
  '/etc/ssh/sshd_config.d',
  '/etc/systemd/system/ssh.socket.d',
  '/etc/systemd/system/sshd.socket.d',
]
/** @see sshd_config(5), systemd.socket(5) */
const SSH_PORT =
  /^[ \t]*(?:Port|ListenAddress|ListenStream)[ \t=]+"?(?:\[\S+\]:|[^\s:]+:)?(\d{1,5})"?(?!\S)/gim

/**
 * Returns the daemon's listeners, including those that are not open yet. A worker needs `listen` to
 * be promoted, whereas the HTTPS listener retries until its port has been released.
 */
export function listenersOf(config: ListenOptions, isManager: boolean): NodeListeners {
  const options = {
    listen: config.listen,
    'metrics-listen': config.metricsListen,
    'volume-listen': config.volumeListen,
    'docker-listen': config.dockerListen,
    'api-listen': isManager ? config.apiListen : '',
  }
  return Object.fromEntries(Object.entries(options).filter(([, address]) => address.includes(':')))
}

/**
 * Reads OpenSSH's ports from its configuration, because a port matters most while the server is not
 * listening on it. Missing and unreadable files are skipped.
 */
export async function readSshPorts(host: Pick<HostPaths, 'locate'>): Promise<readonly number[]> {
  const files = [SSH_CONFIG]
  for (const directory of SSH_DROP_INS) {
    const names = await host
      .locate(directory)
      .then(path => readdir(path))
      .catch(() => [])
    files.push(...names.filter(name => name.endsWith('.conf')).map(name => `${directory}/${name}`))
  }
  const ports = new Set<number>()
  for (const file of files) {
    const text = await host
      .locate(file)
      .then(path => readFile(path, 'utf8'))
      .catch(() => '')
    for (const [, port] of text.matchAll(SSH_PORT)) ports.add(Number(port))
  }
  return [...ports].toSorted((a, b) => a - b)
}
