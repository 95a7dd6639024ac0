// Changes that arrive while a migration runs. It must neither be interrupted nor run again.
import { stringify } from 'yaml'
import { waitFor } from '../../lab/wait.ts'
import type { StepContext } from './actions.ts'
import { WAIT } from './team.ts'

const STACK = 'ledger'
const SERVICE = `${STACK}_migrate`
const MIGRATION_SECONDS = 20
const TIMEOUT_MS = 90_000

/**
 * Deploys a second release while the migration of the first one is running, and then a third one
 * whose migration fails and is ignored.
 */
export async function deployDuringMigration(
  { site, team, oracle }: StepContext,
  { isJob }: { readonly isJob: boolean },
): Promise<boolean> {
  const [first, second] = [1, 2].map(() => `${team.stack}${team.nextVersion()}`) as [string, string]
  const deploy = async (script: string, flags: string): Promise<boolean> => {
    const lines = [
      `mkdir -p /srv/${STACK} && cd /srv/${STACK}`,
      `cat > compose.yaml <<'EOF'\n${composeFile(site.registry, script, isJob)}EOF`,
      `skein deploy ${flags}`,
    ]
    return (await site.attempt(site.manager, lines.join('\n'))).code === 0
  }
  let steps: readonly string[] = []
  const untilLogged = (step: string): Promise<boolean> =>
    waitFor(
      async () => {
        const { stdout } = await site.attempt(site.manager, `skein service logs ${SERVICE}`)
        steps = stdout.match(new RegExp(`(begin|end) (${first}|${second})\\b`, 'g')) ?? []
        return steps.includes(step)
      },
      TIMEOUT_MS,
      2_000,
    )

  if (!(await deploy(migration(first), '--detach')) || !(await untilLogged(`begin ${first}`)))
    return false
  const isDeployed = await deploy(migration(second), WAIT)
  await untilLogged(`end ${second}`)
  if (steps.join() !== `begin ${first},end ${first},begin ${second},end ${second}`)
    oracle.report({ check: 'migration-disturbed', evidence: `${SERVICE} logged: ${steps.join()}` })
  const isIgnored = await deploy('exit 1', `${WAIT} --ignore-migration-errors`)
  await site.run(site.manager, `skein stack rm ${STACK}`)
  return isDeployed && isIgnored
}

function migration(version: string): string {
  return `echo begin ${version}; sleep ${MIGRATION_SECONDS}; echo end ${version}`
}

function composeFile(registry: string, script: string, isJob: boolean): string {
  const image = `${registry}/base:1`
  const common = { image, stop_grace_period: '1s' }
  const migrate = {
    ...common,
    command: ['sh', '-c', script],
    ...(isJob && { deploy: { mode: 'replicated-job' } }),
  }
  const worker = {
    ...common,
    command: ['sleep', '1d'],
    depends_on: { migrate: { condition: 'service_completed_successfully' } },
  }
  return stringify({ services: { migrate, worker } })
}
