// Goal: a rollback with data changes only the stack's own, covered data when paths overlap.
// Method: deploy with the real CLI to a simulated node, and read the scopes that the leader stores.
import t, { type Test } from 'tap'
import { readRun } from '../../services/docker/containers/read-run.ts'
import { aCluster, STACK } from './cluster.ts'

async function aStack(t: Test, mounts: string, exclude = '', isRemote = false) {
  const cluster = await aCluster(t, { nodes: [{}], isRemote })
  await cluster.deploy({
    'compose.yml': `x-skein: { checkpoint: { exclude: [${exclude}] } }
services:
  web: { image: "site:1", volumes: ["db:/db", ${mounts}] }
volumes: { db: {} }`,
  })
  await cluster.run(70_000)
  const records = () => cluster.store.view(tx => tx.resolve('stack', STACK).checkpoints)
  return {
    cluster,
    /** The relative paths of the newest checkpoint. */
    scopes: () =>
      records()
        .at(-1)
        ?.data.filter(({ name }) => name.startsWith('.'))
        .map(({ name, scope }) => [name, scope?.only, scope?.skipped]),
    newestId: () => records().at(-1)?.id ?? '',
    take: async () => (await cluster.skein('stack', 'checkpoint', STACK)).output,
    rollBack: (...flags: string[]) =>
      cluster.skein('stack', 'rollback', '--with-data', '--yes', ...flags, STACK),
    async mountOutside(options: string) {
      const mount = `type=bind,source=${cluster.project}${options},target=/x`
      await cluster.skein('service', 'create', '--name', 'other', '--mount', mount, 'site:1')
    },
  }
}

t.test('the project directory is never covered', async t => {
  const stack = await aStack(t, '".:/app"')
  t.match(await stack.take(), ". (the project's own files)")
  t.strictSame(stack.scopes(), [])
})

t.test('the volume of a remotely deployed project is covered only at data mounts', async t => {
  const stack = await aStack(t, '".:/app", "./data:/data"', '', true)
  t.match(await stack.take(), ". (the project's own files)")
  t.strictSame(stack.scopes(), [['./data', ['data'], []]])
  t.match(await stack.rollBack(), { exit: 0 })
  t.strictSame(stack.scopes(), [['./data', ['data'], []]])
})

for (const [mounts, exclude, expected] of [
  ['".:/app", "./data:/data"', '', ['./data', ['data'], []]],
  ['"./data:/data", "./data/cache:/cache"', './data/cache', ['./data', [''], ['cache']]],
] as const)
  t.test(`a checkpoint, its rollback and the undo have one scope with ${mounts}`, async t => {
    const stack = await aStack(t, mounts, exclude)
    await stack.take()
    t.strictSame(stack.scopes(), [expected])
    t.match(await stack.rollBack(), { exit: 0 })
    t.strictSame(stack.scopes(), [expected])
    t.match(await stack.rollBack('--checkpoint', stack.newestId()), { exit: 0 })
    t.strictSame(stack.scopes(), [expected])
  })

for (const [where, options] of [
  ['above', ''],
  ['inside', '/data/inner'],
])
  t.test(`a path is not reverted if another service writes ${where} it`, async t => {
    const stack = await aStack(t, '"./data:/data"')
    await stack.take()
    await stack.mountOutside(options ?? '')
    t.match((await stack.rollBack()).output, 'service other can write to ./data')
    t.match(await stack.take(), './data (shared with another stack or service)')
    t.strictSame(stack.scopes(), [])
  })

t.test('a path is not reverted if a standalone container writes to it', async t => {
  const { cluster, ...stack } = await aStack(t, '"./data:/data"')
  await stack.take()
  const run = readRun({ Image: 'site:1', HostConfig: { Binds: [`${cluster.project}/data:/x`] } })
  const engineConfig = Buffer.from(JSON.stringify(run.config))
  const spec = { ...run.spec, annotations: { name: 'box', labels: {} }, engineConfig }
  await cluster.during(cluster.api.control.createContainer({ spec }))
  await cluster.run(5_000)
  t.match((await stack.rollBack()).output, 'a standalone container can write to ./data')
  t.match(await stack.take(), './data (shared with another stack or service)')
})

t.test('a read-only mount of a parent directory changes nothing', async t => {
  const stack = await aStack(t, '"./data:/data"')
  await stack.mountOutside(',readonly')
  await stack.take()
  t.strictSame(stack.scopes(), [['./data', undefined, undefined]])
})
