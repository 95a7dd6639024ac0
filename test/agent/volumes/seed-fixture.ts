// Runs the client, a manager and an agent in one process, using directories as engine volumes.
import assert from 'node:assert'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import { VolumeOrders } from '../../../agent/volumes/orders.ts'
import type { Api } from '../../../cli/connection.ts'
import type { CommandContext } from '../../../cli/context.ts'
import { compareSeed } from '../../../cli/stack/seed/compare.ts'
import { type Seed, type SeedResult, seedVolumes } from '../../../cli/stack/seed/seed-volumes.ts'
import type { OpenStream } from '../../../manager/nodes/dispatcher/streams.ts'
import { make } from '../../../proto/codec.ts'
import { type SeedOrder, type StreamFrame, v1 } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { SimClock, systemClock } from '../../../runtime/clock.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'
import { systemRandom } from '../../../runtime/random.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { type Bench, aNode, bench, caller } from '../../manager/api/fixture.ts'
import { type StageFiles, simulatedGit } from './seed-git.ts'
import { type Side, directoryVolumes } from './two-nodes.ts'

export const VOLUME = 'shop_data'
/** The result of a seed without changes. */
export const NOTHING = { copied: 0, copiedBytes: 0, removed: 0, skipped: {}, skippedEdits: [] }
/** Syncs the whole path, as the `sync` key in a compose file does. */
export const SYNC_KEY = { synced: [''] }
/** Syncs the whole path, as `--sync` does. */
export const SYNC_FLAG = { ...SYNC_KEY, requested: [''] }

export interface SeedBench {
  /** A directory for the test's other files. */
  readonly root: string
  /** The client's directory. */
  readonly source: string
  /** The path to the volume's data. */
  readonly data: string
  readonly manager: Bench
  readonly volumes: Side['volumes']
  readonly agentClock: SimClock
  /** The seed requests that the agent received. */
  readonly orders: SeedOrder[]
  readonly stderr: string[]
  /** The files that were reported as changed. */
  readonly changed: string[]
  /**
   * Test hooks that are called in place of the agent's `sync`, and whenever the client waits before
   * a retry.
   */
  readonly hooks: { sync(): unknown; retry(): unknown; order(order: SeedOrder): void }
  readonly context: CommandContext
  readonly api: Api
  readonly openStream: OpenStream
  readonly compare: () => Promise<string>
  /** Makes the client's directory part of a Git checkout, stages all changes, and seeds. */
  readonly push: SeedBench['seed']
  readonly restartAgent: () => void
  readonly seed: (seed?: Partial<Seed>, dryRun?: boolean) => Promise<SeedResult>
}

