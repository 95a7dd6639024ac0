// Requests are served between containers too: a service's name works for its peers all the time.
import { setTimeout as sleep } from 'node:timers/promises'
import { run } from '../../../lab/run.ts'
import type { App } from '../plan.ts'
import { type Containers, isHealthy } from './containers.ts'
import { type Container, covers, type Period, timeOf, type Violation } from './episode.ts'
import { shareNetwork } from './isolation.ts'

/** A container gets traffic only after its first health check, and none shortly before its stop. */
const MARGIN_MS = 6_000
const INTERVAL_MS = 500

export interface Call extends Period {
  readonly source: Container
  readonly peer: App
  /** The host name of the container that responded, or the error. */
  readonly response: string
}

/** Calls every peer by its short name from every healthy container, until `signal` aborts. */
export async function callPeers(
  apps: readonly App[],
  containers: Containers,
  signal: AbortSignal,
): Promise<readonly Call[]> {
  const calls: Call[] = []
  while (!signal.aborted) {
    for (const app of apps)
      for (const peer of apps.filter(other => other !== app && shareNetwork(app, other)))
        for (const source of containers.running(app.id).filter(isHealthy))
          calls.push(await call(source, peer))
    await sleep(INTERVAL_MS)
  }
  return calls
}

/** Reports the first call that did not reach its peer although both ends were serving. */
export function checkCalls(calls: readonly Call[], all: readonly Container[]): Violation[] {
  for (const { source, peer, response, fromMs, toMs } of calls) {
    const replicas = all.filter(({ app }) => app === peer.id)
    const isServing = ({ healthy }: Container): boolean =>
      healthy.some(period => covers(period, fromMs - MARGIN_MS, toMs + MARGIN_MS))
    if (replicas.some(({ hostname }) => hostname === response)) continue
    if (!isServing(source) || !replicas.some(isServing)) continue
    const evidence = `${source.name} called ${peer.name} at ${timeOf(fromMs)}: ${response}`
    return [{ check: 'peer-unreachable', app: peer, evidence }]
  }
  return []
}

async function call(source: Container, peer: App): Promise<Call> {
  const fromMs = Date.now()
  const enter = ['timeout', '5', 'nsenter', '-n', '-m', '-t', String(source.process.pid)]
  const wget = ['/bin/wget', '-Y', 'off', '-qO-', `http://${peer.name}:9000/`]
  const { stdout, stderr } = await run([...enter, ...wget])
  return { source, peer, response: (stdout || stderr).trim(), fromMs, toMs: Date.now() }
}
