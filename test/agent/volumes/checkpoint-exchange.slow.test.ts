// Goal: an interrupted exchange can be completed or undone, and so can an interrupted undo.
// Method: use real directories and tools, and for every n, make the nth command report a failure
// after it has run.
import { statSync } from 'node:fs'
import t, { type Test } from 'tap'
import type { CheckpointSource } from '../../../proto/index.ts'
import { SET_ASIDE_LABEL } from '../../../services/data/set-aside.ts'
import { aNode, type CheckpointNode, COPY, DB, type StepName } from './checkpoint-fixture.ts'
import { aDisk, describeTree, sh } from './disks.ts'

const OLD =
  'mkdir sub; echo old | tee f sub/gone; ln f link; chmod 750 .; setfattr -n user.a -v 1 .'
const NEW = 'rm -r sub link; echo newer | tee f .added; chown 5:6 .; setfattr -x user.a .'

interface Scene {
  readonly node: CheckpointNode
  readonly source: Partial<CheckpointSource>
  /** The directory that has the data. */
  readonly path: string
}

async function inVolume(t: Test): Promise<Scene> {
  const node = aNode(aDisk(t, 'ext4', '64M'))
  const path = await node.fill(
    'db',
    `${OLD}; mkdir ../.skein-seed; echo old > ../.skein-seed/record`,
  )
  sh(path, 'echo mark > ../.skein-mark')
  await node.run('TAKE')
  sh(path, `${NEW}; echo newer > ../.skein-seed/record`)
  return { node, source: DB, path }
}

async function inDirectory(
  t: Test,
  where: 'same disk' | 'other disk' | 'nested mount',
): Promise<Scene> {
  const disk = aDisk(t, 'ext4', '64M')
  const node = aNode(disk)
  const path = `${where === 'other disk' ? aDisk(t, 'ext4', '16M') : disk}/data`
  sh(disk, `mkdir ${path}; cd ${path}; ${OLD}`)
  if (where === 'nested mount') sh(path, 'mkdir -p a/b; mount -t tmpfs none a/b; echo old > a/b/f')
  const source = { ...DB, directory: path }
  await node.run('TAKE', [source])
  sh(path, where === 'nested mount' ? `${NEW}; echo newer > a/b/f` : NEW)
  return { node, source, path }
}

const SCENES = {
  'a volume': inVolume,
  'a directory': (t: Test) => inDirectory(t, 'same disk'),
  'a directory on another disk': (t: Test) => inDirectory(t, 'other disk'),
}

function contentOf(path: string): readonly string[] {
  return [...describeTree(path), sh(path, 'cat ../.skein-seed/record 2>/dev/null || true')]
}

/** @returns whether the step ended before it had run this many commands */
async function completes({ node, source }: Scene, step: StepName, after: number): Promise<boolean> {
  let left = after
  node.hooks.onCommand = () => {
    if (left-- <= 0) throw new Error('interrupted')
  }
  await node.run(step, [source]).catch((error: unknown) => {
    if (left >= 0) throw error
  })
  node.hooks.onCommand = () => undefined
  return left >= 0
}

/** Records the data, and returns functions that run a step and check its result. */
function stepsOf(t: Test, { node, source, path }: Scene) {
  const { side } = node
  const [current, copied] = [contentOf(path), contentOf(side.path(COPY))]
  const others = node.names().filter(name => name !== COPY)
  return {
    exchange: async (when: string): Promise<void> => {
      await node.run('EXCHANGE', [source])
      const found = [contentOf(path), contentOf(side.path('db-before')), node.names()]
      t.same(found, [copied, current, [...others, 'db-before']], `exchanged ${when}`)
    },
    revert: async (when: string): Promise<void> => {
      await node.run('REVERT', [source])
      await node.run('VERIFY', [source])
      const found = [contentOf(path), contentOf(side.path(COPY)), node.names()]
      t.same(found, [current, copied, [...others, COPY]], `reverted ${when}`)
    },
  }
}

for (const [name, setUp] of Object.entries(SCENES)) {
  t.test(`the exchange of ${name} survives an interruption at every command`, async t => {
    const scene = await setUp(t)
    const { exchange, revert } = stepsOf(t, scene)
    const inode = statSync(scene.path).ino
    for (let after = 0, isDone = false; !isDone; after++) {
      isDone = await completes(scene, 'EXCHANGE', after)
      await revert(`after ${after} commands`)
      await completes(scene, 'EXCHANGE', after)
      await exchange(`after ${after} commands`)
      if (scene.source.directory) t.equal(statSync(scene.path).ino, inode)
      isDone = (await completes(scene, 'REVERT', after)) && isDone
      await revert(`after ${after} commands of its own`)
    }
  })
}

