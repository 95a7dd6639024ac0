// Entry point of `skein daemon`, the only Skein process on a host. Sets up the system dependencies,
// starts the node, and logs and exits on a fatal error.
import { availableParallelism, totalmem } from 'node:os'
import { Registry } from 'prom-client'
import { hostCommands } from '../agent/tools/commands.ts'
import { persistentCommands } from '../agent/tools/persistent-commands.ts'
import { checkGrpcInternals } from '../proto/grpc-internals/check.ts'
import { splitAddress } from '../runtime/address.ts'
import { systemClock } from '../runtime/clock.ts'
import { StatusError, messageOf } from '../runtime/errors.ts'
import { systemFs } from '../runtime/fs.ts'
import { systemKernelFiles } from '../runtime/kernel-files.ts'
import { jsonLog } from '../runtime/log.ts'
import { systemRandom } from '../runtime/random.ts'
import { parseResourceLimits } from '../runtime/resource-limits.ts'
import { setResourceLimits } from '../runtime/resources.ts'

import { AuditFile, auditDir } from './api/audit/file.ts'
import { Syslog } from './api/audit/syslog.ts'
import { configFile, daemonCommand, resolveConfig } from './config.ts'
import { serveControlSocket, socketPath } from './api/local/control-socket.ts'
import { lockDataDir, lockNetwork } from './process/data-lock.ts'
import { inheritedSockets } from './api/docker/inherited-sockets.ts'
import { serveDocker } from './api/docker/listen.ts'
import { nodeBackend } from './api/monitoring/node-backend.ts'
import { httpServer, listen } from './api/monitoring/server.ts'
import { HelperProgram } from './process/helper.ts'
import { RELAY_NAME } from './process/helper-order.ts'
import { installHostPrograms } from './process/host-programs.ts'
import { StandbyProcess } from './dns/standby-process.ts'
import { agentDir } from './member/agent-runtime.ts'
import { entryChecks } from './doctor/entry-checks.ts'
import { isHostShuttingDown } from './host/shutdown.ts'
import { SkeinNode } from './node/node.ts'
import { serveHttpsApi } from './api/https/listen.ts'
import { watchAbandonedEdits } from './api/abandoned-edits.ts'
import { ShutdownGuard } from './api/shutdown-guard.ts'
import { BAD_USAGE, exitWithError } from './process/exit.ts'
import { raisePriority } from './process/priority.ts'
import { processMetrics } from './process/metrics.ts'
import { toolThreads } from '../services/backup/small-host.ts'
import { surviveUnhandledRejections } from './process/unhandled.ts'
import { VERSION } from './version.ts'

const STOP_LIMIT_MS = 40_000
/** Enough for the console to replace a container that has the default stop timeout. */
const FINISH_CHANGES_MS = 20_000
/**
 * A small buffer that is retained, such as a Raft log entry, retains the whole pool block that it
 * was allocated from. Node 26's blocks of 64 KiB would multiply that memory by eight.
 */
const BUFFER_POOL_BYTES = 8 * 1024

