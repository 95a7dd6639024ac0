// Changes that arrive while a migration runs. It must neither be interrupted nor run again.
import { stringify } from 'yaml'
import { waitFor } from '../../lab/wait.ts'
import type { StepContext } from './actions.ts'
import { WAIT } from './team.ts'

const STACK = 'ledger'
const STEPS_STACK = 'journal'
const SERVICE = `${STACK}_migrate`
const MIGRATION_SECONDS = 20
const TIMEOUT_MS = 90_000

/**
 * Deploys a second release while the migration of the first one is running, and then a third one
 * whose migration fails and is ignored. Then it overtakes a migration in `pre_start`.
 */
export async function deployDuringMigration(
  context: StepContext,
  { isJob }: { readonly isJob: boolean },
): Promise<boolean> {
  const { site, team, oracle } = context
  const [first, second] = [1, 2].map(() => `${team.stack}${team.nextVersion()}`) as [string, string]
  const deploy = (script: string, flags: string): Promise<boolean> =>
    deployFile(site, STACK, composeFile(site.registry, script, isJob), flags)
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
  return (await deployDuringSteps(context, first, second)) && isDeployed && isIgnored
}

/** Overtakes the first of two `pre_start` steps. It must finish, and the second must never run. */
async function deployDuringSteps(
  { site, oracle }: StepContext,
  first: string,
  second: string,
): Promise<boolean> {
  const deploy = (version: string, flags: string): Promise<boolean> =>
    deployFile(site, STEPS_STACK, stepsFile(site.registry, version), flags)
  const logsOf = async (service: string): Promise<string> =>
    (await site.attempt(site.manager, `skein service logs ${STEPS_STACK}_${service}`)).stdout
  const hasLogged = (service: string, text: string): Promise<boolean> =>
    waitFor(async () => (await logsOf(service)).includes(text), TIMEOUT_MS, 2_000)
  const isDeployed =
    (await deploy(first, '--detach')) &&
    (await hasLogged('worker-before', `begin ${first}`)) &&
    (await deploy(second, WAIT))
  const expected = `begin ${first} end ${first} begin ${second} end ${second} seed ${second}`
  if (isDeployed && !(await hasLogged('worker', expected)))
    oracle.report({ check: 'migration-disturbed', evidence: await logsOf('worker') })
  await site.run(site.manager, `skein stack rm ${STEPS_STACK}`)
  return isDeployed
}

async function deployFile(
  site: StepContext['site'],
  stack: string,
  text: string,
  flags: string,
): Promise<boolean> {
  const lines = [
    `mkdir -p /srv/${stack} && cd /srv/${stack}`,
    `cat > compose.yaml <<'EOF'\n${text}EOF`,
    `skein deploy ${flags}`,
  ]
  return (await site.attempt(site.manager, lines.join('\n'))).code === 0
}

/** The worker prints what the steps have written to its anonymous volume. */
function stepsFile(registry: string, version: string): string {
  const step = (script: string) => ({ command: ['sh', '-c', `{ ${script}; } | tee -a /data/log`] })
  const worker = {
    image: `${registry}/base:1`,
    stop_grace_period: '1s',
    command: ['sh', '-c', 'xargs < /data/log; sleep 1d'],
    volumes: ['/data'],
    pre_start: [step(migration(version)), step(`echo seed ${version}`)],
  }
  return stringify({ services: { worker } })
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
