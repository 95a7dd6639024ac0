// Lists the resources that a daemon could leak on its host: kernel objects, engine objects and
// files.
import { readFileSync, readdirSync } from 'node:fs'
import { engineCall } from '../../support/engine-api.ts'
import type { Daemon } from '../bed/testbed.ts'

/** Descriptions of objects, one line each, grouped by kind. */
export type Inventory = Readonly<Record<string, readonly string[]>>

/** Entries that the kernel learns from traffic and expires automatically are omitted. */
const KERNEL = {
  links: 'ip -brief link',
  addresses: 'ip -brief address',
  routes: 'ip route show table all; ip rule',
  neighbours: 'ip neighbour show nud permanent',
  'forwarding entries': 'bridge fdb show | sed -n "/permanent\\|static/p"',
  'nft rules': 'nft --stateless list ruleset | sed -E "/^table ip skein_(paths|reuse)/,/^}/d"',
}
const SEPARATOR = '-- next --'

/**
 * Files that are expected to change: the Raft log and snapshot files are replaced as the state
 * changes, and the audit log is rotated.
 */
const ROTATING = /^(manager\/raft\/(wal|snap)\/[^/]+\.(wal|spare|snap)|audit\/audit\.1\.jsonl)$/
/** The backups of a removed volume, and their cache, are kept for about a week. */
const HELD_BACKUP = /^(held-backups\/[^.]|agent\/backup-cache(?!.*\/staging))/
/** The log archive grows until it reaches its own limits. Its temporary files must not remain. */
const ARCHIVED_LOG = /^agent\/logs(\/(\w+\.gz|evictions\.json))?$/

/**
 * The agent creates these directories on first use and never removes them. Only their contents are
 * compared.
 */
const PERMANENT = /^(agent\/files|files|git-checkouts|held-backups|volumes)$/

export async function hostObjects(daemon: Daemon): Promise<Inventory> {
  const { host, pid } = daemon
  const script = Object.values(KERNEL).join(`; echo ${SEPARATOR}; `)
  const { code, stdout, stderr } = await host.exec(['sh', '-ec', script])
  if (code !== 0) throw new Error(`cannot list the kernel objects of ${host.name}: ${stderr}`)
  const parts = stdout.split(SEPARATOR)
  const list = async <T>(path: string): Promise<T> => (await engineCall(host, 'GET', path)) as T
  const [containers, networks, { Volumes }, images] = await Promise.all([
    list<{ Names: string[]; State: string }[]>('/containers/json?all=1'),
    list<{ Name: string }[]>('/networks'),
    list<{ Volumes: { Name: string }[] | null }>('/volumes'),
    list<{ Id: string; RepoTags: string[] | null }[]>('/images/json?all=1'),
  ])
  return {
    ...Object.fromEntries(Object.keys(KERNEL).map((kind, at) => [kind, linesOf(parts[at] ?? '')])),
    mounts: linesOf(readFileSync(`/proc/${pid}/mounts`, 'utf8')).map(line =>
      line.split(' ', 3).join(' '),
    ),
    'engine containers': containers.map(({ Names, State }) => `${Names.join()} ${State}`),
    'engine networks': networks.map(({ Name }) => Name),
    'engine volumes': (Volumes ?? []).map(({ Name }) => Name),
    'engine images': images.map(({ Id, RepoTags }) => `${Id} ${RepoTags?.join() ?? ''}`),
    'temporary files': [...filesIn(daemon.tempDir), ...filesIn(`/proc/${pid}/root/run/skein`)],
    'data files': filesIn(daemon.dataDir).filter(
      file => ![ROTATING, HELD_BACKUP, ARCHIVED_LOG].some(pattern => pattern.test(file)),
    ),
  }
}

export const linesOf = (text: string): readonly string[] =>
  text
    .split('\n')
    .map(line => line.trim().replace(/\s+/g, ' '))
    .filter(line => line !== '')

const filesIn = (dir: string): readonly string[] =>
  readdirSync(dir, { recursive: true, encoding: 'utf8' }).filter(file => !PERMANENT.test(file))
