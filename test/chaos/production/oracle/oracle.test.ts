// Goal: the oracle reports each broken promise, and accepts only the promises' stated exceptions.
// Method: pass written-out observations to the checks. Times are in seconds.
import { readdirSync, readFileSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import t from 'tap'
import type { App, FaultName } from '../plan.ts'
import { type Alert, checkCauses, checkOutages } from './alerts.ts'
import { checkRecords, checkWriters } from './data.ts'
import { type Container, Episode, type Request, type Violation } from './episode.ts'
import { checkMemberStops, GroupOracle } from './group.ts'
import { checkHealthyWork } from './healthy-work.ts'
import { checkPush, type LinkRow, type PushReports } from './pushes.ts'
import { checkRequests } from './requests.ts'
import { checkReports, type Query } from './status.ts'

const DB = {
  id: 'db',
  stack: 'shop',
  name: 'db',
  program: 'postgres',
  storage: 'volume',
  protection: 'none',
  replicas: 1,
} as App
const WEB: App = { ...DB, program: 'web', storage: 'none', replicas: 3 }

const period = (from: number, to: number) => ({ fromMs: from * 1_000, toMs: to * 1_000 })
const checksOf = (violations: readonly Violation[]) => violations.map(({ check }) => check)

function container(node: string, from = 0, to = Infinity): Container {
  return { app: 'db', node, alive: period(from, to), healthy: [period(from, to)] } as Container
}

function failure(at: number, rest: Partial<Request> = {}): Request {
  return { app: 'db', node: 'h1', via: 'port', error: 'refused', ...period(at, at), ...rest }
}

/** A step that begins at second 100, optionally with a fault on h3. */
function episode(kind?: FaultName, to = 160): Episode {
  const result = new Episode(undefined, [], 100_000)
  if (kind)
    result.fault = { kind, node: 'h3', peer: 'h2', revertedMs: to * 1_000, ...period(100, to) }
  return result
}

t.test('a group loses one member at a time', async t => {
  const member = (n: number, from = 0, to = Infinity) => ({
    ...container(`h${n}`, from, to),
    app: `member${n}`,
  })
  const stops = (step: Episode, at: number, isUpdate = true) => {
    if (isUpdate) step.changed.add('member1').add('member3')
    const all = [member(1, 0, at), member(2), member(3, 0, 101), member(3, 170)]
    return [...new Set(checksOf(checkMemberStops(step, all)))]
  }
  t.strictSame(stops(episode(), 175), [])
  t.strictSame(stops(episode(), 101), ['members-stopped'], 'at the same moment')
  t.strictSame(stops(episode(), 105), ['members-stopped'])
  t.strictSame(stops(episode('reboot'), 105), [], 'before the fault was noticed')
  t.strictSame(stops(episode('reboot'), 140), ['members-stopped'])
  t.strictSame(stops(episode(), 175, false), ['container-stopped'])

  const lost = (n: number, step: Episode, records: string) => {
    const [group, running] = [new GroupOracle(), [{ ...member(n), node: 'h3' }]]
    group.checkData(episode(), running, () => 'a')
    return checksOf(group.checkData(step, running, () => records))
  }
  t.strictSame(lost(3, episode(), 'ab'), [])
  t.strictSame(lost(3, episode(), 'b'), ['records-lost'])
  t.strictSame(lost(3, episode('power-cut'), 'b'), [], 'preferred locality')
  t.strictSame(lost(1, episode('power-cut'), 'b'), ['records-lost'])
})

t.test('data is kept', async t => {
  const lost = (app: App, step: Episode, at: number, events: Record<string, string>[] = []) =>
    checksOf(checkRecords(app, step, [[7, at * 1_000]], events))
  t.strictSame(lost(DB, episode(), 50), ['records-lost'])

  const restore = episode()
  restore.restored.set('db', period(60, 110))
  t.strictSame(lost(DB, restore, 70), [], 'written after the restored backup')
  t.strictSame(lost(DB, restore, 50), ['records-lost'], 'written before the backup')
  t.strictSame(lost(DB, restore, 120), ['records-lost'], 'written after the restore')

  const guarded: App = { ...DB, protection: 'failover' }
  const event = { Action: 'failover', Name: 'shop_db', Cause: 'backup from 1970-01-01T00:01:00Z;' }
  t.strictSame(lost(guarded, episode('power-cut'), 70, [event]), [])
  t.strictSame(lost(guarded, episode('power-cut'), 50, [event]), ['records-lost'])
  t.strictSame(lost(guarded, episode('power-cut'), 70), ['records-lost'], 'without an event')

  const inImage: App = { ...DB, storage: 'image' }
  const reported = [{ Action: 'volume-lost', Service: 'shop_db' }]
  t.strictSame(lost(inImage, episode('power-cut'), 50, reported), ['records-lost'])
  t.strictSame(lost(inImage, episode(), 50, reported), ['records-lost'], 'its node was available')

  const writers = (app: App, stop: number) =>
    checksOf(checkWriters(app, episode(), [container('h1', 0, stop), container('h2', 110)], 2e5))
  t.strictSame(writers(DB, 115), ['second-writer'])
  t.strictSame(writers(DB, 110), [])
  t.strictSame(writers({ ...WEB, storage: 'relative' }, 115), [], 'declared replicas')
  const uploads: App = { ...WEB, storage: 'volume', hasHealthCheck: true, hasRoute: true }
  const onOneNode = (app: App) =>
    checksOf(checkWriters(app, episode(), [container('h1', 0, 115), container('h1', 110)], 2e5))
  t.strictSame(onOneNode(uploads), [], 'declared versions')
  t.strictSame(onOneNode({ ...uploads, hasRoute: false }), ['second-writer'])
  t.strictSame(writers(uploads, 115), ['second-writer'], 'on two copies')
})

t.test('healthy work is left alone', async t => {
  const stopped = (app: App, step: Episode, ...others: Container[]) =>
    checksOf(checkHealthyWork(app, step, [container('h3', 0, 130), ...others]))
  const pause = episode('network-pause', 105)
  t.strictSame(stopped(DB, episode()), ['container-stopped'])
  t.strictSame(stopped(DB, pause, container('h3', 131)), ['container-stopped'])
  t.strictSame(stopped(WEB, pause, container('h1', 104)), [], 'a replacement has taken over')
  t.strictSame(stopped(DB, episode('power-cut')), [])
  t.strictSame(stopped({ ...DB, protection: 'failover' }, pause), ['container-stopped'])
  t.strictSame(stopped({ ...DB, protection: 'failover' }, episode('network-pause')), [], 'a fence')
  const edit = episode()
  edit.changed.add('db')
  t.strictSame(stopped(DB, edit), [])
})

t.test('requests are served', async t => {
  const fails = (app: App, step: Episode, request: Request, ...containers: Container[]) =>
    checkRequests(app, step, [request], containers).length > 0
  t.ok(fails(DB, episode('daemon-stopped'), failure(120), container('h3')))
  t.notOk(fails(DB, episode('daemon-stopped'), failure(103), container('h3')), 'first seconds')
  t.ok(fails(DB, episode('link-cut'), failure(120), container('h3')))
  t.notOk(fails(DB, episode('link-cut'), failure(120, { node: 'h2' }), container('h3')))
  t.notOk(fails(WEB, episode('overlay-blocked'), failure(120), container('h3')))
  t.ok(fails(WEB, episode('overlay-blocked'), failure(120), container('h3'), container('h2')))
  t.ok(fails(WEB, episode('quorum-lost'), failure(120, { node: 'h3' }), container('h3')))

  const restart = episode('daemon-killed')
  t.ok(fails(DB, restart, failure(99), container('h3')), 'before the fault')
  restart.changed.add('db')
  t.notOk(fails(DB, restart, failure(99), container('h3')), 'a sole replica was being stopped')
  t.ok(fails(WEB, restart, failure(99), container('h3')))
  t.ok(fails(DB, restart, failure(120, { node: 'h3' }), container('h3')), 'without a daemon')

  const update = [container('h1', 0, 119), container('h1', 127)]
  t.ok(fails(WEB, episode(), failure(120), ...update), 'a planned change')
  t.notOk(fails(DB, episode(), failure(120), ...update), 'a sole replica without a route')
  t.ok(fails(DB, episode(), failure(120, { via: 'route' }), ...update), 'not held by the route')
  t.notOk(fails(DB, episode(), failure(120, { via: 'route', toMs: 125_000 }), ...update))
})

t.test('a bad release may fail requests for less than 30 s', async t => {
  const step = new Episode({ do: 'release-bug', app: 'db', bug: 'crash', next: 'resume' }, [], 0)
  step.badReleases.push(period(100, 160), period(160, 220))
  const fails = (app: App, from: number, length: number) => {
    const requests = Array.from({ length }, (_, at) => failure(from + at))
    return checkRequests(app, step, requests, []).length > 0
  }
  t.notOk(fails(WEB, 100, 29))
  t.ok(fails(DB, 100, 30), 'even for a sole replica')
  t.notOk(fails(WEB, 140, 40), 'two releases')
  t.ok(fails(WEB, 230, 1), 'after the working version has returned')
  t.ok(fails({ ...WEB, id: 'other' }, 100, 1))
})

t.test('status is true', async t => {
  const reported = async (
    running: Container,
    times: number[],
    Replicas: string,
    Part: string,
    BrokenPaths: object[] = [],
  ) => {
    const row = { Name: 'shop_db', Replicas, Status: 'Ready' }
    const query = async () => [
      { ...row, Service: { BrokenPaths }, Slots: [], Routes: [{ Problems: [{ Part }] }] },
    ]
    const observed = { containers: [running], requests: times.map(at => failure(at)) }
    return checksOf(await checkReports(DB, observed, query as Query, () => 140_000))
  }
  t.strictSame(await reported(container('h3', 0, 100), [], '1/1', 'dns'), ['false-replicas'])
  t.strictSame(await reported(container('h3', 0, 100), [], '0/1', 'dns'), [])
  t.strictSame(await reported(container('h3', 0, 120), [], '1/1', 'dns'), [], 'less than 30 s')
  const times = [105, 115, 125, 135]
  t.strictSame(await reported(container('h3'), times, '1/1', 'dns'), ['unreported-failure'])
  t.strictSame(await reported(container('h3'), times, '1/1', 'tasks'), [])
  t.strictSame(await reported(container('h3'), times, '1/1', 'dns', [{ To: 'h3' }]), [])
  t.strictSame(await reported(container('h3'), times.slice(1), '1/1', 'dns'), [])
})

t.test('the oracle imports nothing from the product, directly or indirectly', async t => {
  const dir = import.meta.dirname
  const files = new Set(readdirSync(dir).map(name => join(dir, name)))
  for (const file of files)
    for (const [, path = ''] of readFileSync(file, 'utf8').matchAll(
      /^import (?!type )[^']*'(\.[^']+)'/gm,
    ))
      files.add(resolve(file, '..', path))
  const paths = [...files].map(file => relative(join(dir, '../../../..'), file))
  t.ok(paths.includes('test/lab/processes.ts'), 'imports are followed')
  t.strictSame(
    paths.filter(path => !path.startsWith('test/')),
    [],
  )
})

function alert(at: number, rest: Partial<Alert> = {}): Alert {
  const about = { code: 'node-down', kind: 'node', id: 'n3', name: 'h3', stack: '', message: '' }
  return { atMs: at * 1_000, messageId: `m${at}`, state: 'firing', ...about, ...rest }
}
const CRASH = { code: 'crash-loop', kind: 'service', id: 's1', name: 'shop_db', stack: 'shop' }
const ROLLBACK = { state: 'changed', code: 'rolled-back', kind: 'stack', stack: 'shop' }

t.test('every long outage causes an alert', async t => {
  const missed = (seconds: number, ...alerts: Alert[]) => {
    const requests = Array.from({ length: seconds }, (_, at) => failure(100 + at))
    return checksOf(checkOutages(DB, requests, alerts))
  }
  const MISSED = ['outage-without-alert']
  t.strictSame(missed(110), [])
  t.strictSame(missed(130), MISSED)
  t.strictSame(missed(130, alert(140)), [])
  t.strictSame(missed(130, alert(140, CRASH)), [])
  t.strictSame(missed(130, alert(140, { ...CRASH, stack: 'blog' })), MISSED, 'another stack')
  t.strictSame(missed(130, alert(225)), MISSED, 'too late')
  t.strictSame(missed(130, alert(20)), [], 'still open')
  t.strictSame(missed(130, alert(20), alert(110, { state: 'resolved' })), MISSED, 'resolved')
})

t.test('every alert has a cause', async t => {
  const unexplained = (received: Alert, ...episodes: Episode[]) =>
    checksOf(checkCauses([received], episodes, [])).length
  t.equal(unexplained(alert(140), episode()), 1)
  t.equal(unexplained(alert(140, { state: 'resolved' }), episode()), 0)
  t.equal(unexplained(alert(140), episode('power-cut')), 0)
  t.equal(unexplained(alert(140, { name: 'h1' }), episode('power-cut')), 1, 'another node')
  t.equal(unexplained(alert(140), episode('network-pause', 108)), 1, 'a short pause')
  const next = new Episode(undefined, [], 170_000)
  t.equal(unexplained(alert(200), episode('power-cut'), next), 0)
  t.equal(unexplained(alert(260), episode('power-cut'), next), 1, 'long after the repair')

  const step = { do: 'ship-bad-version', app: 'db', flaw: 'crash', unnoticedSeconds: 35 } as const
  const bad = new Episode(step, [DB], 100_000)
  t.equal(unexplained(alert(140, CRASH), bad), 0)
  t.equal(unexplained(alert(140, { ...CRASH, stack: 'blog' }), bad), 1)
  t.equal(unexplained(alert(140, CRASH), new Episode({ do: 'drain', app: 'db' }, [DB], 0)), 1)

  const push = new Episode({ do: 'push', app: 'db', part: 'code', crashes: true }, [DB], 100_000)
  t.equal(unexplained(alert(140, ROLLBACK), push), 1, 'before the crashing commit')
  push.crashed.add('db')
  t.equal(unexplained(alert(140, ROLLBACK), push), 0)
  t.equal(unexplained(alert(140, { ...ROLLBACK, code: 'git-deploy-failed' }), push), 1)
  push.denied.add('db')
  t.equal(unexplained(alert(140, { ...ROLLBACK, code: 'git-deploy-failed' }), push), 0)
})

t.test('the outcome of a push is reported truly', async t => {
  const push = { app: WEB, commit: 'bad', goodCommit: 'good', crashes: true, atMs: 100_000 }
  const link = { Attempted: 'bad', Newest: 'bad', Deployed: 'good', Outcome: 'rolled back' }
  const checks = (row: Partial<LinkRow>, rest: Partial<PushReports> = {}, pushed = push) => {
    const reports = { link: { ...link, ...row } as LinkRow, status: 'failure' }
    return checksOf(checkPush(pushed, { ...reports, alerts: [alert(140, ROLLBACK)], ...rest }))
  }
  const [WRONG, FALSE] = [['wrong-commit-outcome'], ['false-link-status']]
  t.strictSame(checks({}), [])
  t.strictSame(checks({ Outcome: 'succeeded' }), WRONG)
  t.strictSame(checks({ Attempted: 'good' }), WRONG)
  t.strictSame(checks({ Deployed: 'bad' }), FALSE)
  t.strictSame(checks({}, { status: 'pending' }), FALSE)
  t.strictSame(checks({}, { alerts: [alert(50, ROLLBACK)] }), FALSE, 'only an earlier alert')
  t.strictSame(checks({}, { alerts: [alert(140, ROLLBACK), alert(150, ROLLBACK)] }), FALSE)

  const good = { ...push, commit: 'good', crashes: false }
  const row = { Attempted: 'good', Newest: 'good' }
  t.strictSame(checks({ ...row, Outcome: 'succeeded' }, { status: 'success' }, good), [])
  t.strictSame(checks(row, {}, good), WRONG)
})
