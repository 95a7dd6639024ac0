// A release with a bad setting, after which the last working version must return automatically.
import { waitFor } from '../../lab/wait.ts'
import type { StepContext } from './actions.ts'
import { isHealthy } from './oracle/containers.ts'
import { type Action, serviceOf } from './plan.ts'
import { greetingOf } from './project.ts'
import { WAIT } from './team.ts'

const FALLBACK_TIMEOUT_MS = 120_000
const POLL_MS = 2_000

/** Releases a bug, optionally resumes it or releases another one, and then rolls back once. */
export async function releaseBug(
  context: StepContext,
  { bug, next }: Extract<Action, { do: 'release-bug' }>,
): Promise<boolean> {
  const { team, episode, oracle, app } = context
  const service = serviceOf(app)
  const update = (): string => {
    const greeting = greetingOf({ ...app, environment: team.nextVersion() })
    return `update --env-add BUG=${bug} --env-add GREETING=${greeting}`
  }
  episode.changed.add(app.id)
  await expectFallback(context, update())
  if (next !== 'roll-back') await expectFallback(context, next === 'resume' ? 'resume' : update())

  const serving = oracle.containers.running(app.id)
  const { code } = await team.skein(`service rollback ${WAIT} ${service}`)
  const env = (await inspect(context))?.Spec.TaskTemplate.ContainerSpec.Env ?? []
  if (!env.includes(`GREETING=${greetingOf(app)}`)) {
    const evidence = `skein service rollback left the environment ${env.join(' ')}`
    oracle.report({ check: 'wrong-version', app, evidence })
  }
  for (const { name } of serving.filter(container => !isHealthy(container))) {
    const evidence = `the rollback stopped ${name}, which already ran the restored version`
    oracle.report({ check: 'container-stopped', app, evidence })
  }
  return code === 0
}

/** Runs a `skein service` command, and waits until its update is paused and the bug is gone. */
async function expectFallback(context: StepContext, command: string): Promise<void> {
  const { team, episode, oracle, app } = context
  const release = { fromMs: Date.now(), toMs: Infinity }
  episode.badReleases.push(release)
  await team.skein(`service ${command} ${WAIT} ${serviceOf(app)}`)
  const hasReturned = async (): Promise<boolean> => {
    const running = oracle.containers.running(app.id)
    if (running.length !== app.replicas) return false
    if (!running.every(each => isHealthy(each) && each.greeting === greetingOf(app))) return false
    return (await inspect(context))?.UpdateStatus?.State === 'paused'
  }
  if (!(await waitFor(hasReturned, FALLBACK_TIMEOUT_MS, POLL_MS))) {
    const evidence = `the working version did not return after skein service ${command}`
    oracle.report({ check: 'not-recovered', app, evidence })
  }
  release.toMs = Date.now()
}

interface InspectedService {
  readonly Spec: { readonly TaskTemplate: { readonly ContainerSpec: { readonly Env: string[] } } }
  readonly UpdateStatus?: { readonly State: string }
}

async function inspect({ site, app }: StepContext): Promise<InspectedService | undefined> {
  return (await site.query<InspectedService>(`service inspect ${serviceOf(app)}`))?.flat()[0]
}
