// Goal: a node stores another node's backups. Only the specified node can access the backups, and
// only while the managers' request is active. Restored copies are byte-for-byte identical. A
// damaged copy is set aside, and its intact backups are kept.
// Method: run two local agents with real connections and restic, and have them execute the
// managers' requests.
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { withTunnels } from '../../../agent/volumes/holder/tunnel.ts'
import { VolumeOrders } from '../../../agent/volumes/orders.ts'
import { Restic } from '../../../agent/volumes/restic/restic.ts'
import { make } from '../../../proto/codec.ts'
import {
  type RepositoryLink,
  type StreamFrame,
  v1,
  type VolumeOrder,
  type VolumeReport,
} from '../../../proto/index.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { damageFile, plainRestic, repositoryFiles, withEachRestic } from '../../support/restic.ts'
import { type Side, twoNodes } from './two-nodes.ts'

const ID = 'volume1'
const NEVER = new AbortController().signal

interface Running {
  readonly reports: VolumeReport[]
  readonly link: Promise<RepositoryLink>
  /** The error message, or an empty string on success. */
  readonly ended: Promise<string>
  close(): Promise<void>
}

function agent(side: Side): (order: Parameters<typeof make<typeof v1.VolumeOrder>>[1]) => Running {
  const orders = new VolumeOrders(side)
  return given => {
    const order: VolumeOrder = make(v1.VolumeOrder, given)
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    const reports: VolumeReport[] = []
    let onLink: (link: RepositoryLink) => void
    const link = new Promise<RepositoryLink>(resolve => (onLink = resolve))
    const ended = new Promise<string>(resolve =>
      ours.onMessage(({ volume, end, error }) => {
        if (volume) reports.push(volume)
        if (volume?.link) onLink(volume.link)
        if (end) resolve(error)
      }),
    )
    const served = orders.serve(make(v1.StreamRequest, {}), order, theirs)
    const close = (): Promise<void> => {
      ours.end()
      return served
    }
    return { reports, link, ended, close }
  }
}

async function snapshotOf({ ended, reports }: Running): Promise<string> {
  const error = await ended
  if (error !== '') throw new Error(error)
  return reports.findLast(({ snapshot }) => snapshot !== '')?.snapshot ?? ''
}

function write(side: Side, content: Buffer | string): void {
  mkdirSync(side.path('db'), { recursive: true })
  writeFileSync(join(side.path('db'), 'file'), content)
}

const serving = (to: Side, write: boolean) => ({
  serve: { volumeId: ID, toNodeId: to.nodeId, write },
})
const backingUp = (link: RepositoryLink, keep = 2) => ({
  volume: 'db',
  backup: { link, backup: { repository: 'cluster', keep } },
})

