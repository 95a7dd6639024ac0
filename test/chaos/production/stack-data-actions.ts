// Actions that copy or restore all of a stack's data at once.
import type { StepContext } from './actions.ts'
import { hasData } from './plan.ts'
import { WAIT } from './team.ts'

export async function deployWithCheckpoint(context: StepContext): Promise<boolean> {
  const { team, episode, app } = context
  const apps = team.with(app, { environment: team.nextVersion() })
  return team.deploy(episode, apps, 'laptop', '--checkpoint')
}

/** Ships a version that crashes, and rolls the stack back with its data. */
export async function undoRelease(context: StepContext): Promise<boolean> {
  const { site, team, episode, app } = context
  const good = team.live
  for (const { id } of good) episode.stopped.add(id)
  const bad = team.with(app, { code: team.nextVersion(), flaw: 'crash' })
  await team.deploy(episode, bad, 'laptop', '--checkpoint')
  team.revisions = team.revisions.filter(({ apps }) => !apps.some(each => each.flaw))
  const [checkpoint] = (await site.query(`stack checkpoints ${team.stack}`)) ?? []
  if (checkpoint?.['State'] !== 'ready') return false
  for (const { id } of good) episode.changed.add(id)
  const command = `stack rollback --checkpoint ${checkpoint['ID']} --yes ${WAIT} ${team.stack}`
  const isDone = await team.apply(episode, good, () => team.skein(command))
  if (isDone) recordRestore(context, Date.parse(checkpoint['TakenAt'] ?? ''))
  return isDone
}

export async function backUpStack({ team }: StepContext): Promise<boolean> {
  return (await team.skein(`stack backup --to cluster --keep 100 ${team.stack}`)).code === 0
}

export async function restoreStack(context: StepContext): Promise<boolean> {
  const { site, team, episode, oracle, app } = context
  if (!(await backUpStack(context))) return false
  const [backup] = (await site.query(`stack backups ${team.stack}`)) ?? []
  for (const { id } of team.live.filter(hasData)) {
    episode.changed.add(id)
    episode.moved.add(id)
  }
  const { code, stderr } = await team.skein(`stack restore --yes ${team.stack}`)
  if (code === 0) recordRestore(context, Date.parse(backup?.['CreatedAt'] ?? ''))
  else oracle.report({ check: 'restore-failed', app, evidence: stderr.trim() })
  return code === 0
}

/** An absolute path belongs to its host, so it must keep all of its records. */
function recordRestore({ team, episode }: StepContext, fromMs: number): void {
  for (const { id } of team.live.filter(({ storage }) => storage !== 'absolute'))
    episode.restored.set(id, { fromMs, toMs: Date.now() })
}
