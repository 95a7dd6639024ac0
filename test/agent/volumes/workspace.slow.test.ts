// Goal: late and repeated requests, and containers that use a volume, cannot cost it its data.
// Method: use real directories and tools. swap.slow.test.ts covers crashes.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { cleanUpLeftover } from '../../../agent/volumes/leftover.ts'
import { recordPath } from '../../../agent/volumes/seed/record.ts'
import { removeStaging } from '../../../agent/volumes/swap/staging.ts'
import { Workspace } from '../../../agent/volumes/workspace.ts'
import { v1 } from '../../../proto/index.ts'
import { aNode } from './checkpoint-fixture.ts'

const SETTINGS = { labels: {}, options: {} }

function fill(path: string, text: string): void {
  mkdirSync(recordPath(path))
  for (const each of [path, recordPath(path)]) writeFileSync(join(each, 'f'), text)
}

function textIn(path: string): string {
  return existsSync(join(path, 'f')) ? readFileSync(join(path, 'f'), 'utf8') : '-'
}

function anEmptyNode(t: Test) {
  const root = t.testdir()
  const { side, hooks } = aNode(root)
  /** Returns the name, data and seed record of each volume. */
  const state = (): readonly string[] =>
    readdirSync(join(root, 'volumes')).map(
      name => `${name} ${textIn(side.path(name))} ${textIn(recordPath(side.path(name)))}`,
    )
  const create = async (text: string): Promise<void> =>
    fill((await side.volumes.create({ name: 'db', ...SETTINGS })).path, text)
  const setAside = () =>
    cleanUpLeftover(side, 'db', { moveId: 'm', kind: v1.VolumeLeftover.Kind.SUPERSEDED })
  return { side, hooks, workspace: new Workspace(side, 'db', 'm'), state, create, setAside }
}

/** Sets up a node whose volume `db` has old data, with new data staged. */
async function aStagedNode(t: Test) {
  const node = anEmptyNode(t)
  await node.create('old')
  await node.workspace.stage(async path => {
    fill(path, 'new')
    return 'ab12'
  })
  /** Runs `work`, and fails the first command after which the volumes are in this state. */
  const interrupt = async (at: string, work: () => Promise<unknown>): Promise<void> => {
    node.hooks.onCommand = () => {
      if (node.state().join(', ') === at) throw new Error('interrupted')
    }
    await t.rejects(work(), /interrupted/)
    node.hooks.onCommand = () => undefined
  }
  return { ...node, interrupt }
}

t.test('data is staged once, and not renamed under a running container', async t => {
  const { side, workspace, state, setAside } = await aStagedNode(t)
  t.equal(await workspace.stage(() => Promise.reject(new Error('staged again'))), 'ab12')
  side.volumes.users.add('db.1')
  await t.rejects(workspace.replace(SETTINGS), /in use by db.1/)
  await t.rejects(setAside(), /in use by db.1/)
  await workspace.rollBack()
  t.same(state(), ['db old old'])
})

t.test('a swap is not undone under a running container', async t => {
  const { side, workspace, state } = await aStagedNode(t)
  await workspace.replace(SETTINGS)
  side.volumes.users.add('db.1')
  await t.rejects(workspace.rollBack(), /in use by db.1/)
  t.same(state(), ['db new new', 'db-before-m old old', 'skein-move-m - -'])
})

t.test('requests that arrive after an interrupted rollback keep the old data', async t => {
  const { workspace, state, interrupt } = await aStagedNode(t)
  await workspace.replace(SETTINGS)
  await interrupt('db new new, db-before-m old old, skein-move-m - -', () => workspace.rollBack())
  await t.rejects(workspace.replace(SETTINGS), /was removed/)
  await workspace.stage(async path => {
    fill(path, 'late')
    return 'cd34'
  })
  await workspace.rollBack()
  await t.rejects(workspace.replace(SETTINGS), /was removed/)
  t.same(state(), ['db old old'])
})

t.test('staged data that has vanished is not taken for a finished swap', async t => {
  const { side, workspace, state } = await aStagedNode(t)
  rmSync(side.path('skein-move-m'), { recursive: true })
  await t.rejects(workspace.replace(SETTINGS), /was removed/)
  await workspace.rollBack()
  t.same(state(), ['db old old'])
})

t.test('data written after the volume was set aside is saved under another name', async t => {
  const { state, create, setAside } = await aStagedNode(t)
  await setAside()
  await create('later')
  await setAside()
  t.same(state().slice(0, 2), ['db-before-m old old', 'db-before-m-2 later later'])
})

t.test('data written in mid-swap is saved under another name', async t => {
  const { workspace, state, create, interrupt } = await aStagedNode(t)
  const swap = () => workspace.replace(SETTINGS)
  await interrupt('db - -, db-before-m old old, skein-move-m new new', swap)
  await create('later')
  await swap()
  t.same(state().slice(0, 3), ['db new new', 'db-before-m old old', 'db-before-m-2 later later'])
})

t.test("a move's swap runs one command", async t => {
  const { hooks, workspace, state } = anEmptyNode(t)
  fill(await workspace.prepare(), 'new')
  await workspace.reserve(SETTINGS)
  let commands = 0
  hooks.onCommand = () => void commands++
  await workspace.putInPlace()
  t.same([commands, state()], [1, ['db new new', 'skein-move-m - -']])
})

t.test("a move keeps the files that a container writes to the move's destination", async t => {
  const { side, workspace, state } = anEmptyNode(t)
  writeFileSync(`${await workspace.prepare()}/f`, 'new')
  await workspace.reserve(SETTINGS)
  writeFileSync(`${side.path('db')}/f`, 'other')
  await t.rejects(workspace.putInPlace(), /not empty/)
  await workspace.abandon()
  t.same(state(), ['db other -'])
})

t.test('a failed move does not bring back a volume that a user has removed', async t => {
  const { side, workspace, state } = anEmptyNode(t)
  await side.volumes.create({ name: 'db', ...SETTINGS })
  await workspace.prepare()
  await workspace.reserve(SETTINGS)
  await side.volumes.remove('db')
  await workspace.abandon()
  t.same(state(), [])
})

t.test('set-aside data is not removed as staging data', async t => {
  const { side, workspace, state } = await aStagedNode(t)
  await workspace.replace(SETTINGS)
  await t.rejects(removeStaging(side, 'db-before-m'), { code: 'InvalidArgument' })
  await workspace.remove()
  t.same(state(), ['db new new', 'db-before-m old old'])
})