await withEachRestic(t, t => {
  t.test('new data neither expires nor hides the backups of earlier data', async t => {
    const [home, holder] = await twoNodes(t)
    const [onHome, onHolder] = [agent(home), agent(holder)]
    const retention = { last: 1 }
    let snapshot = ''
    for (const [dataId, keep] of [
      ['old', 0],
      ['old', 0],
      ['new', 1],
      ['new', 1],
    ] as const) {
      write(home, dataId)
      const open = onHolder(serving(home, true))
      const backup = { link: await open.link, dataId, backup: { repository: 'cluster', keep } }
      snapshot = await snapshotOf(onHome({ volume: 'db', backup }))
      await open.close()
    }
    const second = onHome(serving(holder, true))
    await snapshotOf(
      onHolder({ copy: { to: await second.link, snapshot, retention, dataId: 'new' } }),
    )
    await second.close()
    for (const { heldDir } of [holder, home]) {
      const { ended, reports } = onHome({ list: { backup: { repository: join(heldDir, ID) } } })
      await ended
      t.same(
        reports.flatMap(each => each.snapshots.map(({ dataId }) => dataId)),
        ['old', 'old', 'new'],
      )
    }
    const restore = (unconfirmed: boolean): Running => {
      const source = { repository: join(home.heldDir, ID), snapshot: 'latest', unconfirmed }
      return onHome({ volume: 'copy', moveId: 'm', restore: { restore: source, dataId: 'old' } })
    }
    t.match(await restore(true).ended, /backups are of different data/)
    await snapshotOf(restore(false))
    t.equal(readFileSync(join(home.path('copy'), 'file'), 'utf8'), 'old')
  })

  t.test('a backup stored on another node is retained, copied and restored', async t => {
    const [home, holder] = await twoNodes(t)
    const [onHome, onHolder] = [agent(home), agent(holder)]
    const repository = join(holder.heldDir, ID)
    const contents = [randomBytes(3_000_000), randomBytes(1_000), randomBytes(2_000_000)]
    let snapshot = ''
    for (const content of contents) {
      write(home, content)
      const open = onHolder(serving(home, true))
      snapshot = await snapshotOf(onHome(backingUp(await open.link)))
      await open.close()
      // Simulate a stale lock, left behind when the node that hosts the volume was lost during a
      // backup.
      mkdirSync(join(repository, 'locks'), { recursive: true })
      if (content !== contents[2]) writeFileSync(join(repository, 'locks', 'f'.repeat(64)), 'stale')
    }
    t.match(plainRestic(repository, ['check', '--read-data']), /no errors were found/)
    t.equal(readdirSync(join(repository, 'snapshots')).length, 2)

    const second = onHome(serving(holder, true))
    const copy = { copy: { to: await second.link, snapshot, keep: 2 } }
    const copied = await snapshotOf(onHolder(copy))
    t.equal(await snapshotOf(onHolder(copy)), copied, 'a repeated copy adds nothing')
    await second.close()
    t.equal(
      readdirSync(join(home.heldDir, ID, 'snapshots')).length,
      2,
      'the earlier backup is copied too',
    )

    const reading = onHome(serving(holder, false))
    const links = [
      await reading.link,
      { nodeId: holder.nodeId, volumeId: ID, address: '', token: '' },
    ]
    // Remove the data files, as a prune would.
    rmSync(join(home.heldDir, ID, 'data'), { recursive: true })
    for (const [index, link] of links.entries()) {
      const target = join(holder.runDir, `restored-${index}`)
      await withTunnels(holder, async open => {
        const restic = new Restic(holder, { repository: await open(link), environment: {} }, NEVER)
        await restic.restore(await restic.find(index === 0 ? copied : snapshot), target)
      })
      t.ok(contents[2]?.equals(readFileSync(join(target, 'file'))))
    }
    await reading.close()
    t.same(readdirSync(home.heldDir), [ID])
  })

  t.test('a damaged copy is set aside, and only unreadable backups are lost', async t => {
    const [home, holder] = await twoNodes(t)
    let laterMs = 0
    const clock = { ...holder.clock, now: () => Date.now() + laterMs }
    const [onHome, onHolder] = [agent(home), agent({ ...holder, clock })]
    const repository = join(holder.heldDir, ID)
    const largest = (kind: string): string => repositoryFiles(join(repository, kind))[0] ?? ''
    const repairsOf = ({ reports }: Running) => reports.flatMap(({ repairs }) => repairs)
    const backUp = async () => {
      const open = onHolder(serving(home, true))
      const link = await Promise.race([open.link, open.ended])
      if (typeof link === 'string') throw new Error(link)
      const id = await snapshotOf(onHome(backingUp(link, 0)))
      await open.close()
      return { id, repair: repairsOf(open).at(-1) }
    }
    const sweep = async () => {
      const running = onHolder({ sweep: { needed: [ID] } })
      await running.ended
      return repairsOf(running).at(-1)
    }
    const expectIntact = (backups: readonly { id: string }[], message: string): void => {
      plainRestic(repository, ['check', '--read-data', '--no-lock'])
      t.same(
        readdirSync(join(repository, 'snapshots')),
        backups.map(({ id }) => id).toSorted(),
        message,
      )
    }

    write(home, randomBytes(400_000))
    writeFileSync(join(home.path('db'), 'unchanged'), 'in every backup')
    const first = await backUp()
    write(home, 'small')
    const second = await backUp()
    const pack = largest('data')
    damageFile(pack)
    write(home, randomBytes(300_000))
    const third = await backUp()
    t.same([third.repair?.lost, third.repair?.newest?.id], [[first.id], second.id])
    t.ok(existsSync(pack.replace(repository, third.repair?.path ?? '')), 'keeps the damaged file')
    expectIntact([second, third], 'keeps a backup that needs another part of the damaged pack')

    rmSync(largest('data'))
    damageFile(largest('index'))
    t.same((await sweep())?.lost, [third.id], 'finds damage without a backup')
    const fourth = await backUp()
    await sweep()
    expectIntact([second, third, fourth], 'recovers a backup whose data the volume still had')

    damageFile(join(repository, 'snapshots', second.id))
    await sweep()
    expectIntact([third, fourth], 'drops a damaged snapshot')

    damageFile(join(repository, 'config'))
    const fresh = await backUp()
    t.equal(fresh.repair?.lost.length, 2)
    expectIntact([fresh], 'starts over if the repository cannot be opened')

    laterMs = 7 * 24 * 3_600_000
    t.equal(await sweep(), undefined)
    t.same(readdirSync(holder.heldDir), [ID])
  })
})

