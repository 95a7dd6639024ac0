// Stacks are isolated: the two stacks share no network, so no container can connect directly to a
// container of the other stack.
import { run } from '../../../lab/run.ts'
import type { App } from '../plan.ts'
import type { Container, Violation } from './episode.ts'

/** Both ports respond with the container's host name. 9000 is neither published nor routed. */
const PORTS = [8080, 9000]

export interface Reachability {
  readonly violations: readonly Violation[]
  /** The number of connections within a stack that worked, which shows that the probe works. */
  readonly allowed: number
}

/** Connects from every container to every address of every other container. */
export async function checkIsolation(
  apps: readonly App[],
  containers: readonly Container[],
): Promise<Reachability> {
  const appOf = (container: Container): App | undefined => apps.find(a => a.id === container.app)
  const violations = new Map<App, Violation>()
  let allowed = 0
  const probe = async (source: Container): Promise<void> => {
    const app = appOf(source)
    const others = containers.filter(other => other !== source)
    for (const target of await reachedFrom(source, others)) {
      const evidence = `${source.name} on ${source.node} connected directly to ${target.name} on ${target.node} (${target.addresses.join(', ')})`
      if (appOf(target)?.stack === app?.stack) allowed += 1
      else if (app) violations.set(app, { check: 'stack-reached', app, evidence })
    }
  }
  await Promise.all(containers.map(probe))
  return { violations: [...violations.values()], allowed }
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
