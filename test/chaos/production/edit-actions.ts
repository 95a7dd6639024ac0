// Edits of a Compose file that a rolling update cannot apply: a service's mode, and the device of a
// volume. Also the edit of a directory that a drain has moved.
import { stringify } from 'yaml'
import { waitFor } from '../../lab/wait.ts'
import type { StepContext } from './actions.ts'
import { NODES } from './plan.ts'
import type { Site } from './site.ts'
import { WAIT } from './team.ts'

const STACK = 'files'
const SERVICE = `${STACK}_reader`
const TIMEOUT_MS = 60_000

/** Makes an application global, and replicated again. No request may fail. */
export async function changeMode({ team, episode, app }: StepContext): Promise<boolean> {
  const [apps, global] = [team.live, team.with(app, { isGlobal: true, replicas: NODES.length })]
  const isChanged = await team.deploy(episode, global, 'laptop')
  const isBack = await team.deploy(episode, apps, 'laptop')
  // The other actions expect a replicated service, even after a rollback.
  team.revisions = team.revisions.filter(each => !each.apps.some(({ isGlobal }) => isGlobal))
  return isChanged && isBack
}

/** Points a volume to another directory, in a stack of its own. The new tasks must read that one. */
export async function changeDevice({ site, team, oracle }: StepContext): Promise<boolean> {
  const volume = `data${team.nextVersion()}`
  const isDeployed = (await deploy(site, volume, 'old')) && (await deploy(site, volume, 'new'))
  const seen = isDeployed ? await foundBy(site, `${volume}-new`) : undefined
  if (seen !== undefined && seen !== 'new')
    oracle.report({
      check: 'wrong-version',
      evidence: `${SERVICE} still mounts the ${seen} device`,
    })
  await site.attempt(site.manager, `skein stack rm ${STACK}`)
  await site.attempt(site.manager, `skein volume rm ${STACK}_${volume}`)
  return seen !== undefined
}

/** Edits a directory on a node after a drain has moved it, in a stack of its own. */
export async function editAfterDrain(
  { site, team, oracle }: StepContext,
  drain: () => Promise<boolean>,
): Promise<boolean> {
  const name = `config${team.nextVersion()}`
  const reader = {
    image: `${site.registry}/base:1`,
    stop_grace_period: '1s',
    command: ['sh', '-c', 'echo "$$(cat /config/name) found $$(cat /config/state)"; exec sleep 1d'],
    volumes: [`./${name}:/config`],
  }
  const inProject = async (...lines: readonly string[]): Promise<boolean> => {
    const script = [`mkdir -p /srv/${STACK}/${name} && cd /srv/${STACK}`, ...lines].join('\n')
    return (await site.attempt(site.manager, script)).code === 0
  }
  const isDone =
    (await inProject(
      `echo ${name}-old > ${name}/name && echo initial > ${name}/state`,
      `cat > compose.yaml <<'EOF'\n${stringify({ services: { reader } })}EOF`,
      `skein deploy ${WAIT}`,
    )) &&
    (await drain()) &&
    (await inProject(
      `skein exec ${SERVICE} sh -c 'echo stored > /config/state'`,
      `echo ${name}-new > ${name}/name && skein deploy ${WAIT}`,
    ))
  const seen = isDone ? await foundBy(site, `${name}-new`) : 'stored'
  const evidence = seen ? `the deploy reset ${name}/state` : `${SERVICE} lacks the edit in ${name}`
  if (seen !== 'stored') oracle.report({ check: 'wrong-version', evidence })
  await site.attempt(site.manager, `skein stack rm ${STACK}`)
  await site.attempt(site.manager, `skein volume rm ${STACK}_path-${name}`)
  return isDone
}

async function deploy(site: Site, volume: string, device: string): Promise<boolean> {
  const directory = `/srv/${STACK}/${device}`
  const reader = {
    image: `${site.registry}/base:1`,
    stop_grace_period: '1s',
    command: ['sh', '-c', `echo "${volume}-${device} found $$(cat /data/name)"; exec sleep 1d`],
    volumes: [`${volume}:/data`],
    deploy: { replicas: 2, placement: { constraints: [`node.hostname == ${site.manager.name}`] } },
    'x-skein': { volumes: { [volume]: { shared: true } } },
  }
  const volumes = { [volume]: { driver_opts: { type: 'none', o: 'bind', device: directory } } }
  const lines = [
    `mkdir -p ${directory} && echo ${device} > ${directory}/name && cd /srv/${STACK}`,
    `cat > compose.yaml <<'EOF'\n${stringify({ services: { reader }, volumes })}EOF`,
    `skein deploy ${WAIT}`,
  ]
  return (await site.attempt(site.manager, lines.join('\n'))).code === 0
}

async function foundBy(site: Site, version: string): Promise<string | undefined> {
  let found: string | undefined
  const hasLogged = async (): Promise<boolean> => {
    const { stdout } = await site.attempt(site.manager, `skein service logs ${SERVICE}`)
    found = new RegExp(`\\b${version} found (\\w+)`).exec(stdout)?.[1]
    return found !== undefined
  }
  await waitFor(hasLogged, TIMEOUT_MS, 2_000)
  return found
}
