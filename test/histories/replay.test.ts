import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { aCluster } from './cluster.ts'
import { readHistories, writeFile } from './corpus.ts'
import { ExistingData } from './existing-data.ts'
import { replay, type ReplayOptions } from './replay.ts'
import { differences, snapshot } from './snapshot.ts'

const web = (fields: string): string => `services: { web: { ${fields} } }`
const mounting = (mount: string): string => web(`image: "web:1", volumes: ["${mount}"]`)

async function verdicts(
  t: Test,
  files: string[],
  options?: ReplayOptions,
  site: (version: number) => Record<string, string> = () => ({ 'index.html': 'hello' }),
): Promise<string[]> {
  const directory = mkdtempSync(join(tmpdir(), 'skein-history-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  for (const [index, text] of files.entries()) {
    writeFile(join(directory, `${index}/compose.yml`), text)
    for (const [name, content] of Object.entries(site(index)))
      writeFile(join(directory, `${index}/site/${name}`), content)
  }
  const found: string[] = []
  for (const history of readHistories(directory))
    for await (const { from, to, verdict } of replay(history, options))
      found.push(`${from} to ${to}: ${verdict}`)
  return found
}

const HISTORY = [
  web('image: "web:1"'),
  mounting('./site:/site'),
  web('image: "web:1", ports: [nonsense]'),
  mounting('./site:/site:ro'),
]

for (const isRemote of [false, true])
  t.test(`classifies the transitions of a history (remote: ${isRemote})`, async t => {
    t.same(await verdicts(t, HISTORY, { isRemote }), [
      '0 to 1: same',
      '1 to 2: rejected-also-fresh',
      '1 to 3: existing-data',
    ])
  })

t.test('replays only the selected transitions', async t => {
  t.same(await verdicts(t, HISTORY, { only: /\/1$/ }), ['0 to 1: same'])
})

t.test('syncs each edited file that a deploy has skipped', async t => {
  const files = [mounting('./site:/site'), mounting('./site:/site')]
  const site = (version: number) => ({ 'a.ini': `${version}`, 'b c.ini': `${version}` })
  t.same(await verdicts(t, files, { isRemote: true }, site), ['0 to 1: synced'])
})

t.test('existing data explains a mount only if a container could write to it', async t => {
  const [cluster, fresh] = [await aCluster(t), await aCluster(t)]
  await fresh.deploy({ 'compose.yml': mounting('./site:/site:ro'), 'site/index.html': 'hello' })
  const explanations = (existing: ExistingData): Set<string | undefined> => {
    const found = differences(snapshot(cluster), snapshot(fresh))
    return new Set(found.map(each => existing.explain(each, snapshot(fresh))))
  }
  const asData = `${mounting('./site:/site:ro')}\nx-skein: { paths: { ./site: { kind: data } } }`
  await cluster.deploy({ 'compose.yml': asData, 'site/index.html': 'hello' })
  t.same(explanations(new ExistingData(cluster)), new Set([undefined]))

  await cluster.deploy({ 'compose.yml': mounting('./site:/site') })
  const existing = new ExistingData(cluster)
  await cluster.deploy({ 'compose.yml': mounting('./site:/site:ro') })
  t.same(explanations(existing), new Set(['a container could write there']))
})
