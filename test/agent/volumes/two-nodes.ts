// Runs two local agents with real connections, rsync and files, using directories as engine
// volumes.
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import type { BackupDeps } from '../../../agent/volumes/backup.ts'
import type { LocalEngineVolume, EngineVolumes } from '../../../agent/volumes/engine-volumes.ts'
import type { HolderDeps } from '../../../agent/volumes/holder/repositories.ts'
import { VolumeLinks } from '../../../agent/volumes/links.ts'
import { ResticCaches } from '../../../agent/volumes/restic/cache.ts'
import type { SeederDeps } from '../../../agent/volumes/seed/seeder.ts'
import { hostCommands } from '../../../agent/tools/commands.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { systemFs } from '../../../runtime/fs.ts'
import { systemHostFiles } from '../../../runtime/host-files.ts'
import { systemHostPaths } from '../../../runtime/host-paths.ts'
import { systemLargeFiles } from '../../../runtime/large-files.ts'
import { silentLog } from '../../../runtime/log.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'
import { systemRandom } from '../../../runtime/random.ts'
import { testCluster } from '../../daemon/api/rpc/fixture.ts'

type AgentDeps = BackupDeps & SeederDeps & HolderDeps

export interface Side extends AgentDeps {
  readonly nodeId: string
  readonly volumes: EngineVolumes & {
    readonly users: Set<string>
    readonly paused: Set<string>
    readonly subpaths: Set<string>
  }
  /** Returns a volume's data directory. */
  path(volume: string): string
}

export async function twoNodes(t: Pick<Test, 'teardown'>): Promise<readonly [Side, Side]> {
  const cluster = await testCluster()
  const side = async (root: string): Promise<Side> => {
    const identity = await cluster.node('worker')
    const links = new VolumeLinks({
      clock: systemClock,
      random: systemRandom,
      log: silentLog,
      listen: '127.0.0.1:0',
      address: '127.0.0.1',
      identity: () => identity,
    })
    return directoryNode(root, identity.nodeId, links)
  }
  const roots = [0, 1].map(() => mkdtempSync(join(tmpdir(), 'skein-volumes-')))
  t.teardown(() => {
    for (const root of roots) rmSync(root, { recursive: true, force: true })
  })
  return [await side(roots[0] ?? ''), await side(roots[1] ?? '')]
}

export function directoryNode(root: string, nodeId: string, links: VolumeLinks): Side {
  const host = {
    clock: systemClock,
    random: systemRandom,
    log: silentLog,
    fs: systemFs,
    largeFiles: systemLargeFiles,
    commands: hostCommands,
  }
  return {
    ...host,
    nodeId,
    caches: new ResticCaches(host, join(root, 'backup-cache')),
    hostFiles: systemHostFiles,
    hostPaths: systemHostPaths(),
    links,
    registry: new Registry(),
    pinDirectory: systemPinDirectory,
    heldDir: join(root, 'held-backups'),
    runDir: join(root, 'run'),
    stateDir: join(root, 'state'),
    claimed: new Set(),
    volumes: directoryVolumes(root),
    path: volume => join(root, 'volumes', volume, '_data'),
  }
}

export function directoryVolumes(root: string): Side['volumes'] {
  const base = join(root, 'volumes')
  mkdirSync(base, { recursive: true })
  const users = new Set<string>()
  const paused = new Set<string>()
  const subpaths = new Set<string>()
  const labels = new Map<string, LocalEngineVolume['labels']>()
  const volume = (name: string): LocalEngineVolume => ({
    name,
    driver: 'local',
    path: join(base, name, '_data'),
    labels: labels.get(name) ?? {},
    options: {},
  })
  return {
    users,
    paused,
    subpaths,
    directory: async () => base,
    inspect: async name => (readdirSync(base).includes(name) ? volume(name) : undefined),
    async create({ name, labels: given }) {
      labels.set(name, given)
      mkdirSync(volume(name).path, { recursive: true })
      return volume(name)
    },
    async remove(name) {
      rmSync(join(base, name), { recursive: true, force: true })
      return true
    },
    running: async () =>
      [...users].map(id => ({
        id,
        name: id,
        service: '',
        state: paused.has(id) ? 'paused' : 'running',
        isWriter: true,
      })),
    mountedSubpaths: async () => [...subpaths],
    watchMounts: async () => () => undefined,
    exec: async () => undefined,
    async pause(id) {
      paused.add(id)
    },
    async resume(id) {
      paused.delete(id)
    },
    async stop(id) {
      users.delete(id)
    },
    async start(id) {
      users.add(id)
    },
  }
}
