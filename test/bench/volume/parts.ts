// The measurements of one site. Each runs once, because it takes minutes at the larger size.
import { runOk } from '../../lab/run.ts'
import { until } from '../../support/cluster.ts'
import type { Row } from '../report.ts'
import { costVsPeer, MARGIN } from '../targets.ts'
import { type Site, STACK, VOLUME } from './site.ts'

type AddRow = (row: Row) => void

const RESTIC = 'RESTIC_PASSWORD=skein restic --quiet --no-cache --repo /srv/plain'
/** The recorded ratios to restic. Without reflinks, changed files are read and uploaded twice. */
const RATIOS = { backup: 1.72, reflinkBackup: 1.38, restore: 1.3 }
const MAX_CLONE_PAUSE_S = 1
const MAX_UNDO_S = 10
const MAX_CLONE_START_S = 5

/** Compares a first backup with `--pause`, and its restore, with restic on the same host. */
export async function measureBackup(site: Site, add: AddRow): Promise<void> {
  const compared = async (
    what: string,
    ratio: number,
    plain: string,
    ...args: readonly string[]
  ) => {
    const peer = [await secondsOf(() => site.inVolume(plain))]
    await site.inVolume('rm -rf ../plain')
    const skein = [await secondsOf(() => site.skein('volume', ...args))]
    add({ what, unit: 's', skein, peer, target: costVsPeer(ratio, MARGIN.inTurns) })
  }
  const backUp = `${RESTIC} init; ${RESTIC} backup .; ${RESTIC} check --read-data`
  const ratio = site.hasReflinks ? RATIOS.reflinkBackup : RATIOS.backup
  await compared('first backup', ratio, backUp, 'backup', VOLUME, '--to', '/srv/skein', '--pause')
  add(await pauseRow(site, 'pause for the first backup'))
  const restore = `${RESTIC} restore latest --verify --target ../plain`
  await compared(
    'restore',
    RATIOS.restore,
    restore,
    'restore',
    VOLUME,
    '--as',
    'copy',
    '--to',
    site.home.name,
  )
  await site.requireIntact('copy')
  await site.skein('volume', 'rm', 'copy')
  await site.inVolume('rm -r /srv/plain /srv/skein')
}

/** The application's own start is that of a plain container on the same engine. */
export async function measureClone(site: Site, add: AddRow): Promise<void> {
  const own = await secondsOf(async () => {
    await site.runWithoutSkein('plain')
    await site.untilContainerServes('plain')
  })
  await site.home.docker('rm', '--force', 'plain')
  add(timeRow("the application's own start", own))
  const seconds = await secondsUntil(
    () => site.untilContainerServes('trial_web'),
    () => site.skein('stack', 'clone', STACK, 'trial'),
  )
  const limit = Number((MAX_CLONE_START_S + own).toFixed(2))
  add(timeRow('start a sealed copy', seconds, site.hasReflinks ? limit : undefined))
  await site.requireIntact('trial_data')
  await site.skein('stack', 'rm', 'trial')
}

export async function measureUndo(site: Site, add: AddRow): Promise<void> {
  const deploying = await secondsOf(() => site.deploy(2, '--detach'))
  add(timeRow('deploy, up to the end of its checkpoint', deploying))
  const [checkpoint] = await site.cluster.rows(site.manager, 'stack', 'checkpoints', STACK)
  add(timeRow('pause for the checkpoint', Number(checkpoint?.['PausedMs']) / 1_000))
  const isDamaged = async () => (await site.inVolume('ls')).includes('damaged')
  await until(isDamaged, 30_000, () => site.skein('status'))
  const seconds = await secondsUntilServing(
    site,
    'stack',
    'rollback',
    '--with-data',
    '--yes',
    STACK,
  )
  add(timeRow('undo a release', seconds, MAX_UNDO_S))
  await site.requireIntact()
}

/** Leaves out the time for which a failover policy waits, which is a setting. */
export async function measureFailover(site: Site, add: AddRow): Promise<void> {
  const schedule = ['--to', 'cluster', '--every', '24h', '--pause']
  const backingUp = await secondsOf(() => site.skein('volume', 'backup', VOLUME, ...schedule))
  add(timeRow('first backup to another node', backingUp))
  add(await pauseRow(site, 'pause for that backup'))
  await site.home.kill()
  const isDown = async () => /h2 +Down/.test(await site.cluster.run(site.manager, 'node', 'ls'))
  await until(isDown, 30_000, () => 'h2 is not down')
  const seconds = await secondsUntilServing(site, 'volume', 'failover', '--force', VOLUME)
  add(timeRow('failover, after the wait', seconds))
  await site.requireIntact(VOLUME, site.manager)
}

async function pauseRow(site: Site, what: string): Promise<Row> {
  const inspected = await site.cluster.run(site.manager, 'volume', 'inspect', VOLUME)
  const seconds = Number(/"PausedMs": (\d+)/.exec(inspected)?.[1]) / 1_000
  return timeRow(what, seconds, site.hasReflinks ? MAX_CLONE_PAUSE_S : undefined)
}

/** @param limit is shown in the place of a peer's result */
function timeRow(what: string, seconds: number, limit?: number): Row {
  const row = { what, unit: 's', skein: [seconds], peer: [] } as const
  if (limit === undefined) return row
  return { ...row, what: `${what}, against ${limit} s`, peer: [limit], target: costVsPeer(1, 1) }
}

function secondsUntilServing(site: Site, ...args: readonly string[]): Promise<number> {
  return secondsUntil(
    () => site.untilServing(),
    () => site.skein(...args),
  )
}

/** A command may keep watching the tasks after they have begun to serve. */
async function secondsUntil(
  untilServing: () => Promise<void>,
  run: () => Promise<unknown>,
): Promise<number> {
  let command: Promise<unknown> = Promise.resolve()
  const seconds = await secondsOf(() => {
    command = run()
    const serving = untilServing()
    return Promise.race([serving, command.then(() => serving)])
  })
  await command
  return seconds
}

/** Flushes all disks first, so that no measurement pays for the writes of an earlier one. */
async function secondsOf(act: () => Promise<unknown>): Promise<number> {
  await runOk(['sync'], { timeoutMs: 600_000 })
  const startMs = performance.now()
  await act()
  return (performance.now() - startMs) / 1_000
}
