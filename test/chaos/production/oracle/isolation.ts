// Stacks are isolated: a container can connect directly to exactly those containers with which its
// compose file gives it a common network. The two stacks share none.
import { run } from '../../../lab/run.ts'
import { waitFor } from '../../../lab/wait.ts'
import { type App, isInCopy, networksOf } from '../plan.ts'
import { isHealthy } from './containers.ts'
import type { Container, Violation } from './episode.ts'

/** Both ports respond with the container's host name. 9000 is neither published nor routed. */
const PORTS = [8080, 9000]
/** A probe gives up after a second, which a busy machine can exceed. */
const RETRY_MS = 15_000

export interface Reachability {
  readonly violations: readonly Violation[]
  /** The number of declared connections that worked, which shows that the probe works. */
  readonly allowed: number
}

/** Connects from every container to every address of every other container. */
export async function checkIsolation(
  apps: readonly App[],
  containers: readonly Container[],
): Promise<Reachability> {
  const violations = new Map<string, Violation>()
  let allowed = 0
  const probe = async (app: App, source: Container): Promise<void> => {
    const report = (check: Violation['check'], outcome: string, target: Container): void => {
      const evidence = `${source.name} on ${source.node} ${outcome} ${target.name} on ${target.node} (${target.addresses.join(', ')})`
      violations.set(`${check} ${app.id}`, { check, app, evidence })
    }
    const others = containers.filter(other => other !== source)
    const declared = others.filter(other =>
      apps.some(peer => peer.id === other.app && shareNetwork(app, peer)),
    )
    const reached = new Set<Container>()
    const missing = (): readonly Container[] =>
      declared.filter(target => !reached.has(target) && [source, target].every(isHealthy))
    const isComplete = async (): Promise<boolean> => {
      for (const target of await reachedFrom(source, others)) reached.add(target)
      return missing().length === 0
    }
    await waitFor(isComplete, RETRY_MS, 500)
    for (const target of missing()) report('peer-unreachable', 'cannot connect to', target)
    for (const target of reached)
      if (declared.includes(target)) allowed += 1
      else report('undeclared-connection', 'connected directly to', target)
  }
  await Promise.all(
    apps.flatMap(app =>
      containers.filter(each => each.app === app.id).map(each => probe(app, each)),
    ),
  )
  return { violations: [...violations.values()], allowed }
}

export function shareNetwork(a: App, b: App): boolean {
  const isSameStack = a.stack === b.stack && isInCopy(a) === isInCopy(b)
  return isSameStack && networksOf(a).some(name => networksOf(b).includes(name))
}

async function reachedFrom(
  { process }: Container,
  targets: readonly Container[],
): Promise<readonly Container[]> {
  const urls = targets
    .flatMap(({ addresses }) => addresses)
    .flatMap(address => PORTS.map(port => `http://${address}:${port}/`))
  const curl = ['curl', '-s', '--noproxy', '*', '-m', '1', '--parallel', '--parallel-immediate']
  const { stdout } = await run(['nsenter', '-n', '-t', String(process.pid), ...curl, ...urls])
  return targets.filter(({ hostname }) => stdout.split('\n').includes(hostname))
}
