// Deploys by pushing to a repository on the outside host, to which the stack is linked.
import type { Gitea } from '../../lab/gitea.ts'
import { waitFor } from '../../lab/wait.ts'
import { webhookIn } from '../../support/webhook.ts'
import type { StepContext } from './actions.ts'
import type { Episode } from './oracle/episode.ts'
import { expectedOutcome, type LinkRow, type Push } from './oracle/pushes.ts'
import { type App, type Part, serviceOf } from './plan.ts'
import { HANGING_LINE, passwordOf } from './project.ts'
import type { Site } from './site.ts'
import { needsHost, type Team, WAIT } from './team.ts'

/** How long a commit may take, counted from the end of any fault. */
const OUTCOME_TIMEOUT_MS = 180_000
const POLL_MS = 1_000
const FINAL = ['succeeded', 'rejected', 'failed', 'rolled back']

/** Links a deployed stack, with a webhook for each manager. */
export async function link(site: Site, gitea: Gitea, team: Team, episode: Episode): Promise<void> {
  const { stack } = team
  const repository = await gitea.createRepository(stack)
  const settings = [
    `remote add gitea ${repository.url}`,
    `config http.extraHeader 'Authorization: token ${gitea.adminToken}'`,
    `config http.sslCAInfo ${gitea.caFile}`,
  ]
  await site.run(site.laptop, settings.map(each => `git -C ~/${stack}.git ${each}`).join('\n'))
  team.link = { repository, goodCommit: await upload(site, team) }
  const access = `--role ${await team.sufficientRole()} --token-file - --ca-file ${gitea.caFile}`
  const command = `skein git link ${stack} ${repository.url} ${access} --status gitea ${WAIT}`
  const token = await gitea.createToken()
  let output = ''
  await team.deployWithBuilds(episode, team.live, async () => {
    const { code, stdout, stderr } = await site.attempt(site.manager, `echo ${token} | ${command}`)
    output = stdout
    if (code === 0) return true
    // The dry run that chose the role does not build, which may need the permission too.
    if (!needsHost(stdout + stderr)) throw new Error(`cannot link ${stack}: ${stderr}`)
    await site.run(site.manager, `skein git link ${stack} --role admin ${WAIT}`)
    return true
  })
  for (const { address } of site.nodes) await repository.addWebhook(...webhookIn(output, address))
}

export async function push(
  context: StepContext,
  { part, crashes }: { readonly part: Part; readonly crashes: boolean },
): Promise<boolean> {
  const { site, team, episode, app } = context
  const changed = (): readonly App[] => team.with(app, { [part]: team.nextVersion() })
  const isCalmBuild = episode.step?.do === 'push' && part === 'code' && app.image === 'built'
  if (!crashes && isCalmBuild && !(await cancelBuild(context))) return false
  if (!crashes) return pushVersion(context, changed())
  // A rollback is only predictable if the stack runs a commit.
  const before = await rowOf(site, team)
  const runsCommit = before?.Deployed === team.link?.goodCommit && !before?.ChangedByHand
  if (!runsCommit && !(await pushVersion(context, changed()))) return false
  episode.crashed.add(app.id)
  // Skein can protect the remaining replicas only from a flaw that it can detect.
  if (app.replicas === 1 || !app.hasHealthCheck) episode.stopped.add(app.id)
  return pushVersion(context, team.with(app, { code: team.nextVersion(), flaw: 'crash' }))
}

/**
 * Pushes a commit whose build hangs, and cancels it. Otherwise the next commit would never deploy.
 * @returns whether the log showed the build's last line, and the command succeeded
 */
async function cancelBuild({ site, team, app }: StepContext): Promise<boolean> {
  if ((await rowOf(site, team))?.Outcome === 'paused') return true
  await team.commit(team.with(app, { buildHangs: true }))
  const commit = await upload(site, team)
  const hanging = new RegExp(`commit ${commit.slice(0, 7)}[^]*${HANGING_LINE}$`, 'm')
  const isShown = async (): Promise<boolean> =>
    hanging.test(await site.cluster.run(site.manager, 'git', 'logs', team.stack))
  await waitFor(isShown, OUTCOME_TIMEOUT_MS, POLL_MS)
  const wasShown = await isShown()
  return (await team.skein(`git sync --cancel ${team.stack}`)).code === 0 && wasShown
}

