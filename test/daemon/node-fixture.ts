// Runs a daemon's node on real files and a free port of 127.0.0.1, with no engine and no network
// tools.
import type { Test } from 'tap'
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Registry } from 'prom-client'
import type { Audit } from '../../daemon/api/audit/audit.ts'
import { resolveConfig } from '../../daemon/config.ts'
import type { DaemonConfig } from '../../daemon/options.ts'
import type { NodeDeps } from '../../daemon/member/options.ts'
import { SkeinNode } from '../../daemon/node/node.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { sleep, systemClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { systemFs } from '../../runtime/fs.ts'
import { MemoryLog } from '../../runtime/log.ts'
import { systemRandom } from '../../runtime/random.ts'

export const clock = systemClock

/** An audit log that discards all entries. */
export const noAudit: Audit = { around: (_call, work) => work() }
export const passingChecks: NodeDeps['checks'] = {
  host: async () => [],
  path: async () => [],
  missingWireguardTools: async () => [],
  swarmSubnets: async () => [],
}
export const init = (asked: object = {}) =>
  make(v1.InitRequest, { advertiseAddress: '127.0.0.1', unencrypted: true, ...asked })

/**
 * This range is below the ephemeral ports, so a port that is free now is still free when the daemon
 * binds it.
 */
const PORTS = { first: 20_000, count: 10_000 }
/**
 * Test processes in the same run have consecutive PIDs, so multiply the PID to keep their port
 * ranges from overlapping.
 */
let nextPort = process.pid * 101

export async function freePort(): Promise<number> {
  for (;;) {
    const port = PORTS.first + (nextPort++ % PORTS.count)
    if (await isFree(port)) return port
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise(resolve => {
    const server = createServer()
    server.on('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}

export async function aConfig(t: Test): Promise<DaemonConfig> {
  // t.testdir() is not used because a test may have several nodes, and socket paths are limited to
  // 107 bytes.
  const runDir = mkdtempSync(join(tmpdir(), 'skein-'))
  t.teardown(() => rmSync(runDir, { recursive: true }))
  const flags = {
    dataDir: join(runDir, 'state'),
    runDir,
    listen: `127.0.0.1:${await freePort()}`,
    metricsListen: '127.0.0.1:9477',
    engineSocket: join(runDir, 'no-engine.sock'),
    hostname: 'h1',
  }
  return resolveConfig(flags, {}, undefined)
}

export interface Daemon {
  readonly node: SkeinNode
  readonly log: MemoryLog
  readonly processRegistry: Registry
}

/**
 * Creates a node that uses the existing contents of its data directory. The node is stopped when
 * the test ends.
 */
export function aDaemon(t: Test, config: DaemonConfig, deps: Partial<NodeDeps> = {}): Daemon {
  const log = new MemoryLog()
  const processRegistry = new Registry()
  const node = new SkeinNode({
    config,
    clock,
    log,
    processRegistry,
    random: systemRandom,
    fs: systemFs,
    commands: {
      run: async argv => {
        throw new StatusError('NotFound', `${argv[0]} is not installed on this host`)
      },
    },
    checks: passingChecks,
    onFatal: error => t.fail(error.message),
    ...deps,
  })
  t.teardown(() => node.stop())
  return { node, log, processRegistry }
}

/** Starts a node that initializes a new cluster and becomes its leader. */
export async function startFirstManager(t: Test, asked: object = {}) {
  const config = await aConfig(t)
  const { node: manager } = aDaemon(t, config)
  await manager.start()
  await manager.init(init(asked))
  await until(leads(manager), 'leadership')
  return { manager, address: config.listen, config }
}

/** Starts a node and joins it to the cluster of the manager at `address`. */
export async function startJoinedNode(t: Test, address: string, token: string) {
  const config = await aConfig(t)
  const { node } = aDaemon(t, config)
  await node.start()
  await node.join(
    make(v1.JoinRequest, { addresses: [address], token, advertiseAddress: '127.0.0.1' }),
  )
  return { node, config }
}

/** The timeout is generous because other tests share the machine. */
const WAIT_MS = 60_000

export async function until(holds: () => boolean, what: string): Promise<void> {
  const untilMs = clock.monotonic() + WAIT_MS
  while (!holds()) {
    if (clock.monotonic() > untilMs) throw new Error(`waited ${WAIT_MS / 1_000} s for ${what}`)
    await sleep(clock, 20)
  }
}

export const leads = (node: SkeinNode) => (): boolean =>
  node.membership?.managing?.manager.isLeader() === true

/** Lists the files under a directory recursively, excluding directories. */
export function filesOf(directory: string): string[] {
  if (!existsSync(directory)) return []
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(entry => join(entry.parentPath, entry.name).slice(directory.length + 1))
    .toSorted()
}