async function main(): Promise<void> {
  Buffer.poolSize = BUFFER_POOL_BYTES
  const command = daemonCommand().exitOverride().parse()
  const flags = command.opts<Record<string, unknown>>()
  const file = await configFile(systemFs, String(flags['config']))
  const config = resolveConfig(flags, process.env, file)
  await checkGrpcInternals(systemClock)
  await lockDataDir(config.dataDir, `skein daemon, version ${VERSION}`)
  await lockNetwork(`skein daemon with data directory ${config.dataDir}`)
  const niceness = raisePriority()
  const threads = toolThreads(totalmem(), availableParallelism())
  if (threads) process.env['GOMAXPROCS'] ??= String(threads)
  const log = jsonLog(config.logLevel)
  const registry = new Registry()
  processMetrics(registry)
  setResourceLimits(registry, parseResourceLimits(config.resourceLimits))
  const die = (reason: string, error: unknown): void => {
    log.error(reason, {
      error: messageOf(error),
      stack: error instanceof Error ? error.stack : undefined,
    })
    process.exit(1)
  }
  process.on('uncaughtException', error => die('uncaught exception', error))
  surviveUnhandledRejections(log, registry)

  const effects = { config, log, clock: systemClock, random: systemRandom }
  const programDir = import.meta.dirname
  const hostPrograms = await installHostPrograms(config, programDir, log)
  const helpers = { ...effects, programDir, hostPrograms, stateDir: agentDir(config.dataDir) }
  const node = new SkeinNode({
    ...effects,
    fs: systemFs,
    commands: persistentCommands(systemClock, systemKernelFiles),
    dnsStandby: new StandbyProcess(helpers),
    relayProgram: new HelperProgram(helpers, RELAY_NAME),
    hostPrograms,
    checks: entryChecks(config),
    processRegistry: registry,
    onFatal: error => die('fatal manager error', error),
  })
  const syslog =
    config.auditSyslog === ''
      ? undefined
      : new Syslog(config.auditSyslog, { clock: systemClock, log: log.child({ room: 'audit' }) })
  const audit = new AuditFile(auditDir(config.dataDir), {
    clock: systemClock,
    log,
    hostname: config.hostname,
    also: syslog,
    nameOf: call => node.membership?.managing?.nameOf(call),
  })
  const listeners = { ...effects, registry, audit }
  const socket = await serveControlSocket(node, listeners)
  const inherited = await inheritedSockets(process.env)
  const docker = await serveDocker(node, { ...listeners, inherited })
  const shutdown = new ShutdownGuard()
  const httpsApi = serveHttpsApi(node, {
    ...listeners,
    inherited,
    log: log.child({ room: 'people' }),
    site: async () => {
      const { consoleSite } = await import('./api/console/site.ts')
      return calls =>
        consoleSite({
          calls,
          registry,
          shutdown,
          clock: systemClock,
          log: log.child({ room: 'console' }),
        })
    },
  })
  const http = httpServer(nodeBackend(node, effects))
  await listen(http, splitAddress(config.metricsListen))
  await node.start()
  let recoverEdit: ((id: string) => Promise<void>) | undefined
  watchAbandonedEdits({
    ...effects,
    containers: () => {
      const { manager } = node.membership?.managing ?? {}
      return manager?.isLeader() ? manager.store.view(tx => tx.list('container')) : []
    },
    recover: id =>
      shutdown.run(async () => {
        const { editRecoverer } = await import('./api/console/containers/recover.ts')
        recoverEdit ??= editRecoverer(node, listeners)
        await recoverEdit(id)
      }),
  })

  const stop = (signal: string): void => {
    log.info('stopping', { signal })
    systemClock.after(STOP_LIMIT_MS, () => die('shutdown timed out', new Error(signal)))
    httpsApi.close()
    const flushed = audit.close()
    syslog?.close()
    http.close()
    http.closeAllConnections()
    for (const server of docker) {
      server.close()
      server.closeAllConnections()
    }
    node
      .stop()
      .then(() => flushed)
      .then(() => {
        socket.forceShutdown()
        process.exit(0)
      })
      .catch((error: unknown) => die('shutdown failed', error))
  }
  const releaseLease = async (): Promise<void> => {
    const agent = node.membership?.working?.agent
    if (agent?.needsLease() && (await isHostShuttingDown(hostCommands))) await agent.releaseLease()
  }
  const finishAndStop = (signal: string): void => {
    // The lease is released last, because a change may still start a container.
    shutdown
      .close(systemClock, FINISH_CHANGES_MS)
      .then(() => (signal === 'SIGTERM' ? releaseLease() : undefined))
      .then(() => stop(signal))
      .catch((error: unknown) => die('shutdown failed', error))
  }
  process.once('SIGTERM', finishAndStop)
  process.once('SIGINT', finishAndStop)
  // Log this after installing the signal handlers, because a supervisor may send a signal as soon
  // as it reads the line.
  log.info('skein is up', {
    version: VERSION,
    socket: socketPath(config.runDir),
    hostname: config.hostname,
    niceness,
  })
}

main().catch((error: unknown) => exitWithError(error, error instanceof StatusError ? 1 : BAD_USAGE))
