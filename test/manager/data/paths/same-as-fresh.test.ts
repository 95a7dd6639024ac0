// A relative path without application data is stored as in a fresh deploy, whatever came before.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { aCluster, type SimulatedCluster } from '../../../histories/cluster.ts'
import { describe, differences, snapshot } from '../../../histories/snapshot.ts'
import { SECOND } from '../../world.ts'

type Files = Readonly<Record<string, string>>

const mounting = (...mounts: string[]): Files => ({
  'compose.yml': `services: { web: { image: "web:1", volumes: ${JSON.stringify(mounts)} } }`,
})
const CERTS = { 'certs/ca.pem': 'one' }

async function deployAll(cluster: SimulatedCluster, ...versions: Files[]): Promise<string> {
  let last = ''
  for (const files of versions) {
    const { exit, output } = await cluster.deploy(files)
    if (exit !== 0) throw new Error(output)
    await cluster.run(70 * SECOND)
    last = output
  }
  return last
}

async function compared(t: Test, isRemote: boolean, ...versions: Files[]) {
  const [cluster, fresh] = [await aCluster(t, { isRemote }), await aCluster(t, { isRemote })]
  const output = await deployAll(cluster, ...versions)
  await deployAll(fresh, Object.assign({}, ...versions))
  return { cluster, output, found: differences(snapshot(cluster), snapshot(fresh)).map(describe) }
}

const taskIds = ({ store }: SimulatedCluster): string[] =>
  store.view(tx => tx.list('task').map(({ id }) => id))

const declaredData = (files: Files): Files => ({
  'compose.yml': `${files['compose.yml']}\nx-skein: { paths: { ./certs: { kind: data } } }`,
})

const SAME: Readonly<Record<string, Files[]>> = {
  'a missing read-only directory that gets files': [mounting('./certs:/certs:ro'), CERTS],
  'a file that becomes read-only': [
    { ...mounting('./app.conf:/app.conf'), 'app.conf': 'one' },
    mounting('./app.conf:/app.conf:ro'),
  ],
  'a file that becomes read-only, and then gets another target': [
    { ...mounting('./app.conf:/app.conf'), 'app.conf': 'one' },
    mounting('./app.conf:/app.conf:ro'),
    mounting('./app.conf:/etc/app.conf:ro'),
  ],
  'files in a directory that is no longer mounted': [
    mounting('.:/source'),
    mounting(),
    { ...mounting('./certs:/certs:ro'), ...CERTS },
  ],
}

for (const isRemote of [false, true]) {
  const client = isRemote ? 'a remote client' : 'a node'

  for (const [name, versions] of Object.entries(SAME))
    t.test(`from ${client}: ${name}`, async t => {
      t.same((await compared(t, isRemote, ...versions)).found, [])
    })

  for (const [name, next, exit] of [
    ['becomes read-only', mounting('./app.conf:/app.conf:ro'), 0],
    ['gives way to another', { ...mounting('./other.conf:/app.conf:ro'), 'other.conf': 'two' }, 10],
  ] as const)
    t.test(`from ${client}: --fail-on exits with ${exit} for a file that ${name}`, async t => {
      const cluster = await aCluster(t, { isRemote })
      await deployAll(cluster, { ...mounting('./app.conf:/app.conf'), 'app.conf': 'one' })
      const result = await cluster.deploy(next, '--fail-on', 'data-left-behind')
      t.equal(result.exit, exit, result.output)
      t.equal(result.output.includes('left behind'), exit !== 0)
    })

  t.test(`from ${client}: a written directory stays data, and the plan says so`, async t => {
    const written = { ...mounting('./certs:/certs'), ...CERTS }
    const { found, output } = await compared(t, isRemote, written, mounting('./certs:/certs:ro'))
    t.match(found.join('\n'), /mounts\[\/certs\]\.source: \S+certs, fresh: unset/)
    t.match(output, 'treated as data, because it is already stored on a node')
  })
}

t.test('a read-only directory that is no longer declared as data becomes files', async t => {
  const readOnly = mounting('./certs:/certs:ro')
  t.same((await compared(t, false, { ...declaredData(readOnly), ...CERTS }, readOnly)).found, [])
})

t.test('a directory stays data if it was writable in between', async t => {
  const readOnly = mounting('./certs:/certs:ro')
  const { found } = await compared(t, false, readOnly, mounting('./certs:/certs'), readOnly, CERTS)
  t.match(found.join('\n'), 'mounts[/certs].source: /srv/app/certs')
})

t.test('a file that becomes read-only keeps what a container wrote', async t => {
  const cluster = await aCluster(t)
  await deployAll(cluster, { ...mounting('./app.conf:/app.conf'), 'app.conf': 'one' })
  cluster.write({ 'app.conf': 'written' })
  const output = await deployAll(cluster, mounting('./app.conf:/app.conf:ro'))
  const configs = cluster.store.view(tx => tx.list('config'))
  t.same(
    configs.map(({ spec }) => Buffer.from(spec?.data ?? []).toString()),
    ['written'],
  )
  t.equal(readFileSync(join(cluster.project, 'app.conf'), 'utf8'), 'written')
  t.notMatch(output, 'left behind')
})

t.test('an unchanged file restarts nothing if 0.5 stored its read-only paths as data', async t => {
  const cluster = await aCluster(t)
  const files = mounting('./certs:/certs:ro', './certs.conf:/certs.conf:ro')
  const paths = '{ ./certs: { kind: data }, ./certs.conf: { kind: data } }'
  const asData = { 'compose.yml': `${files['compose.yml']}\nx-skein: { paths: ${paths} }` }
  await deployAll(cluster, { ...asData, ...CERTS, 'certs.conf': 'one' })
  await cluster.store.update(tx => {
    for (const path of tx.list('path'))
      tx.update('path', {
        ...path,
        copies: path.copies.map(copy => ({ ...copy, unwritten: false })),
      })
  })
  const before = taskIds(cluster)
  await deployAll(cluster, files, files)
  t.same(taskIds(cluster), before)
})

t.test('a directory that is mounted instead of one inside it takes over its volume', async t => {
  const versions = [mounting('./data/db:/data/db'), mounting('./data:/data')]
  const { cluster, found } = await compared(t, false, ...versions)
  t.same(found, [])
  t.same(
    cluster.store.view(tx => tx.list('volume').map(nameOf)),
    ['app_path-data'],
  )
})

t.test('the volume of an inner directory stays while that is mounted', async t => {
  const cluster = await aCluster(t)
  await deployAll(cluster, mounting('./data/db:/db'), mounting('./data/db:/db', './data:/data'))
  t.match(
    cluster.store.view(tx => tx.list('volume').map(nameOf)),
    [/^app_path-data-db-/],
  )
})