/** Returns to the commit before a push, and sets and removes a variable, which must keep it. */
export async function syncCommit(context: StepContext): Promise<boolean> {
  const { site, team, episode, oracle, app } = context
  const { link, stack } = team
  const change = { part: 'environment', crashes: false } as const
  if (!link || !(await push(context, change))) return false
  const [commit, apps] = [link.goodCommit, team.live]
  if (!(await push(context, change))) return false
  const entry = `${passwordOf(app)}=rotated`
  const run = (command: string) => site.attempt(site.manager, `skein ${command}`)
  const sync = () => team.skein(`git sync ${stack} --commit ${commit.slice(0, 7)} ${WAIT}`)
  if (!(await team.apply(episode, apps, sync))) return false
  link.goodCommit = commit
  const earlier = [...team.revisions]
  for (const flag of [`--env ${entry}`, `--env-rm ${passwordOf(app)}`]) {
    // The model of an application lacks the variable, so no rollback may return to it.
    team.revisions = [...earlier]
    if (!(await team.apply(episode, apps, () => run(`git link ${stack} ${flag} ${WAIT}`))))
      return false
    const spec = await run(`service inspect --format '{{json .Spec}}' ${serviceOf(app)}`)
    const isSet = spec.stdout.includes(entry)
    const deployed = (await rowOf(site, team))?.Deployed
    const evidence = `after ${flag} at ${commit}, ${deployed} runs ${isSet ? 'with' : 'without'} it`
    if (deployed !== commit || isSet !== flag.includes(entry))
      oracle.report({ check: 'wrong-version', app, evidence })
  }
  return true
}

/** @returns whether the commit had the expected outcome */
async function pushVersion(context: StepContext, apps: readonly App[]): Promise<boolean> {
  const { site, team, episode, oracle, app } = context
  const { link } = team
  if (!link) throw new Error(`${team.stack} is not linked`)
  const crashes = apps.some(({ flaw }) => flaw)
  let isExpected = false
  await team.deployWithBuilds(episode, apps, async () => {
    const wasPaused = (await rowOf(site, team))?.Outcome === 'paused'
    const atMs = Date.now()
    const commit = await upload(site, team)
    const pushed = { app, commit, crashes, atMs, goodCommit: crashes ? link.goodCommit : commit }
    isExpected = (await outcomeOf(context, pushed, wasPaused)) === expectedOutcome(pushed)
    // A fault may make any deploy fail. The user then pushes again.
    if (!isExpected && (episode.fault?.toMs ?? 0) > atMs) return false
    await waitFor(() => episode.fault?.toMs !== Infinity, OUTCOME_TIMEOUT_MS, POLL_MS)
    await oracle.checkPush(pushed, async () => ({
      link: await rowOf(site, team),
      status: (await link.repository.statuses(commit)).at(-1)?.status,
    }))
    if (isExpected) link.goodCommit = pushed.goodCommit
    return isExpected && !crashes
  })
  return isExpected
}

/**
 * Waits for the end of a commit's attempt. Resumes a link that an earlier step has paused, and has
 * an administrator change the link's role if the commit changes a service with host paths.
 */
async function outcomeOf(
  { site, team, episode }: StepContext,
  { app, commit, atMs }: Push,
  wasPaused: boolean,
): Promise<string | undefined> {
  let outcome: string | undefined
  const isOver = async (): Promise<boolean> => {
    const row = await rowOf(site, team)
    if (wasPaused && row?.Outcome === 'paused') await team.skein(`git resume ${team.stack}`)
    if (row?.Attempted === commit && needsHost(row.Message) && !episode.denied.has(app.id)) {
      episode.denied.add(app.id)
      await site.attempt(site.manager, `skein git link ${team.stack} --role admin ${WAIT}`)
      return false
    }
    if (row?.Attempted === commit && FINAL.includes(row.Outcome)) outcome = row.Outcome
    const endMs = Math.max(atMs, episode.fault?.toMs ?? 0) + OUTCOME_TIMEOUT_MS
    return outcome !== undefined || Date.now() > endMs
  }
  await waitFor(isOver, 3 * OUTCOME_TIMEOUT_MS, POLL_MS)
  site.note(`commit ${commit.slice(0, 7)}: ${outcome ?? 'no outcome'}`)
  if (outcome !== 'succeeded') await team.skein(`git logs ${team.stack}`)
  return outcome
}

/** Pushes the team's latest commit. @returns its ID */
function upload(site: Site, { stack }: Team): Promise<string> {
  const git = `env -u GIT_SSL_CAINFO git -C ~/${stack}.git`
  return site.run(site.laptop, `${git} push -q gitea main && ${git} rev-parse main`)
}

async function rowOf(site: Site, { stack }: Team): Promise<LinkRow | undefined> {
  return (await site.query<LinkRow>('git ls'))?.find(row => row.Stack === stack)
}
