// Actions that back up or restore the volume of one application.
import type { Backup } from './oracle/oracle.ts'
import type { StepContext } from './actions.ts'

export async function restoreSnapshot(
  context: StepContext,
  { snapshot }: { readonly snapshot: 'oldest' | 'newest' },
): Promise<boolean> {
  const { oracle, app } = context
  if (!(await backUp(context))) return false
  const volume = await volumeOf(context)
  const backup = (await oracle.checkBackups(app, volume)).at(snapshot === 'newest' ? 0 : -1)
  return backup !== undefined && restore(context, backup, `--snapshot ${backup.id}`)
}

/** Only what is written between the two restores may be lost. */
export async function undoRestore(context: StepContext): Promise<boolean> {
  const { team, episode, oracle, app } = context
  if (!(await backUp(context))) return false
  const fromMs = Date.now()
  const [backup] = await oracle.checkBackups(app, await volumeOf(context))
  if (!backup || !(await restore(context, backup, `--snapshot ${backup.id}`))) return false
  const [newest] = await setAsideNames(context)
  const { code, stderr } = await team.skein(`volume restore --set-aside ${newest}`)
  if (code === 0) episode.restored.set(app.id, { fromMs, toMs: Date.now() })
  else oracle.report({ check: 'restore-failed', app, evidence: stderr.trim() })
  return code === 0
}

export async function restoreAt(
  context: StepContext,
  { from }: { readonly from: 'cluster' | 'offsite' },
): Promise<boolean> {
  const { team, oracle, app } = context
  if (!(await (from === 'offsite' ? addDestination : backUp)(context))) return false
  const volume = await volumeOf(context)
  if ((await team.skein(`volume backup ${volume} --to ${from}`)).code !== 0) return false
  const [newer, wanted] = await oracle.checkBackups(app, `${volume} --from ${from}`)
  if (!newer || !wanted) return false
  const at = new Date((wanted.atMs + newer.atMs) / 2).toISOString()
  return restore(context, wanted, `--from ${from} --at ${at}`)
}

/** The replaced data is deleted while the restored data is in use. */
export function restoreDiscarding(context: StepContext): Promise<boolean> {
  return restoreNewBackup(context, '--discard-replaced')
}

/** Removing what a restore has set aside must leave the live data alone. */
export async function removeSetAside(context: StepContext): Promise<boolean> {
  if (!(await restoreNewBackup(context, ''))) return false
  const names = await setAsideNames(context)
  return (await context.team.skein(`volume rm ${names.join(' ')}`)).code === 0
}

export async function backUp(context: StepContext): Promise<boolean> {
  const { team, oracle, app } = context
  const volume = await volumeOf(context)
  const settings = app.protection === 'none' ? ' --to cluster --pause --keep 100' : ''
  if ((await team.skein(`volume backup ${volume}${settings}`)).code !== 0) return false
  await oracle.checkBackups(app, volume)
  return true
}

/** Adds nightly backups to a share on the outside host, besides a schedule in the cluster. */
export async function addDestination(context: StepContext): Promise<boolean> {
  const { site, team, oracle, app } = context
  const volume = await volumeOf(context)
  const share = `${site.cluster.lab.client.dir}/offsite`
  if (!(await site.query('backup-target ls'))?.length)
    await site.run(site.manager, `skein backup-target create offsite --to ${share} --stack '*'`)
  const first = app.protection === 'none' ? ['cluster --every 1h --pause --keep 100'] : []
  for (const schedule of [...first, 'offsite --every 24h --keep-within 7d'])
    if ((await team.skein(`volume backup ${volume} --to ${schedule}`)).code !== 0) return false
  const format = '{{range .Backups}}{{.Destination}}={{.Every}} {{end}}'
  const schedules = await site.run(site.manager, `skein volume inspect -f '${format}' ${volume}`)
  if (!/^cluster=\d\w+ offsite=24h/.test(schedules))
    oracle.report({ check: 'schedule-lost', app, evidence: `the schedules are: ${schedules}` })
  await oracle.checkBackups(app, volume)
  await oracle.checkBackups(app, `${volume} --from offsite`)
  return true
}

async function restoreNewBackup(context: StepContext, flags: string): Promise<boolean> {
  if (!(await backUp(context))) return false
  const [backup] = await context.oracle.checkBackups(context.app, await volumeOf(context))
  return backup !== undefined && restore(context, backup, `--snapshot ${backup.id} ${flags}`)
}

/** Returns the set-aside data of the application's volume, newest first. */
async function setAsideNames(context: StepContext): Promise<readonly string[]> {
  const volume = await volumeOf(context)
  return ((await context.site.query('volume ls --set-aside')) ?? [])
    .filter(row => row['From'] === volume)
    .toSorted((a, b) => (b['SetAsideAt'] ?? '').localeCompare(a['SetAsideAt'] ?? ''))
    .map(row => row['Name'] ?? '')
}

/** Restores in place, with flags that must select `backup`. */
async function restore(context: StepContext, backup: Backup, flags: string): Promise<boolean> {
  const { team, episode, oracle, app } = context
  episode.changed.add(app.id)
  episode.moved.add(app.id)
  const { code, stderr } = await team.skein(`volume restore ${await volumeOf(context)} ${flags}`)
  if (code === 0) episode.restored.set(app.id, { fromMs: backup.atMs, toMs: Date.now() })
  if (code !== 0 || !stderr.includes(`snapshot ${backup.id.slice(0, 8)}`))
    oracle.report({ check: 'restore-failed', app, evidence: `${backup.id}: ${stderr.trim()}` })
  return code === 0
}

/** Finds the application's data in `skein volume ls`. */
export async function volumeOf({ site, app }: StepContext): Promise<string> {
  const named = `${app.stack}_${app.id}`
  if (app.storage === 'volume') return named
  const names = ((await site.query('volume ls')) ?? []).map(row => row['Name'] ?? '')
  return names.find(name => name.includes(`${app.id}-data`) && !name.includes('-before-')) ?? named
}
