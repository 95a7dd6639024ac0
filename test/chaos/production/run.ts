// The production scenario: two teams use a cluster while faults occur, and an oracle checks the
// five promises. @see docs/contributing/production-scenario.md
import { type Receiver, startReceiver } from '../../lab/alerts/receiver.ts'
import { testedEngines } from '../../lab/engine-build.ts'
import { Gitea } from '../../lab/gitea.ts'
import { Lab } from '../../lab/lab.ts'
import { postgresPath } from '../postgres.ts'
import { perform, type SharedContext } from './actions.ts'
import { inject } from './faults.ts'
import { deployGroup } from './group-actions.ts'
import type { Alert } from './oracle/alerts.ts'
import { Episode } from './oracle/episode.ts'
import { Oracle } from './oracle/oracle.ts'
import { type App, isFault, isPush, NODES, type Plan, STACKS, type Step } from './plan.ts'
import { absolutePathOf } from './project.ts'
import { link } from './push-actions.ts'
import { describeFinding, type ProductionReport, saveEvidence, shortfallsOf } from './report.ts'
import { Site } from './site.ts'
import { Team } from './team.ts'

const PRODUCTION_PACKAGES = [
  'docker-registry',
  'e2fsprogs',
  'git',
  'postgresql',
  'restic',
  'rsync',
] as const

const ALERTS_PATH = '/alerts'

export interface ProductionOptions {
  readonly lab: string
  readonly subnet?: string
  /** Whether to leave the lab running if the run fails. */
  readonly keep?: boolean
  readonly log: (line: string) => void
}

/** @throws if the lab cannot be created. Failures of the cluster are returned in the report. */
export async function runProduction(
  plan: Plan,
  options: ProductionOptions,
): Promise<ProductionReport> {
  const { lab: name, subnet, log } = options
  const [bin = ''] = (await postgresPath(PRODUCTION_PACKAGES, log)).split(':')
  await (await Lab.attach(name).catch(() => undefined))?.down()
  const machines = { hosts: NODES.length + 1, engine: testedEngines(), engineDiskMiB: 4096 }
  const lab = await Lab.up({ ...machines, name, images: false, ...(subnet && { subnet }) })
  let isKept = false
  let receiver: Receiver | undefined
  try {
    const site = await Site.up(lab, bin)
    receiver = await startReceiver(lab.client)
    await site.sendAlertsTo(receiver.url + ALERTS_PATH)
    const report = await play(plan, site, receiver, options)
    if (report.failures.length === 0) return report
    isKept = options.keep === true
    return { ...report, evidenceDir: await saveEvidence(plan, report, site) }
  } finally {
    await receiver?.stop()
    if (!isKept) await lab.down()
  }
}

async function play(
  plan: Plan,
  site: Site,
  receiver: Receiver,
  { log }: ProductionOptions,
): Promise<ProductionReport> {
  const teams = STACKS.filter(stack => plan.apps.some(app => app.stack === stack)).map(
    stack => new Team(site, stack, plan.stacks[stack].isGit),
  )
  const apps = (): readonly App[] => teams.flatMap(team => team.live)
  const clients = { outside: site.cluster.lab.client, nodes: site.nodes, apps }
  const alerts = (): readonly Alert[] => receiver.alerts(ALERTS_PATH)
  const oracle = new Oracle(clients, command => site.query(command), alerts)
  const failures: string[] = []
  const outcomes: { step: Step; isDone: boolean }[] = []
  let played = 0
  try {
    for (const [number, step] of [undefined, ...plan.steps].entries()) {
      played = number
      const title = `step ${number}: ${step ? JSON.stringify(step) : 'first deploy'}`
      site.note(title)
      log(title)
      const journalStart = site.journal.length
      const episode = new Episode(step, apps(), Date.now())
      if (step) outcomes.push({ step, isDone: await take(step, teams, { site, episode, oracle }) })
      else await deployAll(plan, teams, { site, episode, oracle })
      const violations = await oracle.judge(episode)
      const seconds = Math.round((Date.now() - episode.fromMs) / 1_000)
      const failed = oracle.clients.requests.filter(r => r.error && r.toMs >= episode.fromMs).length
      const outcome = outcomes.at(-1)?.isDone === false ? 'rejected' : 'done'
      log(`  ${seconds} s, ${outcome}; ${failed} requests failed, including permitted failures`)
      for (const { atMs, state, name, message } of alerts())
        if (atMs >= episode.fromMs) log(`  alert ${state}: ${name} ${message}`)
      if (outcome === 'rejected') log(site.journal.slice(journalStart).join('\n'))
      failures.push(...violations.map(violation => describeFinding(number, violation)))
      if (failures.length > 0) break
    }
  } catch (error) {
    failures.push(`step ${played} could not be completed: ${(error as Error).message}`)
  } finally {
    await oracle.stop()
  }
  const { verified, connections } = oracle
  const { requests } = oracle.clients
  const activity = { outcomes, requests, verified, connections, alerts: alerts() }
  if (failures.length === 0) failures.push(...shortfallsOf(plan, activity))
  const containers = oracle.containers.all
  return { ...activity, containers, played, failures, journal: site.journal }
}

async function deployAll(plan: Plan, teams: readonly Team[], shared: SharedContext): Promise<void> {
  const { site, episode, oracle } = shared
  for (const app of plan.apps.filter(({ storage }) => storage === 'absolute'))
    await site.run(site.cluster.lab.host('h3'), `install -d -o 2000 ${absolutePathOf(app)}`)
  const deploys = teams.map(team => {
    const apps = plan.apps.filter(({ stack }) => stack === team.stack)
    return team.deploy(episode, apps, plan.stacks[team.stack].from)
  })
  if (plan.hasGroup) deploys.push(deployGroup(shared))
  if ((await Promise.all(deploys)).includes(false)) throw new Error('the first deploy failed')
  if (plan.apps.some(app => app.hasRoute))
    oracle.clients.ca = await site.run(site.manager, 'skein certificate authority')
  const pushed = plan.steps.filter(isPush).map(({ app }) => app)
  const linked = teams.filter(team => team.live.some(({ id }) => pushed.includes(id)))
  if (linked.length === 0) return
  const gitea = await Gitea.start(site.cluster.lab.client)
  for (const team of linked) await link(site, gitea, team, episode)
}

function take(step: Step, teams: readonly Team[], shared: SharedContext): Promise<boolean> {
  for (const team of teams) {
    const app = team.live.find(({ id }) => id === step.app)
    if (!app) continue
    const context = { ...shared, team, app }
    return isFault(step) ? inject(step, context) : perform(step, context)
  }
  throw new Error(`${step.app} is not deployed`)
}