t.test(
  'access is limited to what the order grants and is revoked when the order closes',
  async t => {
    const [home, holder] = await twoNodes(t)
    const onHolder = agent(holder)
    const name = `/snapshots/${'0'.repeat(64)}`
    const status = (
      from: Side,
      link: RepositoryLink,
      method: string,
      path: string,
      key = link.token,
    ) =>
      withTunnels(from, async open => {
        const { host } = new URL((await open(link)).replace(/^rest:/, ''))
        const headers = { authorization: `Basic ${btoa(`skein:${key}`)}` }
        const body = method === 'POST' ? 'content' : null
        return (await fetch(`http://${host}${path}`, { method, headers, body })).status
      })

    t.match(await onHolder(serving(home, false)).ended, /no longer has the backups/)
    const first = onHolder(serving(home, true))
    const link = await first.link
    t.equal(await status(home, link, 'HEAD', '/config'), 200)
    t.equal(await status(home, link, 'HEAD', '/config', 'other'), 401)
    t.equal(await status(home, link, 'DELETE', '/config'), 403)
    t.equal(
      await status(home, link, 'POST', name),
      400,
      'rejects content that does not match its name',
    )
    t.equal(await status(home, link, 'HEAD', name), 404)
    await t.rejects(
      status(holder, link, 'HEAD', '/config'),
      'rejects a node that the order does not specify',
    )

    const reader = onHolder(serving(home, false))
    t.equal(await status(home, await reader.link, 'DELETE', name), 403)
    const next = onHolder(serving(holder, true))
    await next.link
    t.match(await first.ended, /a newer request is now writing/)
    await t.rejects(status(home, link, 'HEAD', '/config'), 'rejects the former writer')
    await Promise.all([reader.close(), next.close()])
    t.match(await agent(home)(backingUp(link)).ended, /cannot connect to the node that stores/)
  },
)

t.test('a node that stores backups reserves free disk space', async t => {
  const [home, holder] = await twoNodes(t)
  let freeBytes = 99_000_000
  const space = async () => ({ freeBytes, totalBytes: 1_000_000_000 })
  const onHolder = agent({ ...holder, largeFiles: { ...holder.largeFiles, space } })
  t.match(await onHolder(serving(home, true)).ended, /not enough disk space/)

  freeBytes = 101_000_000
  write(home, randomBytes(2_000_000))
  const open = onHolder(serving(home, true))
  const backup = agent(home)(backingUp(await open.link))
  t.match(await open.ended, /not enough disk space/, 'the reserve is also enforced during a backup')
  await backup.close()
  t.notOk(existsSync(join(holder.heldDir, ID, 'snapshots')))
})

t.test('a sweep removes replaced copies immediately and unused copies after a week', async t => {
  const [home, holder] = await twoNodes(t)
  let nowMs = 0
  const onHolder = agent({ ...holder, clock: { ...holder.clock, now: () => nowMs } })
  for (const id of ['needed', 'replaced', 'unused', 'again', '.scratch-old'])
    mkdirSync(join(holder.heldDir, id), { recursive: true })
  const sweep = async (needed: string[], replaced: string[]): Promise<unknown> => {
    const running = onHolder({ sweep: { needed, replaced } })
    await running.ended
    return running.reports.find(({ held }) => held)?.held
  }
  const writer = onHolder(serving(home, true))
  await writer.link
  t.same(await sweep(['needed'], ['replaced', ID]), {
    volumeIds: ['again', 'needed', 'unused', ID],
    expired: [],
  })
  await writer.close()
  nowMs = 6 * 24 * 3_600_000
  await sweep(['needed', 'again'], [ID])
  nowMs = 7 * 24 * 3_600_000
  t.same(await sweep(['needed'], []), { volumeIds: ['again', 'needed'], expired: ['unused'] })
  t.same(readdirSync(holder.heldDir), ['again', 'needed'])
})
