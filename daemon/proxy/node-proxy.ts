// Combines HAProxy and the floating address into the node's proxy.
import { existsSync } from 'node:fs'
import type { LogArchive } from '../../agent/logs/archive.ts'
import { FloatingHolder, releaseFloatingAddress } from '../../agent/proxy/floating/holder.ts'
import { HaproxyProxy } from '../../agent/proxy/haproxy/proxy.ts'
import { systemHaproxySockets } from '../../agent/proxy/haproxy/socket/sockets.ts'
import { RequestLog } from '../../agent/proxy/request-log.ts'
import type { NodeProxy } from '../../agent/proxy/types.ts'
import { hostCommands } from '../../agent/tools/commands.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { systemPrivateFiles } from '../../runtime/private-files.ts'
import { type Interfaces, reachableAddresses } from '../host/choose-addresses.ts'
import type { NodeDeps } from '../member/options.ts'
import { floatingRecord } from './floating-record.ts'
import { HostHaproxy, proxyDir } from './process.ts'
import { detach } from '../../runtime/detach.ts'

export interface NodeProxyDeps extends NodeDeps {
  readonly interfaces: () => Interfaces
  readonly archive: LogArchive
  readonly isConnected: () => boolean
  /** Called when the condition or the applied revision has changed. */
  readonly changed: () => void
}

export function nodeProxy(deps: NodeProxyDeps): NodeProxy {
  const { config, clock, random, fs, interfaces, isConnected, changed } = deps
  const context = { clock, random, fs, log: deps.log.child({ room: 'proxy' }), changed }
  const recordPath = floatingRecord(config.runDir)
  const floating = new FloatingHolder({
    ...context,
    commands: hostCommands,
    recordPath,
    isConnected,
  })
  const manage = (): HaproxyProxy =>
    new HaproxyProxy({
      ...context,
      process: haproxyProcess(deps),
      sockets: systemHaproxySockets,
      requests: new RequestLog(deps.archive, clock),
    })
  // A node that has never served routes neither looks for HAProxy nor creates its directory.
  let haproxy = existsSync(proxyDir(config.runDir)) ? manage() : undefined
  if (haproxy) detach(context.log, 'protect the proxy', haproxyProcess(deps).protect())
  let revisionWithoutProxy = 0
  return {
    update(state) {
      floating.update(state.table.frame)
      if (state.table.frame.serves) haproxy ??= manage()
      if (haproxy) haproxy.update(state)
      else revisionWithoutProxy = state.revision
    },
    steer: endpoints => haproxy?.steer(endpoints),
    appliedRevision: () => Math.max(revisionWithoutProxy, haproxy?.appliedRevision() ?? 0),
    condition() {
      const condition = haproxy?.condition()
      if (!condition) return null
      const addresses = reachableAddresses(interfaces())
      const floatingVia = floating.via()
      return {
        ...condition,
        addresses,
        floatingProblem: floating.problem(),
        ...(floatingVia !== undefined && { floatingVia }),
      }
    },
    answer: async question => haproxy?.answer(question) ?? make(v1.ProxyAnswer, {}),
    async stop() {
      await Promise.all([haproxy?.stop(), floating.stop()])
    },
  }
}

/** Gives up the floating address, stops HAProxy and removes its keys. */
export async function removeProxy(deps: NodeDeps): Promise<void> {
  const recordPath = floatingRecord(deps.config.runDir)
  try {
    await releaseFloatingAddress({ fs: deps.fs, commands: hostCommands, recordPath })
  } finally {
    await haproxyProcess(deps).stop()
  }
}

function haproxyProcess({ config, clock, hostPrograms }: NodeDeps): HostHaproxy {
  return new HostHaproxy({
    clock,
    commands: hostCommands,
    files: systemPrivateFiles,
    dir: proxyDir(config.runDir),
    program: config.haproxy,
    hostPrograms,
  })
}