export async function seedBench(
  t: Pick<Test, 'teardown'>,
  stage: StageFiles = simulatedGit,
): Promise<SeedBench> {
  const root = fs.mkdtempSync(join(tmpdir(), 'skein-seed-'))
  t.teardown(() => fs.rmSync(root, { recursive: true, force: true }))
  const source = join(root, 'source')
  fs.mkdirSync(source)
  const volumes = directoryVolumes(root)
  const hooks: SeedBench['hooks'] = { sync() {}, retry() {}, order() {} }
  const agentClock = new SimClock(0)
  const run = async (): Promise<object> => (await hooks.sync(), { code: 0, stdout: '', stderr: '' })
  const deps = { clock: agentClock, volumes, commands: { run }, pinDirectory: systemPinDirectory }
  const newAgent = (): VolumeOrders =>
    new VolumeOrders({ ...deps, registry: new Registry() } as unknown as Side)
  let agent = newAgent()
  const orders: SeedOrder[] = []
  const openStream: OpenStream = async (_nodeId, request) => {
    if (request.kind !== 'volume') throw new StatusError('Unavailable', 'no engine')
    assert(request.volume.kind === 'seed')
    hooks.order(request.volume.seed)
    orders.push(request.volume.seed)
    const [near, far] = duplexPair<StreamFrame, StreamFrame>()
    void agent.serve(request, request.volume, far)
    return near
  }
  const manager = await bench({ openStream })
  await manager.store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  const description = make(v1.NodeDescription, { hostname: 'h2', logFormat: LOG_FORMAT })
  await manager.store.update(tx => tx.create('node', { ...aNode('n2'), description }))

  const { control } = manager
  const api = {
    control: {
      prepareSeed: (request: never) =>
        control.prepareSeed(make(v1.PrepareSeedRequest, request), caller),
      listVolumes: (request: never) => control.listVolumes(request, caller),
      listServices: () => control.listServices(make(v1.ListServicesRequest, {}), caller),
      readSeed: (request: never) => control.readSeed(make(v1.ReadSeedRequest, request), caller),
      writeSeed: (request: never) => control.writeSeed(make(v1.WriteSeedRequest, request), caller),
    },
  } as unknown as Api
  const changed: string[] = []
  const stderr: string[] = []
  const after = (_ms: number, act: () => void): (() => void) => {
    void Promise.resolve(hooks.retry()).then(act)
    return () => undefined
  }
  const context = {
    stderr: { write: (text: string) => stderr.push(text), isTty: false },
    env: { PATH: `${root}/bin:${process.env['PATH']}` },
    scope: { run: () => delay(5) },
    progress: 'auto',
    clock: { ...systemClock, after },
    random: systemRandom,
    interrupt: new AbortController().signal,
  } as unknown as CommandContext
  const annotations = { name: VOLUME, labels: { [STACK_LABEL]: 'shop', 'io.skein.path': './data' } }
  const volume = make(v1.VolumeSpec, { annotations })
  const whole = { name: './data', source, fileName: '', excluded: [], volume, nodeId: 'n2' }
  const seed: SeedBench['seed'] = async (given = {}, dryRun = false) => {
    const [result] = (
      await seedVolumes(context, api, [{ ...whole, ...given }], {
        dryRun,
        onChanged: path => changed.push(path),
      })
    ).values()
    assert(result)
    return result
  }
  return {
    root,
    source,
    manager,
    volumes,
    agentClock,
    orders,
    stderr,
    changed,
    hooks,
    data: join(root, 'volumes', VOLUME, '_data'),
    restartAgent: () => void (agent = newAgent()),
    context,
    api,
    openStream,
    seed,
    compare: () => compareSeed(context, api, whole),
    push(given, dryRun) {
      stage(root)
      return seed(given, dryRun)
    },
  }
}

export function attributes(root: string, name: string): readonly number[] {
  const { mode, uid, gid, mtimeNs } = fs.lstatSync(join(root, name), { bigint: true })
  return [mode & 0o7777n, uid, gid, mtimeNs / 1_000n].map(Number)
}

export function remove(root: string, ...names: readonly string[]): void {
  for (const name of names) fs.rmSync(join(root, name), { recursive: true })
}

/**
 * Writes files. A name ending in `/` creates a directory, and content starting with `->` creates a
 * symlink.
 */
export function writeTree(root: string, files: Readonly<Record<string, string>>): void {
  for (const [name, content] of Object.entries(files)) {
    const path = join(root, name)
    fs.mkdirSync(name.endsWith('/') ? path : dirname(path), { recursive: true })
    if (content.startsWith('->')) fs.symlinkSync(content.slice(2), path)
    else if (!name.endsWith('/')) fs.writeFileSync(path, content)
  }
}

/** The inverse of writeTree. A directory is listed only if it is empty. */
export function readTree(root: string, prefix = ''): Record<string, string> {
  const entries = fs.readdirSync(join(root, prefix), { withFileTypes: true })
  if (entries.length === 0 && prefix !== '') return { [prefix]: '' }
  const tree: Record<string, string> = {}
  for (const entry of entries) {
    const name = prefix + entry.name
    if (entry.isDirectory()) Object.assign(tree, readTree(root, `${name}/`))
    else if (entry.isSymbolicLink()) tree[name] = `->${fs.readlinkSync(join(root, name))}`
    else tree[name] = fs.readFileSync(join(root, name), 'utf8')
  }
  return tree
}