t.test('the set-aside data undoes the rollback, and the volume keeps its mark', async t => {
  const { node, path } = await inVolume(t)
  const { side } = node
  const current = contentOf(path)
  side.volumes.users.add('app')
  await t.rejects(node.run('EXCHANGE'), { code: 'FailedPrecondition', message: /in use by app/ })
  side.volumes.users.clear()
  await node.run('EXCHANGE')
  side.volumes.users.add('app')
  await node.run('EXCHANGE')
  await t.rejects(node.run('REVERT'), /in use by app/)
  side.volumes.users.clear()
  const undo = [{ volume: 'db', copy: 'db-before', aside: 'db-before-2' }]
  for (const step of ['VERIFY', 'EXCHANGE', 'REVERT'] as const) await node.run(step, undo)
  t.same((await side.volumes.inspect('db-before'))?.labels, { [SET_ASIDE_LABEL]: 'db' })
  await node.run('EXCHANGE', undo)
  t.same(contentOf(path), current)
  t.same(node.names(), ['db', 'db-before-2'])
  t.equal(sh(path, 'cat ../.skein-mark'), 'mark\n')
})

t.test("a directory's copy is restored into a new volume, which an undo removes", async t => {
  const { node } = await inDirectory(t, 'same disk')
  const copied = contentOf(node.side.path(COPY))
  await node.run('EXCHANGE', [{ ...DB, labels: { a: 'b' } }])
  t.same(contentOf(node.side.path('db')), copied)
  t.same((await node.side.volumes.inspect('db'))?.labels, { a: 'b' })
  t.same(node.names(), ['db', 'db-before'])
  await node.run('REVERT')
  t.same(node.names(), [COPY])
})

t.test('a mount point inside a directory stays where it is', async t => {
  const scene = await inDirectory(t, 'nested mount')
  const { exchange, revert } = stepsOf(t, scene)
  await exchange('by copying')
  await revert('by copying')
  t.match(sh(scene.path, 'mountpoint a/b'), /is a mountpoint/)
})

t.test('a single file keeps its inode', async t => {
  const disk = aDisk(t, 'ext4', '64M')
  const node = aNode(disk)
  const sources = [{ ...DB, directory: `${disk}/app.db` }]
  const state = (): string => sh(disk, 'stat -c "%i %a %y" app.db; cat app.db')
  sh(disk, 'echo old > app.db')
  const old = state()
  await node.run('TAKE', sources)
  sh(disk, 'echo newer > app.db; chmod 600 app.db')
  const current = state()
  await node.run('EXCHANGE', sources)
  t.same([state(), sh(node.side.path('db-before'), 'cat app.db')], [old, 'newer\n'])
  await node.run('REVERT', sources)
  t.equal(state(), current)
  sh(disk, 'rm app.db')
  await t.rejects(node.run('VERIFY', sources), /app.db does not exist/)
})

t.test("leaves a user's volume alone if it has the set-aside name", async t => {
  const { node } = await inVolume(t)
  const path = await node.fill('db-before', 'echo own > f')
  await t.rejects(node.run('EXCHANGE'), /db-before is already in use/)
  await node.run('REVERT')
  t.equal(sh(path, 'cat f'), 'own\n')
})

for (const type of ['ext4', 'xfs', 'btrfs'] as const) {
  t.test(`exchanges a volume on a full ${type} disk`, async t => {
    const disk = aDisk(t, type, { ext4: '64M', xfs: '300M', btrfs: '160M' }[type])
    const node = aNode(disk)
    const path = await node.fill('db', OLD)
    await node.run('TAKE')
    sh(path, NEW)
    const { exchange, revert } = stepsOf(t, { node, source: DB, path })
    sh(disk, 'for size in 1M 4K; do dd if=/dev/zero of=filler-$size bs=$size || sync -f .; done')
    await exchange('without free space')
    await revert('without free space')
  })
}

t.test('an exchange that has to copy is rejected if it does not fit', async t => {
  const { node, source, path } = await inDirectory(t, 'other disk')
  sh(path, 'head -c 8M /dev/zero > large')
  sh(node.side.path(COPY), 'cat /dev/zero > ../../../filler || true')
  for (const step of ['VERIFY', 'EXCHANGE'] as const)
    await t.rejects(node.run(step, [source]), { code: 'ResourceExhausted', message: /needs/ })
  t.same(node.names(), [COPY])
})
