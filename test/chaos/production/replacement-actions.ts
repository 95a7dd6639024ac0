// The actions after which a healthy container must keep running until its successor is ready.
import { setTimeout as sleep } from 'node:timers/promises'
import type { StepContext } from './actions.ts'
import { containerPortOf, hasData, hostNameOf, NODES, serviceOf } from './plan.ts'
import { WAIT } from './team.ts'

const UNNOTICED_SECONDS = 20

/** Updates a service to an image that does not exist, and rolls it back. */
export async function mistypeImage({ site, team, app }: StepContext): Promise<boolean> {
  const service = serviceOf(app)
  const image = `${site.registry}/base:lastest`
  const { code } = await team.skein(
    `service update --timeout ${UNNOTICED_SECONDS}s --image ${image} ${service}`,
  )
  // The update may have been rejected, or rolled back automatically.
  const format = '{{.Spec.TaskTemplate.ContainerSpec.Image}}'
  const current = await site.run(site.manager, `skein service inspect -f '${format}' ${service}`)
  if (!current.includes(image)) return code !== 0
  return (await team.skein(`service rollback ${WAIT} ${service}`)).code === 0 && code !== 0
}

/** Points a route to a port on which nothing listens, and corrects it. */
export async function mistypePort({ team, episode, app }: StepContext): Promise<boolean> {
  const route = async (port: number, wait: string): Promise<boolean> => {
    const flag = `--route-add ${hostNameOf(app)}:${port}`
    return (await team.skein(`service update ${wait} ${flag} ${serviceOf(app)}`)).code === 0
  }
  episode.changed.add(app.id)
  const isAccepted = await route(8808, `--timeout ${UNNOTICED_SECONDS}s`)
  return (await route(containerPortOf(app), WAIT)) && !isAccepted
}

/** Moves a route to a new service that crashes, and moves it back. No request may fail. */
export async function moveRoute({ team, episode, app }: StepContext): Promise<boolean> {
  const [apps, moved] = [team.live, team.with(app, { isRouteMoved: true })]
  const isAccepted = await team.deploy(episode, moved, 'laptop', `--timeout ${UNNOTICED_SECONDS}s`)
  await sleep(UNNOTICED_SECONDS * 1_000)
  return (await team.deploy(episode, apps, 'laptop', '--prune')) && !isAccepted
}

/** Gives the path that stores records to a new service that crashes. No request may fail. */
export async function splitPath({ site, team, app }: StepContext): Promise<boolean> {
  const name = `${serviceOf(app)}-api`
  const flags = `--detach --name ${name} --label com.docker.stack.namespace=${app.stack} --route ${hostNameOf(app)}/cgi-bin:${containerPortOf(app)}`
  const { code } = await team.skein(
    `service create ${flags} --entrypoint false ${site.registry}/base:1`,
  )
  await sleep(UNNOTICED_SECONDS * 1_000)
  return code === 0 && (await team.skein(`service rm ${name}`)).code === 0
}

/** Adds a replica and removes it. No second server may start, on the same data or on none. */
export async function scaleDatabase({ team, app }: StepContext): Promise<boolean> {
  await team.skein(`service scale --timeout ${UNNOTICED_SECONDS}s ${serviceOf(app)}=2`)
  return (await team.skein(`service scale ${WAIT} ${serviceOf(app)}=1`)).code === 0
}

/**
 * Makes a service require a label that every node has, and removes it from a node that runs the
 * service. A container whose data is on that node has nowhere to go.
 */
export async function removeLabel(context: StepContext): Promise<boolean> {
  const { site, team, episode, oracle, app } = context
  const constrain = async (change: 'add' | 'rm'): Promise<boolean> => {
    const flag = `--constraint-${change} node.labels.tier==front`
    return (await team.skein(`service update ${WAIT} ${flag} ${serviceOf(app)}`)).code === 0
  }
  for (const node of NODES)
    await site.run(site.manager, `skein node update --label-add tier=front ${node}`)
  if (!(await constrain('add'))) return false
  const node = oracle.containers.nodeOf(app.id)
  const old = oracle.containers.running(app.id).filter(container => container.node === node)
  episode.unlabelled = node
  await site.run(site.manager, `skein node update --label-rm tier ${node}`)
  if (hasData(app)) await sleep(UNNOTICED_SECONDS * 1_000)
  else if (!(await oracle.containers.untilStopped(old))) {
    const evidence = `${serviceOf(app)} still runs on ${node}, which lacks the required label`
    oracle.report({ check: 'constraint-ignored', app, evidence })
  }
  return constrain('rm')
}
