// Goal: a restore or move leaves the node's reserve free, and a restore can be measured first.
// Method: run real restic and rsync, and report the free space of a small disk that holds only the
// node's volumes.
import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, readdirSync, truncateSync, writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { backupVolumes } from '../../../agent/volumes/backup.ts'
import { measureRestore, restoreVolume } from '../../../agent/volumes/restore.ts'
import { fetchVolume, offerVolume } from '../../../agent/volumes/transfer.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { ensurePackages } from '../../lab/install.ts'
import { cheapRepository } from '../../support/restic.ts'
import { type Side, twoNodes } from './two-nodes.ts'

await ensurePackages(['restic', 'rsync'])

const MB = 1_000_000
const { Step } = v1.RestoreOrder
const { signal } = new AbortController()
const target = { volume: 'db', moveId: 'm1' }
const TOO_LARGE = {
  code: 'ResourceExhausted',
  message: /needs [23].*MB and must leave 10.*MB free/,
}
const RAN_OUT = { code: 'ResourceExhausted', message: /the data must leave 10.*MB free/ }

/** Gives the node a disk of 100 MB, whose reserve is 10 MB. */
function withDisk(side: Side, freeBytes: (usedBytes: number) => number): Side {
  const space = async (path: string) => {
    const used = Number.parseInt(spawnSync('du', ['-sB1', path], { encoding: 'utf8' }).stdout, 10)
    return { freeBytes: freeBytes(used), totalBytes: 100 * MB }
  }
  return { ...side, largeFiles: { ...side.largeFiles, space } }
}

async function aVolume(t: Test) {
  const [from, to] = await twoNodes(t)
  const { path } = await from.volumes.create({ name: 'db', labels: {}, options: {} })
  writeFileSync(`${path}/data`, randomBytes(3 * MB))
  return { from, to, path }
}

async function backUp(side: Side) {
  const repository = `${side.stateDir}/repository`
  mkdirSync(side.stateDir, { recursive: true })
  cheapRepository(repository)
  const members = [{ volume: 'db', order: make(v1.BackupOrder, { backup: { repository } }) }]
  const [report] = await backupVolumes(side, { id: 's', members }, signal, () => undefined)
  return make(v1.RestoreOrder, { restore: { repository, snapshot: report?.snapshot ?? '' } })
}

t.test('a restore that would use the reserve writes nothing', async t => {
  const { from, to } = await aVolume(t)
  const order = await backUp(from)
  const small = withDisk(to, used => 12 * MB - used)
  t.match(await measureRestore(small, order, signal), {
    bytes: 3 * MB,
    sparse: false,
    reserveBytes: 10 * MB,
  })
  for (const step of [Step.CREATE, Step.STAGE])
    await t.rejects(restoreVolume(small, target, { ...order, step }, signal), TOO_LARGE)
  await restoreVolume(
    withDisk(to, used => 14 * MB - used),
    target,
    order,
    signal,
  )
  t.strictSame(readdirSync(to.path('db')), ['data'])
})

t.test('sparse files count only with the space that they take', async t => {
  const { from, to, path } = await aVolume(t)
  truncateSync(`${path}/data`, 30 * MB)
  const order = await backUp(from)
  await t.rejects(
    restoreVolume(
      withDisk(to, used => 12 * MB - used),
      target,
      order,
      signal,
    ),
    RAN_OUT,
  )
  await restoreVolume(
    withDisk(to, used => Math.max(11 * MB, 20 * MB - used)),
    target,
    order,
    signal,
  )
  t.strictSame(readdirSync(to.path('db')), ['data'])
})

t.test('a move keeps the reserve, even if the data has grown since it was measured', async t => {
  const { from, to } = await aVolume(t)
  const copy = async (side: Side, last: boolean): Promise<void> => {
    const opened = await offerVolume(from, 'db', { toNodeId: to.nodeId, last })
    const fetch = { fromNodeId: from.nodeId, offer: opened.offer, last }
    await fetchVolume(side, { ...target, fetch }, signal, () => undefined).finally(() =>
      opened.close(),
    )
  }
  const small = withDisk(to, used => 12 * MB - used)
  await t.rejects(copy(small, false), TOO_LARGE)
  await t.rejects(copy(small, true), RAN_OUT)
  t.equal(await to.volumes.inspect('db'), undefined)
  const enough = withDisk(to, used => 14 * MB - used)
  await t.resolves(copy(enough, false), 'what has been copied is not needed again')
})
