// A tested image is promoted, and has to outlive the stack that built it.
import { stringify } from 'yaml'
import { waitFor } from '../../lab/wait.ts'
import type { StepContext } from './actions.ts'
import { WAIT } from './team.ts'

const [STACK, STAGING] = ['kiosk', 'rehearsal']
const TIMEOUT_MS = 60_000

/**
 * Promotes a build from a checkout that has moved on. After the other stack is removed, a plain
 * deploy starts the service on every node, each of which has to get the promoted image.
 */
export async function promoteImages({ site, team, oracle }: StepContext): Promise<boolean> {
  const version = team.nextVersion()
  const deploy = async (code: string, flags: string, isGlobal = false): Promise<boolean> => {
    const lines = [
      `mkdir -p /srv/${STACK} && cd /srv/${STACK}`,
      `printf 'FROM ${site.registry}/base:1\\nCOPY code /\\n' > Dockerfile`,
      `echo ${code}-${version} > code`,
      `cat > compose.yaml <<'EOF'\n${composeFile(isGlobal ? `all-${version}` : undefined)}EOF`,
      `skein deploy ${WAIT} ${flags}`,
    ]
    return (await site.attempt(site.manager, lines.join('\n'))).code === 0
  }
  const isPromoted =
    (await deploy('live', `--name ${STACK}`)) &&
    (await deploy('tested', `--name ${STAGING}`)) &&
    (await deploy('draft', `--name ${STACK} --images-from ${STAGING}`))
  await site.attempt(site.manager, `skein stack rm ${STAGING}`)
  const isSpread = isPromoted && (await deploy('draft', `--name ${STACK}`, true))
  let started: readonly string[] = []
  const hasStarted = async (): Promise<boolean> => {
    const { stdout } = await site.attempt(site.manager, `skein service logs ${STACK}_web`)
    started = stdout.match(new RegExp(`all-${version} \\S+`, 'g')) ?? []
    return started.length > 0
  }
  if (isSpread && (await waitFor(hasStarted, TIMEOUT_MS, 2_000)))
    if (started.some(line => !line.endsWith(` tested-${version}`)))
      oracle.report({ check: 'wrong-version', evidence: `${STACK}_web logged: ${started.join()}` })
  await site.attempt(site.manager, `skein stack rm ${STACK}`)
  return started.length > 0
}

/** @param round if set, the service runs on every node, and prints this before its code */
function composeFile(round: string | undefined): string {
  const web = {
    build: '.',
    stop_grace_period: '1s',
    command: ['sh', '-c', `xargs echo ${round ?? 'one'} < /code; sleep 1d`],
    ...(round && { deploy: { mode: 'global' } }),
  }
  return stringify({ services: { web } })
}
