// The actions in which Skein starts or stops replicas because of a policy that a user has set.
import { waitFor } from '../../lab/wait.ts'
import type { StepContext } from './actions.ts'
import { isHealthy } from './oracle/containers.ts'
import { type App, BATCH, hostNameOf, NODES, serviceOf } from './plan.ts'
import { REQUESTS_PER_REPLICA } from './project.ts'
import { WAIT } from './team.ts'

const SCALE_TIMEOUT_MS = 60_000

/** Turns autoscaling on, causes a rush, deploys again during it, and returns to a fixed count. */
export async function autoscale(context: StepContext): Promise<boolean> {
  const { team, episode, oracle, app } = context
  const most = app.replicas + 2
  const scaling = team.with(app, { autoscaleTo: most })
  const original = oracle.containers.running(app.id)
  if (!(await team.deploy(episode, scaling, 'laptop'))) return false
  const revision = await latestRevision(context)
  const healthy = (): number => oracle.containers.running(app.id).filter(isHealthy).length
  const report = (evidence: string): void => oracle.report({ check: 'not-scaled', app, evidence })
  await duringRush(context, 2 * most * REQUESTS_PER_REPLICA, async () => {
    if (!(await waitFor(() => healthy() === most, SCALE_TIMEOUT_MS, 200)))
      return report(`${healthy()} of at most ${most} replicas run after a minute of rush`)
    if ((await latestRevision(context)) !== revision) report('scaling added a revision')
    const scaled = oracle.containers.running(app.id)
    await team.deploy(episode, scaling, 'laptop')
    for (const { name, alive } of new Set([...original, ...scaled]))
      if (alive.toMs < Infinity)
        oracle.report({ check: 'container-stopped', app, evidence: `${name} stopped in the rush` })
  })
  const scale = `service scale ${WAIT} ${serviceOf(app)}=${app.replicas}`
  if ((await team.skein(scale)).code !== 0) return false
  const fixed = team.live.map(each => (each.id === app.id ? app : each))
  return team.deploy(episode, fixed, 'laptop')
}

/** Deploys a version with a priority and a reservation, while batch work reserves every CPU. */
export async function evict({ site, team, episode, oracle, app }: StepContext): Promise<boolean> {
  const admin = (command: string): Promise<string> => site.run(site.manager, `skein ${command}`)
  const deploy = (apps: readonly App[]): Promise<boolean> => team.deploy(episode, apps, 'laptop')
  const plain = team.live
  const cpus = Number(await admin(`node inspect -f '{{.Description.Resources.NanoCPUs}}' h1`)) / 1e9
  await admin(`role update --max-priority 10 ${team.stack}`)
  await admin(
    `service create ${WAIT} --name ${BATCH} --replicas ${NODES.length} --reserve-cpu ${cpus} --init ${site.registry}/base:1 sleep 9999`,
  )
  const isDeployed = await deploy(team.with(app, { priority: 10 }))
  const batch = (await site.query('service ls'))?.find(row => row['Name'] === BATCH)
  const evidence = `the deploy of ${serviceOf(app)} left ${BATCH} at ${batch?.['Replicas']}`
  const evicted = NODES.length - Number.parseInt(batch?.['Replicas'] ?? '', 10)
  if (!isDeployed || !(evicted >= 1 && evicted <= app.replicas))
    oracle.report({ check: 'wrong-eviction', app, evidence })
  await admin(`service rm ${BATCH}`)
  return (await deploy(plain)) && isDeployed
}

async function latestRevision({ site, app }: StepContext): Promise<string | undefined> {
  return (await site.query(`service history ${serviceOf(app)}`))?.[0]?.['Revision']
}

/** Keeps slow requests in flight from the laptop until `work` has finished. */
async function duringRush(
  { site, oracle, app }: StepContext,
  clients: number,
  work: () => Promise<void>,
): Promise<void> {
  const host = hostNameOf(app)
  const curl = `curl -fksS -m 20 --resolve ${host}:443:${site.manager.address} https://${host}/cgi-bin/slow`
  await site.run(site.laptop, 'touch ~/rush')
  const rush = site.attempt(
    site.laptop,
    `for n in $(seq ${clients}); do while [ -e ~/rush ]; do ${curl} > /dev/null || sleep 1; done & done; wait`,
  )
  try {
    await work()
  } finally {
    await site.run(site.laptop, 'rm ~/rush')
  }
  const { stderr } = await rush
  if (stderr !== '') oracle.report({ check: 'request-failed', app, evidence: stderr.slice(0, 600) })
}
